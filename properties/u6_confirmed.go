package properties

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var confirmed = Property{
	ID: "U6", Name: "confirmed", Stores: []string{inRedis, inPostgres, inPostgresAlone},
	Statement: "A guarded handler runs only after the store has confirmed its claim.",
	New:       func() Checker { return confirmedChecker{} },
}

type confirmedChecker struct{}

func (confirmedChecker) Observe(s *State, event *journal.Event) {
	g := s.Guards
	if event.Kind != journal.ExecutionStarted || g == nil {
		return
	}
	s.checked()
	request, x := g.requests[event.Task], g.ofHandler[event.Task]
	if request == nil || !request.answered || !g.Granted(request.reply) || request.token != x.Token {
		s.Violate("expected a confirmed claim; saw %s execute event %s without one",
			s.Journal.ProcessName(event.Process), x.EventID)
	}
}

func (confirmedChecker) Finish(*State) {}
