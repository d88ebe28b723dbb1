package engine

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// halted is a host on which no time passes.
type halted struct{ host.Host }

func (halted) Monotonic() time.Duration { return 0 }
func (halted) Now() time.Time           { return time.Time{} }
func (halted) NewID() string            { return "now" }

// unheard is a signal for which nobody waits.
type unheard struct{ host.Signal }

func (unheard) Broadcast() {}

func (halted) GiveWay(run func()) { run() }

// silent is a Store that answers nothing.
type silent struct{ store.Store }

func (silent) Run(context.Context, store.Command) (store.Reply, error) { return store.Reply{}, nil }

// TestWhatWasSentIsForgotten sends one command. Its memory is used again, maybe an hour later.
func TestWhatWasSentIsForgotten(t *testing.T) {
	c := &core{host: halted{}, store: silent{}}
	if _, err := c.run(t.Context(), store.Command{Documents: make([]bson.D, 1)}); err != nil {
		t.Error(err)
	}
	if len(c.spare) != 1 || c.spare[0].ctx != nil || c.spare[0].command.Documents != nil {
		t.Errorf("%d are kept, with %+v", len(c.spare), c.spare)
	}
}

// TestWhatMayWaitForHoursIsBounded has more than a process remembers.
func TestWhatMayWaitForHoursIsBounded(t *testing.T) {
	shared := &core{host: halted{}}
	news, topic := &news{core: shared, signal: unheard{}}, &topicState{}
	for n := range mostDue + 5 {
		news.dueIn(time.Duration(n), topic)
	}
	if len(news.due) != mostDue || news.due[mostDue-1].at != mostDue-1 {
		t.Errorf("%d retries are remembered, want the first %d", len(news.due), mostDue)
	}
	deliveries := &deliveries{core: shared}
	for n := range mostTorn + 5 {
		deliveries.tear("first", fmt.Sprint(n))
	}
	if len(deliveries.torn) != mostTorn || deliveries.torn[mostTorn-1] != fmt.Sprint(mostTorn-2) {
		t.Errorf("%d torn deliveries are remembered, want each of the first %d once", len(deliveries.torn), mostTorn)
	}
}

// TestTornDeliveriesAreTakenAFewAtATime has more than a pass mends. Those that may not even exist
// leave room for others.
func TestTornDeliveriesAreTakenAFewAtATime(t *testing.T) {
	repair := &repair{
		core:       &core{host: halted{}, store: silent{}, options: Options{ReconcileBatch: 2}},
		deliveries: &deliveries{torn: make([]string, 2*reconcileBatches+3)},
	}
	if _, err := repair.repairTorn(t.Context()); err != nil || len(repair.deliveries.torn) != 3 {
		t.Errorf("%d are left for the next pass, want 3; %v", len(repair.deliveries.torn), err)
	}
	for _, before := range []int{mostTorn/2 - 1, mostTorn / 2} {
		discovery := &discoverer{
			core: &core{host: halted{}, store: unanswered{meanwhile: func() {}}}, work: &work{signal: unheard{}}, deliveries: &deliveries{torn: make([]string, before)},
		}
		_, err := discovery.createDeliveries(t.Context(), make([]eventDocument, 1), nil, 0)
		if !errors.Is(err, store.ErrUnknownOutcome) || len(discovery.deliveries.torn) != mostTorn/2 {
			t.Errorf("after %d, %d are remembered, want %d; %v", before, len(discovery.deliveries.torn), mostTorn/2, err)
		}
	}
}

// TestADeliveryIsLeftForOneLook has rounds of two looks at deliveries that others may be about to
// end: who does not do it until the next round will not do it, and is forgotten.
func TestADeliveryIsLeftForOneLook(t *testing.T) {
	shared := &core{host: halted{}, options: Options{ReconcileBatch: 2}}
	topic := &topicState{name: "orders", options: SubscribeOptions{Unordered: true}}
	repair := &repair{core: shared, subscriptions: &subscriptions{core: shared, topics: []*topicState{topic}}}
	name := func(n int) deliveryDocument {
		return deliveryDocument{id: fmt.Sprint(n), eventID: fmt.Sprint(n), topic: topic.name}
	}
	for n := range 100 {
		for _, look := range [][]deliveryDocument{{name(3 * n), name(3*n + 1)}, {name(3*n + 2)}} {
			for _, found := range repair.takePending(look) {
				if !repair.isBeingEnded(found) {
					t.Errorf("round %d: %s is ended at once", n, found.id)
				}
			}
		}
		for old := max(0, 3*n-3); old < 3*n; old++ {
			if repair.isBeingEnded(name(old)) {
				t.Errorf("round %d: %d is still left to others", n, old)
			}
		}
	}
	if held := len(repair.left) + len(repair.leaving); held != 6 {
		t.Errorf("after 100 rounds %d deliveries are remembered, want those of the last two", held)
	}
}

