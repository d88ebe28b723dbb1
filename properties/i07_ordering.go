package properties

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// A handler starts only when every earlier event that was visible before its own has completed,
// retries included. It may overlap only with a handler that has lost its lease.
// An event that an operator retries has had its turn: it still runs alone, but out of order.
var ordering = Property{
	ID: "I7", Name: "ordering",
	Statement: "An ordered topic handles its events one at a time, in publication order.",
	New: func() Checker {
		return &ordered{last: map[published]*Event{}, lastScan: map[int]int{}, foundAt: map[string]int{}}
	},
}

// ordered knows when a look for legacy events was no snapshot. What was stored meanwhile can be
// found in another order, since only the clocks of its publishers order it.
type ordered struct {
	from, to time.Duration
	last     map[published]*Event // looked up only
	lastScan map[int]int          // by process: the step at which it last began to scan; looked up only
	foundAt  map[string]int       // by delivery: that step of the scan that led to it; looked up only
}

// looksForLegacy are the looks that may be for legacy events.
var looksForLegacy = map[string]bool{string(protocol.DiscoveryLegacy): true, string(protocol.DiscoveryLate): true}

// published is what one task has published to a topic.
type published struct {
	task  int
	topic string
}

// checkTold looks whether the event has its place behind the one of which its publisher was told
// before.
func (o *ordered) checkTold(s *State, event *journal.Event) {
	told := event.Data.(*journal.Publication)
	this, by := s.EventOf(told.Event), published{event.Task, told.Topic}
	if event.Task == 0 || this == nil || this.First.Legacy() || told.Error != "" || told.InTransaction || s.mayLose(event.Process, event.Time) {
		delete(o.last, by)
		return
	}
	if before := o.last[by]; before != nil && this.First.Before(before.First) {
		s.Violate("expected event %s to be ordered after event %s, as published; "+
			"saw it ordered before",
			this.ID, before.ID)
	}
	o.last[by] = this
}

func (o *ordered) Observe(s *State, event *journal.Event) {
	if event.Kind == journal.FaultStruck {
		if fault := event.Data.(*journal.Fault); fault.Kind == faults.Torn && looksForLegacy[fault.Point] {
			o.from, o.to = event.Time, event.Time+fault.Span
		}
	}
	o.observeScans(s, event)
	if event.Kind == journal.Published {
		o.checkTold(s, event)
	}
	if event.Kind != journal.HandlerStarted {
		return
	}
	started := s.Handlers[len(s.Handlers)-1]
	subscription := s.SubscriptionOf(started.Group, started.Topic)
	if subscription == nil || !subscription.Ordered {
		return
	}
	// A handler whose lease is over is a zombie: it can no longer record an outcome, and no
	// database can stop it. An ordering lease is gone with its subscription, and whoever has it
	// notices that when it has to be renewed.
	for _, other := range s.Handlers {
		if subscription.again.step != 0 && other.Started <= subscription.again.at+s.shortestLease(other.Process) {
			continue
		}
		running := other != started && !other.Ended && other.Started <= s.occurred(event.Process)
		if running && other.Group == started.Group && other.Topic == started.Topic && s.HoldsLease(other) {
			s.Violate("expected one handler at a time; saw event %s start while event %s holds its lease",
				started.EventID, other.EventID)
		}
	}
	this := s.EventOf(started.EventID)
	for _, earlier := range s.Events {
		if earlier == this {
			// the rest became visible later, whatever their sequence: nobody could have waited for
			// them
			break
		}
		if this == nil || !s.Deserves(subscription, earlier) || !earlier.First.Before(this.First) {
			continue
		}
		torn := this.First.Legacy() && o.from <= earlier.Stored && earlier.Stored <= o.to && o.to > 0
		if !torn && !s.unseen(earlier, o.foundAt[started.DeliveryID]) && !s.hadItsTurn(started.Group, earlier.ID) && !s.succeeded(started.Group, earlier.ID) {
			s.Violate("expected event %s to wait for the earlier event %s; saw its handler start",
				started.EventID, earlier.ID)
		}
	}
}

func (*ordered) Finish(*State) {}

// unseen tells whether an event had become visible behind the group's cursor, and nobody had said
// so yet when a scan began. Those of transactions are marked from the beginning.
func (s *State) unseen(event *Event, scan int) bool {
	return s.late(event) && !s.inTransaction[event.ID] && (event.noted == 0 || event.noted >= scan)
}

func (o *ordered) observeScans(s *State, event *journal.Event) {
	if command, sent := event.Data.(*journal.Command); sent {
		poll := command.Point == string(protocol.ReconcileScan) && command.Name == "aggregate"
		if poll || command.Point == string(protocol.DiscoveryScan) {
			o.lastScan[event.Process] = event.Step
		}
	}
	if c := s.Delivery; c != nil && c.Before == nil {
		o.foundAt[c.After.ID] = o.lastScan[event.Process]
	}
}

// succeeded tells whether the event's success is recorded. It is final, even before the delivery
// says so.
func (s *State) succeeded(group, event string) bool {
	return slices.ContainsFunc(s.Attempts, func(a *Attempt) bool {
		return a.EventID == event && a.Group == group && a.Status == "success"
	})
}
