package invariant

import "time"

// Journal times are exact in a simulation, but not for real processes or behind routers with clock
// skew. An invariant then uses the end of the uncertainty interval that favours the engine.

// maxRouterSkew is the largest skew that leases are guaranteed to tolerate.
const maxRouterSkew = time.Second

// tolerate widens the interval around every time to at least slack.
func (s *State) tolerate(slack time.Duration) { s.slack = max(s.slack, slack) }

// exact reports whether the journal's times can be taken literally.
func (s *State) exact() bool { return s.slack == 0 }

// earliest and latest bound the true time of something that the journal has at t.
func (s *State) earliest(t time.Duration) time.Duration { return t - s.slack }

// latest is also the most that the database's clock can show at t.
func (s *State) latest(t time.Duration) time.Duration {
	latest := t + s.slack
	for _, step := range s.ahead {
		if step.from <= t && t <= step.until {
			latest += step.by
		}
	}
	return latest
}

// highestSince is the most that the database's clock can have shown between t and now.
func (s *State) highestSince(t time.Duration) time.Duration {
	highest := s.Now
	for _, step := range s.ahead {
		if step.from <= s.Now && t <= step.until {
			highest = max(highest, s.latest(min(step.until, s.Now)))
		}
	}
	return highest
}

// latestFor is the most that the database's clock can have shown at the current write, which has
// the given date. A write that waits for replication can be from before the clock was set back.
func (s *State) latestFor(date time.Duration) time.Duration {
	return max(s.latest(s.Now), min(date, s.Now+s.setBack))
}

// punctual reports whether times are exact, and no runnable task was ever kept waiting.
func (s *State) punctual() bool { return s.exact() && s.Forced == 0 }

// earliestAction is the earliest time at which a process can have done what it reports now. A real
// process can be frozen between the action and the report.
func (s *State) earliestAction(process int) time.Duration {
	if !s.exact() && s.Frozen(process) {
		return s.frozenAt[process]
	}
	return s.Now
}

// reconnectDelay is how long a fault still affects a process after it ends. A real driver
// rediscovers its server at the next check, at most every 500 ms.
func (s *State) reconnectDelay() time.Duration {
	if s.exact() {
		return 0
	}
	return 500 * time.Millisecond
}
