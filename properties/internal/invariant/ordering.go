package invariant

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// A handler starts only when every earlier event that was visible before its own has completed,
// retries included. It may overlap only with a handler that has lost its lease. An event that an
// operator retries still runs alone, but out of order. A group that takes over waits for the
// handlers of the one that it replaces.
var ordering = Property{
	ID: "I7", Name: "ordering",
	Statement: "An ordered topic handles its events one at a time, in publication order, and so does each key in the order by key. " +
		"An event may be overtaken if it becomes visible late, is a legacy event stored during a scan, " +
		"or is retried by an operator. A handler that has lost its lease may overlap the next.",
	New: func() Checker {
		return &orderingChecker{
			last: map[publisherTopic]*Event{}, publishing: map[int]*publishCall{}, lastScan: map[int]int{}, foundAt: map[string]int{},
			createdAt: map[string]int{}, lastHeads: map[int]int{}, headAt: map[string]int{},
		}
	},
}

// orderingChecker tracks the interval in which a legacy scan was not a snapshot. Events stored in
// it may be discovered out of order, since only their publishers' clocks order them.
type orderingChecker struct {
	from, to   time.Duration
	last       map[publisherTopic]*Event
	publishing map[int]*publishCall // by task: its latest call
	lastScan   map[int]int          // by process: the step at which its last scan began
	foundAt    map[string]int       // by delivery: the step of the scan that discovered it
	createdAt  map[string]int       // by delivery: its step
	lastHeads  map[int]int          // by task: the step at which it last asked for the heads of keys
	headAt     map[string]int       // by delivery: the step of the query that found it to be a head
}

// legacyScans are the scans that may read legacy events.
var legacyScans = map[string]bool{string(protocol.DiscoveryLegacy): true, string(protocol.DiscoveryLate): true}

// publisherTopic identifies one task's publications to a topic.
type publisherTopic struct {
	task  int
	topic string
}

// publishCall is a call of Publish or PublishAll.
type publishCall struct {
	began    int             // the step of its first command
	returned map[string]bool // events; nil until it returns
}

// observePublish notes where each call begins.
func (o *orderingChecker) observePublish(event *journal.Event) {
	if event.Kind != journal.Issued || event.Data.(*journal.Command).Point != string(protocol.Publish) {
		return
	}
	if call := o.publishing[event.Task]; call == nil || call.returned != nil {
		o.publishing[event.Task] = &publishCall{began: event.Step}
	}
}

// repeats notes a result of the call, and reports whether its key had an event already.
func (c *publishCall) repeats(event *Event) bool {
	if c == nil {
		return false
	}
	if c.returned == nil {
		c.returned = map[string]bool{}
	}
	if event == nil {
		return false
	}
	repeated := event.step < c.began || c.returned[event.ID]
	c.returned[event.ID] = true
	return repeated
}

