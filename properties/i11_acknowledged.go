package properties

import (
	"time"

	"github.com/fencepost-sim/fencepost/sim/journal"
)

// After retention has removed the delivery, this needs the subscription not to be deleted, and the
// publisher to have stopped retrying.
var acknowledged = Property{
	ID: "I11", Name: "acknowledged",
	Statement:     "Once its success is recorded, an event is not handled again in that group.",
	SkipsCommands: true,
	New:           func() Checker { return &done{succeeded: map[string]success{}} },
}

type done struct {
	succeeded map[string]success // by group and event; looked up only
}

type success struct {
	delivery string
	at       time.Duration
}

func (d *done) Observe(s *State, event *journal.Event) {
	if c := s.Attempt; c != nil && c.After.Status == "success" && (c.Before == nil || c.Before.Status != "success") {
		d.succeeded[c.After.Group+"\x00"+c.After.EventID] = success{c.After.DeliveryID, s.Now}
	}
	if event.Kind == journal.Published {
		d.told(s, event.Data.(*journal.Publication).Event)
	}
	if event.Kind != journal.HandlerStarted {
		return
	}
	started := event.Data.(*journal.Attempt)
	had, known := d.succeeded[started.Group+"\x00"+started.Event]
	if known && had.at <= s.occurred(event.Process) && !s.beginsAnew(had.delivery, had.at) {
		s.Violate("expected no redelivery after a recorded success; "+
			"saw group %s handle event %s again",
			started.Group, started.Event)
	}
}

// told forgets what was handled and removed before its publisher was told that it is stored: it had
// tried for longer than history is kept.
func (d *done) told(s *State, event string) {
	for _, subscription := range s.Subscriptions {
		key := subscription.Group + "\x00" + event
		if delivery := s.deliveries[d.succeeded[key].delivery]; delivery != nil && delivery.Gone {
			delete(d.succeeded, key)
		}
	}
}

func (d *done) Finish(*State) {}