// TestAProcessRemembersDeliveriesWithoutDatesUpToALimit has more than it remembers: then it looks
// for them.
func TestAProcessRemembersDeliveriesWithoutDatesUpToALimit(t *testing.T) {
	shared := &core{options: Options{DiscoveryBatch: 1}}
	topic := &topicState{subscription: subscriptionDocument{policy: policy{retention: 1}}}
	retention := &retention{core: shared, subscriptions: &subscriptions{core: shared}}
	for n := range rememberedBatches + 1 {
		if retention.undated || retention.moreUndated {
			t.Errorf("after %d it looks for others", n)
		}
		retention.rememberDateless(topic, deliveryDocument{})
	}
	if len(retention.dateless) != rememberedBatches || !retention.undated || !retention.moreUndated {
		t.Errorf("%d are remembered; it looks for others: %v, %v", len(retention.dateless), retention.undated, retention.moreUndated)
	}
}

// paged is a Store that gives one answer after the other, and then none.
type paged struct {
	store.Store
	answers *[][]bson.D
}

func (p paged) Run(context.Context, store.Command) (reply store.Reply, err error) {
	if len(*p.answers) > 0 {
		reply.Documents, *p.answers = (*p.answers)[0], (*p.answers)[1:]
	}
	return reply, nil
}

// TestAProcessLooksForDeliveriesWithoutDatesUntilThereAreNone has one whose event the cursor has
// not passed, since it is in a backlog, and looks at one in each pass.
func TestAProcessLooksForDeliveriesWithoutDatesUntilThereAreNone(t *testing.T) {
	waits := []bson.D{{is("_id", "d"), is("topic", "orders"), is("status", statusSuccess), is("eventSequence", bson.Timestamp{T: 9})}}
	shared := &core{host: halted{}, options: Options{ReconcileBatch: 1, DiscoveryBatch: 1}}
	shared.store = paged{answers: &[][]bson.D{waits, nil, nil, waits, nil}}
	topic := &topicState{name: "orders", subscribed: true, subscription: subscriptionDocument{policy: policy{retention: 1}}}
	r := &retention{core: shared, subscriptions: &subscriptions{core: shared, topics: []*topicState{topic}}}
	for n, want := range []struct {
		backlog               bool
		waits, undated, hides bool // whether it looks again: when the cursor moves, with the next pass, and for others
	}{
		{true, true, true, true}, {true, true, false, false}, {true, false, false, false},
		{false, false, true, true}, {false, false, false, false},
	} {
		topic.Backlog = want.backlog
		more, err := r.repairUndated(t.Context(), false)
		if more || err != nil || r.waiting != want.waits || r.undated != want.undated || r.moreUndated != want.hides {
			t.Errorf("pass %d: %v, %v; %v, %v, %v, want %+v", n, more, err, r.waiting, r.undated, r.moreUndated, want)
		}
	}
	shared.store = unanswered{meanwhile: func() {}}
	if _, err := r.repairUndated(t.Context(), false); err == nil || !r.undated {
		t.Errorf("without an answer: %v, and it looks again %v", err, r.undated)
	}
	if !topic.Owned || len(topic.Seen) != 1 {
		t.Errorf("the cursor is not led past the event: %+v", topic.feed)
	}
}

// TestOnlyWhatMayStillArriveIsGivenBackLater has a claim that the database refused, and others.
func TestOnlyWhatMayStillArriveIsGivenBackLater(t *testing.T) {
	for _, c := range []struct {
		asked       error
		held, later bool
	}{{store.ErrUnknownOutcome, false, true}, {store.ErrUnknownOutcome, true, false}, {errors.New("refused"), false, false}} {
		doubts := &doubts{core: &core{host: halted{}}, settling: true}
		err := doubts.settle(t.Context(), c.asked, func(context.Context) (bool, error) { return c.held, nil })
		if later := len(doubts.list) > 0; err != nil || later != c.later {
			t.Errorf("%+v: given back later: %v, %v", c, later, err)
		}
	}
}

// TestABacklogIsLookedThroughForEventsThatNobodyKnows has one of them before one that is known.
func TestABacklogIsLookedThroughForEventsThatNobodyKnows(t *testing.T) {
	topic := &topicState{name: "orders"}
	ended := []deliveryDocument{{topic: "orders", eventID: "a", place: bson.Timestamp{T: 1}}, {topic: "orders", eventID: "b", place: bson.Timestamp{T: 2}}}
	feed, known := topic.place(ended[1])
	feed.Backlog = true
	feed.Remember(known, 0)
	retention := &retention{subscriptions: &subscriptions{topics: []*topicState{topic}}}
	if !retention.leadCursorPast(ended) || retention.leadCursorPast(ended[1:]) {
		t.Error("it waits for what is known, or not for what is unknown")
	}
}

// late is a host on which a second has passed.
type late struct{ halted }

func (late) Monotonic() time.Duration { return time.Second }

// TestWhatHasArrivedLongAgoIsOverByItself has a doubt of which a whole lease has passed since.
func TestWhatHasArrivedLongAgoIsOverByItself(t *testing.T) {
	asked := ""
	ask := func(which string) doubt {
		return doubt{giveBack: func(context.Context) (bool, error) { asked += which; return false, nil }}
	}
	old, recent := ask("old"), ask("recent")
	recent.until = time.Millisecond
	doubts := &doubts{core: &core{host: late{}, options: Options{LockTimeout: time.Second}}, list: []doubt{old, recent}}
	if err := doubts.pass(); err != nil || asked != "recent" || len(doubts.list) != 0 {
		t.Errorf("asked for the %s; %d are left; %v", asked, len(doubts.list), err)
	}
}