// checkPublishOrder checks that an event is ordered after its publisher's previous acknowledged
// one. An event has the position of the publication that stored it, however often its key recurs.
func (o *orderingChecker) checkPublishOrder(s *State, event *journal.Event) {
	publication := event.Data.(*journal.Publication)
	this, by := s.EventOf(publication.Event), publisherTopic{event.Task, publication.Topic}
	if o.publishing[event.Task].repeats(this) || (this != nil && this.author.Task != event.Task) {
		return
	}
	if event.Task == 0 || this == nil || this.First.Legacy() || publication.Error != "" || publication.InTransaction ||
		s.faultedSince(event.Process, this.Stored-s.leaseOf(event.Process)) {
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

func (o *orderingChecker) Observe(s *State, event *journal.Event) {
	if event.Kind == journal.FaultStruck {
		if fault := event.Data.(*journal.Fault); fault.Kind == faults.TornFind && legacyScans[fault.Point] {
			o.from, o.to = event.Time, event.Time+fault.Span
		}
	}
	o.observeScans(s, event)
	o.observeHeads(s, event)
	o.observePublish(event)
	if event.Kind == journal.Published {
		o.checkPublishOrder(s, event)
	}
	if event.Kind != journal.HandlerStarted {
		return
	}
	started := s.Handlers[len(s.Handlers)-1]
	subscription := s.SubscriptionOf(started.Group, started.Topic)
	if subscription == nil || (!subscription.Ordered && !subscription.ByKey) {
		return
	}
	this := s.EventOf(started.EventID)
	sharesOrder := func(id string) bool {
		other := s.EventOf(id)
		return subscription.Ordered || (this != nil && other != nil && other.orderingKey == this.orderingKey)
	}
	// A handler whose lease has expired is a zombie: it can no longer record an outcome, and no
	// database can stop it. Deleting a subscription also deletes its ordering lease, which the
	// holder notices only at the next renewal. A clock that jumps by a third of a lease or more,
	// between the topic's lease and the attempt's, can end only the first.
	for _, other := range s.unendedHandlers {
		running := other != started && other.Started <= s.earliestAction(event.Process)
		if !running || other.Group != started.Group || other.Topic != started.Topic || !sharesOrder(other.EventID) {
			continue
		}
		wasDeleted := subscription.recreated.step != 0 && other.Started <= subscription.recreated.at+s.shortestLease(other.Process)
		isJustBefore := func(jump clockStep) bool {
			return other.Started-s.leaseOf(other.Process) <= jump.from && jump.from <= other.Started &&
				jump.by >= s.shortestLease(other.Process)/3
		}
		isZombie := !s.heldLease(other, s.highestSince(other.Started)) || (subscription.Ordered && slices.ContainsFunc(s.ahead, isJustBefore))
		if !s.excused(byLostLease, isZombie) && !s.excused(byHand, wasDeleted && subscription.Ordered) {
			s.Violate("expected one handler at a time; saw event %s start while event %s holds its lease",
				started.EventID, other.EventID)
		}
	}
	for other := range s.awaitedHandlers(started) {
		if s.hasKeptLease(other) {
			s.Violate("expected one handler at a time; saw event %s start while event %s holds its lease in the replaced group %s",
				started.EventID, other.EventID, other.Group)
		}
	}
	// An event that was stored again has the place of the delivery that the group still had.
	if this != nil && ((this.key == "" && !this.wasDeleted) || o.createdAt[started.DeliveryID] > this.step) {
		o.checkEarlierEvents(s, subscription, started, this)
	}
}

// checkEarlierEvents checks that the events before the started one in its order have let it pass.
func (o *orderingChecker) checkEarlierEvents(s *State, subscription *Subscription, started *Handler, this *Event) {
	lane := s.Events
	if subscription.ByKey {
		lane = s.eventsOfKey[this.lane()]
	}
	for _, earlier := range lane {
		if earlier == this {
			// The rest became visible later, whatever their sequence, so the engine could not wait
			// for them.
			break
		}
		if !s.Deserves(subscription, earlier) || !earlier.First.Before(this.First) {
			continue
		}
		if earlier.Gone && firstDelivery(s, started.Group, earlier.ID) == nil { // I1 judges the deletion
			continue
		}
		// An unordered group may pass a restamped event, and hand on what it has found.
		if old := subscription.predecessor; old != nil && !old.Ordered && !old.ByKey &&
			earlier.First != earlier.Position && firstDelivery(s, old.Group, this.ID) != nil {
			continue
		}
		inconsistentScan := this.First.Legacy() && o.from <= earlier.Stored && earlier.Stored <= o.to && o.to > 0
		if s.letsPass(subscription, earlier.ID, o.headAt[started.DeliveryID]) {
			s.checked()
		} else if !s.excused(byLegacyScan, inconsistentScan) &&
			s.checkedUnless(byLateEvent, s.missedByScan(earlier, o.foundAt[started.DeliveryID])) {
			s.Violate("expected event %s to wait for the earlier event %s; saw its handler start",
				started.EventID, earlier.ID)
		}
	}
}

func (*orderingChecker) Finish(*State) {}

// missedByScan reports whether an event became visible behind the group's cursor and was not yet
// marked late when the scan began. Events of transactions are marked from the start.
func (s *State) missedByScan(event *Event, scan int) bool {
	return s.late(event) && !s.inTransaction[event.ID] && (event.markedLate == 0 || event.markedLate >= scan)
}

func (o *orderingChecker) observeScans(s *State, event *journal.Event) {
	if command, sent := event.Data.(*journal.Command); sent {
		poll := command.Point == string(protocol.ReconcileScan) && command.Name == "aggregate"
		if poll || command.Point == string(protocol.DiscoveryScan) {
			o.lastScan[event.Process] = event.Step
		}
	}
	if c := s.Delivery; c != nil && c.Before == nil {
		o.foundAt[c.After.ID], o.createdAt[c.After.ID] = o.lastScan[event.Process], event.Step
	}
}

// observeHeads notes since when each delivery has been the head of its ordering key, as far as the
// process knew that gave it its attempt.
func (o *orderingChecker) observeHeads(s *State, event *journal.Event) {
	if command, sent := event.Data.(*journal.Command); sent && command.Point == string(protocol.KeyHeads) {
		o.lastHeads[event.Task] = event.Step
	}
	if c := s.Attempt; c != nil && c.Before == nil && c.After.Number == 1 {
		o.headAt[c.After.DeliveryID] = o.lastHeads[event.Task]
	}
}

// letsPass reports whether the group lets a later event run that has become a head at the given
// step. A success does as soon as it is recorded, even before its delivery ends. In the order by
// key a failure does not, and one that was given up only until an operator retries it.
func (s *State) letsPass(sub *Subscription, event string, headAt int) bool {
	return slices.ContainsFunc(s.deliveriesOfEvent[event], func(d *Delivery) bool {
		switch {
		case d.Group != sub.Group:
			return false
		case sub.ByKey && !d.holdsKey(), !sub.ByKey && (d.Terminal() || d.retry.after > 0), sub.ByKey && headAt < d.retry.givenUpUntil:
			return true
		}
		return slices.ContainsFunc(s.AttemptsOf(d.ID), func(a *Attempt) bool { return a.Status == "success" })
	})
}
