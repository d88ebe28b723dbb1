package explore

import (
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
)

// Branch is one path by which the protocol recovers from a crash, a lost lease or a lost message.
type Branch struct{ Name, What string }

// Branches lists the recovery paths. A run that takes none has exercised no recovery, whatever
// faults it had.
var Branches = []Branch{
	{"first-attempt", "a delivery whose creator died gets its first attempt from another"},
	{"end-after-success", "an attempt's success was recorded by one process, and another ends the delivery"},
	{"end-after-error", "the last error was recorded by one process, and another ends the delivery"},
	{"next-attempt", "an error was recorded by one process, and another makes the next attempt"},
	{"dates", "a delivery that one process has ended is deleted by another"},
	{"reap", "an attempt whose lease has expired is reaped"},
	{"left-over", "an attempt under a delivery that has ended, or is gone, is closed"},
	{"claim-returned", "a claim is released without having been run: its reply was lost, or the process closes"},
	{"outcome-verified", "after a lost reply, the fencing token shows whether the outcome was recorded"},
	{"late-event", "an event that became visible after later ones is found by a rescan"},
	{"discovery-taken-over", "the discovery lease of a process that died or froze is taken over"},
	{"order-taken-over", "the ordering lease of a process that died or froze is taken over"},
	{"publication-repeated", "a publication whose reply was lost is sent again, and was stored already"},
	{"stream-reopened", "a change stream that broke is opened again"},
}

// incarnation is a process between one start and the next.
type incarnation struct{ process, life int }

// branchFinder detects the recovery paths that one run takes.
type branchFinder struct {
	found          func(name string)
	creators       map[string]incarnation // by delivery
	outcomeWriters map[string]incarnation // by delivery: the writer of the last attempt's outcome
	closers        map[string]incarnation // by delivery: the process that ended it
	streams        map[incarnation]bool   // those that have opened a change stream
}

func newBranchFinder(found func(string)) *branchFinder {
	return &branchFinder{
		found: found, creators: map[string]incarnation{}, outcomeWriters: map[string]incarnation{},
		closers: map[string]incarnation{}, streams: map[incarnation]bool{},
	}
}

func (f *branchFinder) observe(s *properties.State, event *journal.Event) {
	if event.Process == 0 {
		return // an event of the simulator itself
	}
	claimer := s.Author(event)
	by := incarnation{claimer.Process, claimer.Life}
	switch {
	case s.Delivery != nil:
		f.delivery(s.Delivery, by)
	case s.Attempt != nil:
		f.attempt(s.Attempt, store.Point(event.Data.(*journal.Write).Point), by)
	case s.Subscription != nil && s.Subscription.Before != nil:
		f.subscription(s, by)
	case event.Kind == journal.Deleted:
		if write := event.Data.(*journal.Write); write.Point == string(protocol.RetentionDelivery) && differentActor(f.closers, write.Key, by) {
			f.found("dates")
		}
	case event.Kind == journal.Issued:
		f.issued(store.Point(event.Data.(*journal.Command).Point))
	case event.Kind == journal.Applied:
		if reply := event.Data.(*journal.Reply); store.Point(reply.Point) == protocol.Publish && reply.Error != "" {
			f.found("publication-repeated") // a duplicate key
		}
	case event.Kind == journal.StreamOpened:
		if f.streams[by] {
			f.found("stream-reopened")
		}
		f.streams[by] = true
	}
}

// differentActor reports whether the previous step for the key is known to come from another
// incarnation.
func differentActor(before map[string]incarnation, key string, by incarnation) bool {
	actor, known := before[key]
	return known && actor != by
}

func (f *branchFinder) delivery(c *properties.Change[properties.Delivery], by incarnation) {
	id, now := c.After.ID, c.After
	switch {
	case c.Before == nil:
		f.creators[id] = by
	case !c.Before.Terminal() && now.Terminal():
		f.closers[id] = by
		if differentActor(f.outcomeWriters, id, by) {
			f.found(map[bool]string{true: "end-after-success", false: "end-after-error"}[now.Status == "success"])
		}
	}
}

func (f *branchFinder) attempt(c *properties.Change[properties.Attempt], point store.Point, by incarnation) {
	id, now := c.After.DeliveryID, c.After
	switch {
	case c.Before == nil && now.Number == 1 && differentActor(f.creators, id, by):
		f.found("first-attempt")
	case c.Before == nil && now.Number > 1 && differentActor(f.outcomeWriters, id, by):
		f.found("next-attempt")
	case c.Before == nil || c.Before.Status != "pending":
	case now.Status == "pending":
		if point == protocol.AttemptRelease {
			f.found("claim-returned")
		}
	case now.Code == "delivery_missing" || now.Code == "delivery_already_terminal":
		f.found("left-over")
	default:
		f.outcomeWriters[id] = by
		if point == protocol.Reap {
			f.found("reap")
		}
	}
}

func (f *branchFinder) subscription(s *properties.State, by incarnation) {
	before, now := s.Subscription.Before, s.Subscription.After
	takenOver := func(before, now properties.Lease) bool {
		holder := s.Claimer(before.Token)
		return before.Token != "" && now.Token != "" && now.Token != before.Token && incarnation{holder.Process, holder.Life} != by
	}
	if takenOver(before.Discovery, now.Discovery) {
		f.found("discovery-taken-over")
	}
	if takenOver(before.Order, now.Order) {
		f.found("order-taken-over")
	}
}

func (f *branchFinder) issued(point store.Point) {
	switch point {
	case protocol.AttemptVerify:
		f.found("outcome-verified")
	case protocol.DiscoveryFetch:
		f.found("late-event")
	}
}
