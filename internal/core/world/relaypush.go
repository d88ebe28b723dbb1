package world

// The notifications that Redis and PostgreSQL push to their subscribers, and their loss.

import (
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

// No search tries the fault, since most programs that use Pub/Sub accept such a loss. A crash table
// brings its own plans.
func init() {
	ofStore := func(s site, _ *setting) bool { return s.Backend.Store().Notifies }
	injection.Define(definition{
		Kind: faults.DropMessages, Cause: injection.LostNotification, Traits: injection.Local | injection.Drops,
		Needs: injection.Requirement{What: "a store that pushes notifications", Holds: ofStore},
	})
}

// drops counts pushed data if it is a notification, and reports whether the plan drops it.
func (c *relayConn) drops(data []byte) bool {
	notifier, ok := c.session.(backend.Notifier)
	if !ok || c.owner == nil || !notifier.IsNotification(data) {
		return false
	}
	w, p := c.relay.world, c.owner.process
	p.pushed++
	w.journal.Pushed = append(w.journal.Pushed, journal.Push{Process: p.index, Before: len(w.journal.Events)})
	for _, planned := range w.faults {
		fault := planned.Fault
		if fault.Kind != faults.DropMessages || planned.Done || !w.targets(&fault, p) ||
			!faultspec.Covers(fault.Occurrence, fault.Count, p.pushed) {
			continue
		}
		planned.Fired = true
		planned.Done = !faultspec.Covers(fault.Occurrence, fault.Count, p.pushed+1)
		w.Record(journal.Event{Kind: journal.Withheld, Process: p.index, Data: &journal.Obstacle{Fault: fault}})
		return true
	}
	return false
}
