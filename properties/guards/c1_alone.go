package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var noOverlap = Invariant{
	ID: "C-I", Name: "alone", Stores: []string{inRedis, inPostgres, inPostgresAlone},
	Statement: "Two executions of one event never overlap. " +
		"This holds unless one is paused beyond its lease, ignores cancellation " +
		"or loses its transaction, or the store loses data.",
	Check: checkNoOverlap,
}

func checkNoOverlap(s *State, event *journal.Event) {
	g := s.Guards
	if event.Kind != journal.ExecutionStarted || !s.checkedUnless(byDataLoss, g.DataLost) {
		return
	}
	now := g.ofHandler[event.Task]
	for _, x := range g.Executions {
		if x == now || x.Over() || !x.isFor(s, now.Group, now.Topic, now.EventID) {
			continue
		}
		if s.Excused(byLostClaim, x.Cancelled) || s.Excused(byPause, g.Frozen(s, x) || g.startsLate(s, now)) {
			continue
		}
		if s.Excused(byFault, g.Store != inRedis && g.wasFaulted(s, x.Process, x.Started)) {
			continue // its transaction is gone
		}
		s.Violate("expected one execution at a time; saw %s start event %s while %s ran it",
			s.Journal.ProcessName(event.Process), now.EventID, s.Journal.ProcessName(x.Process))
	}
}
