package invariant

import (
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// A paused topic allows no new handler, from one poll interval after the pause. Deleting the
// subscription ends the pause.
var concurrency = Property{
	ID: "I9", Name: "concurrency",
	Statement: "A process never runs more handlers at once than MaxConcurrency and Workers " +
		"allow.",
	SkipsCommands: true,
	New:           func() Checker { return concurrencyChecker{} },
}

type concurrencyChecker struct{}

func (concurrencyChecker) Observe(s *State, event *journal.Event) {
	if event.Kind == journal.HandlerEnded { // the handler checks the configured limit itself
		if ended := event.Data.(*journal.Attempt); causeTooMany.begins(ended.Error) {
			s.Violate("expected %s to respect its concurrency limits; saw %s",
				s.Journal.ProcessName(event.Process), ended.Error)
		}
	}
	if event.Kind != journal.HandlerStarted {
		return
	}
	started, running := event.Data.(*journal.Attempt), 0
	for _, h := range s.unendedHandlers {
		if s.closingTasks[h.Task] { // the limit is that of the engine that has taken over
			continue
		}
		if h.Process == event.Process && h.Topic == started.Topic && h.Group == started.Group {
			running++
		}
	}
	if topic := s.SubscriptionOf(started.Group, started.Topic); topic != nil && topic.paused && !topic.gone &&
		s.hasSeenPauseState(event.Process, topic) {
		s.Violate("expected no handler of paused topic %s; saw %s start one %v after the pause",
			started.Topic, s.Journal.ProcessName(event.Process), s.Now-topic.pauseChanged)
	}
	allowed, known := s.limit(event.Process, started)
	if known && running >= allowed { // below the limit, an engine without one does the same
		s.checked()
	}
	if known && running > allowed {
		s.Violate("expected %[1]s to run at most %[4]d handlers of topic %[3]s; saw %[2]d",
			s.Journal.ProcessName(event.Process), running, started.Topic, allowed)
	}
}

// limit returns how many handlers of the attempt's topic may run in the process.
func (s *State) limit(process int, attempt *journal.Attempt) (allowed int, known bool) {
	for _, engine := range s.Engines {
		if engine.Process != process || engine.Life != s.Life(process) || engine.Group != attempt.Group {
			continue
		}
		for _, limit := range engine.Limits {
			if limit.Topic == attempt.Topic {
				allowed, known = limit.Most, true
			}
		}
	}
	return allowed, known
}

func (concurrencyChecker) Finish(*State) {}
