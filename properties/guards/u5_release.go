package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var releasedLate = Invariant{
	ID: "U5", Name: "release", Stores: []string{inRedis},
	Statement: "A key is not released while its handler is running.",
	Check:     checkRelease,
}

func checkRelease(s *State, event *journal.Event) {
	g := s.Guards
	if g.Claim == nil || event.Process == 0 || g.last.Name != "release" {
		return
	}
	s.Checked()
	if x := g.byToken(g.Claim.Before.Token); x != nil && !x.Over() {
		s.Violate("expected a release after the handler returned; saw %s release event %s while it ran",
			s.Journal.ProcessName(event.Process), x.EventID)
	}
}
