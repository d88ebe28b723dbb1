package explore

import (
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Branch is one way in which the protocol recovers from what a crash, a lost lease or a lost
// message has left.
type Branch struct{ Name, What string }

// Branches lists them. A run that takes none has recovered from nothing, whatever struck it.
var Branches = []Branch{
	{"first-attempt", "a delivery whose creator died gets its first attempt from another"},
	{"end-after-success", "an attempt's success was recorded by one process, and another ends the delivery"},
	{"end-after-error", "the last error was recorded by one process, and another ends the delivery"},
	{"next-attempt", "an error was recorded by one process, and another makes the next attempt"},
	{"dates", "a delivery that one process has ended has its expiry set by another"},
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

// author is a process in one of its lives.
type author struct{ process, life int }

// branchFinder watches one run.
type branchFinder struct {
	found    func(name string)
	creators map[string]author // of deliveries, by id; looked up only, as all below
	enders   map[string]author // who recorded the last outcome of an attempt, by delivery
	closers  map[string]author // who ended the delivery
	streams  map[author]bool   // who has opened one
}

func newBranchFinder(found func(string)) *branchFinder {
	return &branchFinder{
		found: found, creators: map[string]author{}, enders: map[string]author{}, closers: map[string]author{}, streams: map[author]bool{},
	}
}

func (f *branchFinder) observe(s *properties.State, event *journal.Event) {
	if event.Process == 0 {
		return // the world
	}
	claimer := s.Author(event)
	by := author{claimer.Process, claimer.Life}
	switch {
	case s.Delivery != nil:
		f.delivery(s.Delivery, by)
	case s.Attempt != nil:
		f.attempt(s.Attempt, store.Point(event.Data.(*journal.Write).Point), by)
	case s.Subscription != nil && s.Subscription.Before != nil:
		f.subscription(s, by)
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

// other tells whether somebody else is known to have done what came before.
func other(before map[string]author, key string, by author) bool {
	who, known := before[key]
	return known && who != by
}

func (f *branchFinder) delivery(c *properties.Change[properties.Delivery], by author) {
	id, now := c.After.ID, c.After
	switch {
	case c.Before == nil:
		f.creators[id] = by
	case !c.Before.Terminal() && now.Terminal():
		f.closers[id] = by
		if other(f.enders, id, by) {
			f.found(map[bool]string{true: "end-after-success", false: "end-after-error"}[now.Status == "success"])
		}
	case c.Before.Expires == 0 && now.Expires != 0 && other(f.closers, id, by):
		f.found("dates")
	}
}

func (f *branchFinder) attempt(c *properties.Change[properties.Attempt], point store.Point, by author) {
	id, now := c.After.DeliveryID, c.After
	switch {
	case c.Before == nil && now.Number == 1 && other(f.creators, id, by):
		f.found("first-attempt")
	case c.Before == nil && now.Number > 1 && other(f.enders, id, by):
		f.found("next-attempt")
	case c.Before == nil || c.Before.Status != "pending":
	case now.Status == "pending":
		if point == protocol.AttemptRelease {
			f.found("claim-returned")
		}
	case now.Code == "delivery_missing" || now.Code == "delivery_already_terminal":
		f.found("left-over")
	default:
		f.enders[id] = by
		if point == protocol.Reap {
			f.found("reap")
		}
	}
}

func (f *branchFinder) subscription(s *properties.State, by author) {
	before, now := s.Subscription.Before, s.Subscription.After
	takenOver := func(before, now properties.Lease) bool {
		holder := s.Claimer(before.Token)
		return before.Token != "" && now.Token != "" && now.Token != before.Token && author{holder.Process, holder.Life} != by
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
