package properties

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var patient = Property{
	ID: "U7", Name: "patience", Stores: []string{inRedis, inPostgres},
	Statement: "An event uses up no retry while it waits for its claim.",
	New:       func() Checker { return patienceChecker{} },
}

type patienceChecker struct{}

func (patienceChecker) Observe(s *State, event *journal.Event) {
	g := s.Guards
	if g != nil && g.Script != nil && g.Script.Name == "claim" && g.Script.Reply == "in flight" {
		s.checked() // the event has to wait
	}
	if g != nil && event.Kind == journal.HandlerCancelled && g.waiting[event.Task] && g.ofHandler[event.Task] == nil {
		if cancelled := event.Data.(*journal.Attempt); causeTimeout.begins(cancelled.Error) {
			s.Violate("expected attempt %d of event %s to wait for its claim; saw that wait count against its timeout",
				cancelled.Number, cancelled.Event)
		}
	}
	if g == nil || event.Kind != journal.HandlerEnded {
		return
	}
	h := s.Running(event)
	if h == nil || h.Error == "" || h.Cancelled || g.OfHandler(event.Task, h.Started) != nil {
		return
	}
	if s.excused(byFault, g.Store == inPostgres && g.refusedUntil > 0 && g.refusedUntil >= s.earliest(h.Started)) {
		return // a refusal by PostgreSQL is not transient
	}
	s.Violate("expected attempt %d of event %s to wait for its claim; saw it fail: %s",
		h.Number, h.EventID, h.Error)
}

func (patienceChecker) Finish(*State) {}
