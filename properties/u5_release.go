package properties

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var releasedLate = Property{
	ID: "U5", Name: "release", Stores: []string{inRedis},
	Statement: "A key is not released while its handler is running.",
	New:       func() Checker { return releaseChecker{} },
}

type releaseChecker struct{}

func (releaseChecker) Observe(s *State, event *journal.Event) {
	g := s.Guards
	if g == nil || g.Claim == nil || event.Process == 0 || g.last.Name != "release" {
		return
	}
	s.checked()
	if x := g.byToken(g.Claim.Before.Token); x != nil && !x.Over() {
		s.Violate("expected a release after the handler returned; saw %s release event %s while it ran",
			s.Journal.ProcessName(event.Process), x.EventID)
	}
}

func (releaseChecker) Finish(*State) {}
