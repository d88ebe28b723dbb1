package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var atMostOne = Invariant{
	ID: "D2", Name: "at-most-one", Stores: []string{inPostgresAlone},
	Statement: "An event whose claim commits first has at most one effect, and may be lost. " +
		"This holds unless PostgreSQL loses the claim.",
	Check: checkAtMostOne,
}

func checkAtMostOne(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.EffectPerformed:
		effect := event.Data.(*journal.Effect)
		if n := s.EffectsOf(effect.Delivery); s.checkedUnless(byDataLoss, n > 1 && s.Guards.DataLost) && n > 1 {
			s.Violate("expected at most one effect of event %s; saw %d",
				effect.Key, n)
		}
	case journal.HandlerEnded:
		ended := event.Data.(*journal.Attempt)
		if ended.Error == "" && s.EffectsOf(ended.Delivery) == 0 {
			s.Note("event %s is acknowledged without an effect: it is lost", ended.Event)
		}
	}
}
