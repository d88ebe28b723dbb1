package properties

import (
	"time"

	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Once retention has removed the delivery, this holds only if the subscription is not deleted and
// the publisher has stopped retrying.
var acknowledged = Property{
	ID: "I11", Name: "acknowledged",
	Statement:     "Once its success is recorded, an event is not handled again in that group.",
	SkipsCommands: true,
	New:           func() Checker { return &acknowledgedChecker{succeeded: map[string]success{}} },
}

type acknowledgedChecker struct {
	succeeded map[string]success // by group and event
}

type success struct {
	delivery string
	at       time.Duration
}

func (d *acknowledgedChecker) Observe(s *State, event *journal.Event) {
	if c := s.Attempt; c != nil && c.After.Status == "success" && (c.Before == nil || c.Before.Status != "success") {
		d.succeeded[c.After.Group+"\x00"+c.After.EventID] = success{c.After.DeliveryID, s.Now}
	}
	if event.Kind == journal.Published {
		d.published(s, event.Data.(*journal.Publication).Event)
	}
	if event.Kind != journal.HandlerStarted {
		return
	}
	started := event.Data.(*journal.Attempt)
	previous, known := d.succeeded[started.Group+"\x00"+started.Event]
	if known && previous.at <= s.earliestAction(event.Process) && !s.forgottenByReset(previous.delivery, previous.at) {
		s.Violate("expected no redelivery after a recorded success; "+
			"saw group %s handle event %s again",
			started.Group, started.Event)
	}
}

// published forgets a success whose delivery was removed before Publish returned: the publisher
// retried for longer than history is kept.
func (d *acknowledgedChecker) published(s *State, event string) {
	for _, subscription := range s.Subscriptions {
		key := subscription.Group + "\x00" + event
		if delivery := s.deliveries[d.succeeded[key].delivery]; delivery != nil && delivery.Gone {
			delete(d.succeeded, key)
		}
	}
}

func (d *acknowledgedChecker) Finish(*State) {}
