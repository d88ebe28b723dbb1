package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var oneEffect = Invariant{
	ID: "C-III", Name: "one-effect", Stores: []string{inRedis},
	Statement: "An event has at most one effect. " +
		"This holds unless the handler crashes or fails between the effect and storing its result, " +
		"or a condition of C-I or C-II is not met.",
	Check: checkOneEffect,
}

func checkOneEffect(s *State, event *journal.Event) {
	g := s.Guards
	if event.Kind != journal.EffectPerformed {
		return
	}
	now := g.ofHandler[event.Task]
	repeated := false
	for _, x := range g.Executions {
		if x == now || x.Effects == 0 || now == nil || !x.isFor(s, now.Group, now.Topic, now.EventID) {
			continue
		}
		repeated = true
		if window := g.window(s, x, now); !s.checkedUnless(byWindow, window != "") {
			s.Note("event %s has a second effect: %s %s", event.Data.(*journal.Effect).Key, s.Journal.ProcessName(x.Process), window)
		} else {
			s.Violate("expected at most one effect; saw %s repeat that of event %s",
				s.Journal.ProcessName(event.Process), event.Data.(*journal.Effect).Key)
		}
	}
	if !repeated {
		s.Checked()
	}
}

// The windows in which a claim in Redis cannot prevent a duplicate effect.
const (
	WindowCrash    = "died between the effect and COMPLETE"
	WindowFailed   = "failed after the effect, and said that nothing had happened"
	WindowDataLost = "had its claim or its outcome forgotten by Redis"
	WindowPaused   = "was paused beyond its lease"
	WindowTold     = "was told that its claim is lost, and went on"
	WindowUnstored = "could not reach Redis to store its outcome"
)

// window names the window that explains a duplicate effect, or returns "" if none does.
func (g *Guards) window(s *State, earlier, now *Execution) string {
	switch {
	case earlier.Returned && earlier.Error != "":
		return WindowFailed
	case earlier.Died && !earlier.Completed:
		return WindowCrash
	case g.DataLost:
		return WindowDataLost
	case g.Paused(s, earlier) || g.Paused(s, now):
		return WindowPaused
	case earlier.Cancelled || now.Cancelled:
		return WindowTold
	case !earlier.Completed && g.wasFaulted(s, earlier.Process, earlier.Started):
		return WindowUnstored
	}
	return ""
}
