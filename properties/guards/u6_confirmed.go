package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var confirmed = Invariant{
	ID: "U6", Name: "confirmed", Stores: []string{inRedis, inPostgres, inPostgresAlone},
	Statement: "A guarded handler runs only after the store has confirmed its claim.",
	Check:     checkConfirmed,
}

func checkConfirmed(s *State, event *journal.Event) {
	g := s.Guards
	if event.Kind != journal.ExecutionStarted {
		return
	}
	s.Checked()
	request, x := g.requests[event.Task], g.ofHandler[event.Task]
	if request == nil || !request.answered || !g.Granted(request.reply) || request.token != x.Token {
		s.Violate("expected a confirmed claim; saw %s execute event %s without one",
			s.Journal.ProcessName(event.Process), x.EventID)
	}
}
