package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var exactlyOnce = Invariant{
	ID: "D1", Name: "exactly-once", Stores: []string{inPostgres, inMongoDB},
	Statement: "A handler's transactional writes are committed exactly once per acknowledged event. " +
		"If PostgreSQL loses commits there may be none, but never two.",
	Check: checkExactlyOnce,
}

// checkExactlyOnce counts committed effects by event and succession of groups. A commit can
// complete after its handler died.
func checkExactlyOnce(s *State, event *journal.Event) {
	committed, keyOf := s.Guards.committed, s.WorkOf
	switch event.Kind {
	case journal.EffectPerformed:
		effect := event.Data.(*journal.Effect)
		key := keyOf(effect.Delivery)
		if committed[key]++; committed[key] > 1 && effect.Row { // others are outside the transaction
			s.Violate("expected one committed effect of event %s; saw %d", effect.Key, committed[key])
		}
	case journal.EffectForgotten:
		committed[keyOf(event.Data.(*journal.Effect).Delivery)]--
	case journal.HandlerEnded:
		ended := event.Data.(*journal.Attempt)
		none := ended.Error == "" && committed[keyOf(ended.Delivery)] == 0
		if ended.Error == "" && s.checkedUnless(byDataLoss, none && s.Guards.DataLost) && none {
			s.Violate("expected one committed effect of acknowledged event %s; saw none", ended.Event)
		}
	}
}
