package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var replayed = Invariant{
	ID: "U2", Name: "replay", Stores: []string{inRedis},
	Statement: "An event is skipped only if an earlier execution succeeded and stored its result.",
	Check:     checkReplay,
}

func checkReplay(s *State, event *journal.Event) {
	g := s.Guards
	switch {
	case g.Claim != nil && g.Claim.After.State == "C" && g.Claim.Before.State != "C":
		s.Checked()
		if !g.mayStoreResult(g.Claim.After.Token) {
			s.Violate("expected a successful execution behind the result of %s; saw none",
				g.last.Key)
		}
	case g.Script != nil && g.Script.Name == "claim" && g.Script.Reply == "replay":
		s.Checked()
		if g.records[g.Script.Key].State != "C" {
			s.Violate("expected a stored result behind a replay; saw %s replay %s without one",
				s.Journal.ProcessName(event.Process), g.Script.Key)
		}
	case event.Kind == journal.HandlerEnded:
		h, request := s.Running(event), g.requests[event.Task]
		if h != nil && h.Error == "" && g.OfHandler(event.Task, h.Started) == nil && (request == nil || request.reply != "replay") {
			s.Violate("expected an execution or a replay before event %s succeeded; saw neither",
				h.EventID)
		}
	}
}
