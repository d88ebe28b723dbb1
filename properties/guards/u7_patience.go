package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var patient = Invariant{
	ID: "U7", Name: "patience", Stores: []string{inRedis, inPostgres},
	Statement: "An event uses up no retry while it waits for its claim.",
	Check:     checkPatience,
}

func checkPatience(s *State, event *journal.Event) {
	g := s.Guards
	if g.Script != nil && g.Script.Name == "claim" && g.Script.Reply == "in flight" {
		s.Checked() // the event has to wait
	}
	if event.Kind == journal.HandlerCancelled && g.waiting[event.Task] && g.ofHandler[event.Task] == nil {
		if cancelled := event.Data.(*journal.Attempt); s.IsTimeout(cancelled.Error) {
			s.Violate("expected attempt %d of event %s to wait for its claim; saw that wait count against its timeout",
				cancelled.Number, cancelled.Event)
		}
	}
	if event.Kind != journal.HandlerEnded {
		return
	}
	h := s.Running(event)
	if h == nil || h.Error == "" || h.Cancelled || g.OfHandler(event.Task, h.Started) != nil {
		return
	}
	if s.Excused(byFault, g.Store == inPostgres && g.refusedUntil > 0 && g.refusedUntil >= s.Earliest(h.Started)) {
		return // a refusal by PostgreSQL is not transient
	}
	s.Violate("expected attempt %d of event %s to wait for its claim; saw it fail: %s",
		h.Number, h.EventID, h.Error)
}
