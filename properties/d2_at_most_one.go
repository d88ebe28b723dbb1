package properties

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var atMostOne = Property{
	ID: "D2", Name: "at-most-one", Stores: []string{inPostgresAlone},
	Statement: "An event whose claim commits first has at most one effect, and may be lost. " +
		"This holds unless PostgreSQL loses the claim.",
	New: func() Checker { return atMostOneChecker{} },
}

type atMostOneChecker struct{}

func (atMostOneChecker) Observe(s *State, event *journal.Event) {
	if s.Guards == nil {
		return
	}
	switch event.Kind {
	case journal.EffectPerformed:
		effect := event.Data.(*journal.Effect)
		if n := s.effectsOf(effect.Delivery); s.checkedUnless(byDataLoss, n > 1 && s.Guards.DataLost) && n > 1 {
			s.Violate("expected at most one effect of event %s; saw %d",
				effect.Key, n)
		}
	case journal.HandlerEnded:
		ended := event.Data.(*journal.Attempt)
		if ended.Error == "" && s.effectsOf(ended.Delivery) == 0 {
			s.Note("event %s is acknowledged without an effect: it is lost", ended.Event)
		}
	}
}

func (atMostOneChecker) Finish(*State) {}

// effectsOf counts the effects of an event in the delivery's group and its succession. They may
// span several deliveries of one group if the subscription was deleted.
func (s *State) effectsOf(delivery string) (count int) {
	this := s.DeliveryOf(delivery)
	for _, h := range s.Handlers {
		if h.EventID == this.EventID && s.originOf(h.Group, h.Topic) == s.originOf(this.Group, this.Topic) {
			count += h.Effects
		}
	}
	return count
}
