package invariant

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// I8 judges recovery after the last fault. Latency must not stop discovery even while it lasts. The
// wait is judged when it ends; I1 finds an event that is never discovered.
var progress = Property{
	ID: "I19", Name: "progress", Conformance: true,
	Statement:     "A slow database never stops discovery, unless another fault is injected or a process leaves.",
	SkipsCommands: true,
	New: func() Checker {
		return &progressChecker{discovered: map[groupEvent]bool{}, last: map[groupTopic]time.Duration{}}
	},
}

// roundTripsPerTopic is generous for one pass of reconciliation and discovery.
const roundTripsPerTopic = 40

type progressChecker struct {
	latency    time.Duration
	disturbed  bool // by something other than latency
	discovered map[groupEvent]bool
	last       map[groupTopic]time.Duration // time of the last discovery
}

func (p *progressChecker) Observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.FaultStruck:
		if fault := event.Data.(*journal.Fault); fault.Kind == faults.SlowDatabase {
			p.latency = max(p.latency, fault.Span)
		} else {
			p.disturbed = true
		}
	case journal.ProcessDied, journal.ProcessClosing, journal.Unsubscribed:
		p.disturbed = true
	case journal.EngineClosing:
		p.disturbed = p.disturbed || stopsConsuming(event)
	}
	if c := s.Delivery; c != nil && c.Before == nil && !p.discovered[groupEvent{c.After.Group, c.After.EventID}] {
		p.checkWait(s, c.After)
		p.discovered[groupEvent{c.After.Group, c.After.EventID}] = true
		p.last[groupTopic{c.After.Group, c.After.Topic}] = s.Now
	}
}

// checkWait judges for how long the group discovered nothing while the delivery's event waited.
func (p *progressChecker) checkWait(s *State, d *Delivery) {
	subscription, event := s.SubscriptionOf(d.Group, d.Topic), s.EventOf(d.EventID)
	if p.latency == 0 || subscription == nil || event == nil || !s.Deserves(subscription, event) ||
		s.excused(byFault, p.disturbed) {
		return
	}
	bound := 2*s.paceOf(d.Group).poll + protocol.MaxDiscoveryDelay + time.Duration(roundTripsPerTopic*len(s.Subscriptions))*p.latency
	waited := s.Now - max(event.Stored, subscription.since, p.last[groupTopic{d.Group, d.Topic}])
	// All replicas wait for a discovery lease that a stalled one has left to expire.
	stalled := waited > bound && s.stalledSince(allProcesses, s.Now-bound-s.longestLease())
	if s.checkedUnless(byStall, stalled) && waited > bound {
		s.Violate("expected group %s to discover an event of topic %s within %v; "+
			"saw none for %v while event %s waited", d.Group, d.Topic, bound, waited, event.ID)
	}
}

func (*progressChecker) Finish(*State) {}
