package engine_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

func TestDeletedSubscriptionIsReportedAndRestored(t *testing.T) {
	for before := range 2 {
		t.Run(fmt.Sprint("before event ", before), func(t *testing.T) { deleteSubscription(t, before) })
	}
}

// deleteSubscription deletes the subscription before one of three events. Before the first, the
// group has no cursor yet.
func deleteSubscription(t *testing.T, before int) {
	t.Helper()
	w, err := sim.New(sim.Config{Limit: 2 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"worker-1", "worker-2"} {
		w.Add(name, func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			if err != nil {
				return err
			}
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
			return err
		})
	}
	w.Add("operator", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			return err
		}
		for n := range 3 {
			if err := p.Sleep(ctx, 20*time.Second); err != nil {
				return err
			}
			if n == before {
				_, err := p.Store().Run(ctx, store.Command{
					Kind: store.Delete, Collection: "orionjs.pulse.subscriptions", Filter: bson.D{},
				})
				if err != nil {
					return err
				}
			}
			if _, err := orders.Publish(ctx, eng, n); err != nil {
				return err
			}
		}
		return nil
	})
	handled, reported := map[string]int{}, false
	for _, event := range w.Run().Events {
		switch event.Kind {
		case journal.HandlerEnded:
			handled[event.Data.(*journal.Attempt).Event]++
		case journal.ErrorReported:
			reported = reported || strings.Contains(event.Data.(*journal.Problem).Error, "was deleted")
		}
	}
	if !reported {
		t.Error("the deletion was not reported")
	}
	if len(handled) != 3 {
		t.Errorf("%d events were handled, want 3", len(handled))
	}
	for id, times := range handled {
		if times != 1 {
			t.Errorf("event %s was handled %d times", id, times)
		}
	}
}

// Pulse's legacy events have their own cursor. After their deliveries expire, a later process does
// not even read them.
func TestRestoredSubscriptionDoesNotRedeliverLegacyEvents(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 4 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	handled, read := 0, 0
	handle := func(context.Context, engine.Event[int]) error {
		handled++
		return nil
	}
	count := func(point store.Point, documents []bson.D) {
		if point == protocol.DiscoveryLegacy {
			read += len(documents) - 1 // the last is that of a write
		}
	}
	w.Add("later", func(ctx context.Context, p *sim.Process) error { // knows only what is stored
		err := p.Sleep(ctx, 3*time.Hour)
		if err != nil {
			return err
		}
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", HistoryRetention: time.Hour, Store: readSpyStore{p.Store(), count},
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
		}
		return err
	})
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", HistoryRetention: time.Hour})
		for n := 0; n < 3 && err == nil; n++ {
			old := bson.D{
				{Key: "topic", Value: orders.Name()}, {Key: "data", Value: n},
				{Key: "createdAt", Value: bson.NewDateTimeFromTime(start.Add(-time.Hour))},
			}
			err = insert(ctx, p, "events", append(bson.D{{Key: "_id", Value: fmt.Sprint("old-", n)}}, old...))
		}
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
		}
		if err == nil {
			err = p.Sleep(ctx, 2*time.Hour) // retention has removed the deliveries
		}
		if left := len(w.Model().Documents(sim.Database, "orionjs.pulse.deliveries")); handled != 3 || left != 0 {
			t.Errorf("%d events were handled, %d deliveries are left", handled, left)
		}
		if err == nil {
			_, err = p.Store().Run(ctx, store.Command{Kind: store.Delete, Collection: "orionjs.pulse.subscriptions", Filter: bson.D{}})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 4) // discovery finds the subscription missing
		}
		return err
	})
	w.Run()
	if handled != 4 || read != 0 {
		t.Errorf("%d handlers ran for 4 events; the later process read %d old ones", handled, read)
	}
}

// The first event became visible late, from a transaction. The group handles all events, and then
// its documents are deleted.
func TestRecreatedGroupKeepsTheOrder(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		var handled []int
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", DiscoveryBatch: 2})
		err = errors.Join(err, insertUnsettled(ctx, p, p.World().ServerNow(), 6))
		if err == nil {
			_, err = p.Store().Run(ctx, store.Command{
				Kind: store.Update, Collection: "orionjs.pulse.events",
				Filter: bson.D{{Key: "data", Value: bson.D{{Key: "$gt", Value: 0}}}}, Multi: true,
				Update: bson.D{{Key: "$unset", Value: bson.D{{Key: "unsettled", Value: ""}}}},
			})
		}
		for range 2 {
			for _, collection := range []string{"subscriptions", "deliveries", "history"} {
				if err == nil {
					_, err = p.Store().Run(ctx, store.Command{Kind: store.Delete, Collection: "orionjs.pulse." + collection, Multi: true})
				}
			}
			var subscription *engine.Subscription
			if err == nil {
				subscription, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest},
					func(_ context.Context, event engine.Event[int]) error {
						handled = append(handled, event.Data)
						return nil
					})
			}
			if err = errors.Join(err, p.Sleep(ctx, 20*time.Second)); err == nil {
				subscription.Unsubscribe()
			}
		}
		if want := []int{0, 1, 2, 3, 4, 5, 0, 1, 2, 3, 4, 5}; err != nil || !slices.Equal(handled, want) {
			t.Errorf("the events came as %v, want %v; %v", handled, want, err)
		}
	})
}

func TestSubscriptionRecordsItsCreationTime(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	var created time.Time
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", EventRetention: engine.KeepForever})
		if err == nil {
			err = p.Sleep(ctx, 5*time.Second)
		}
		if created = w.ServerNow(); err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		return err
	})
	w.Run()
	stored := w.Model().Documents(sim.Database, "orionjs.pulse.subscriptions")
	if len(stored) != 1 {
		t.Fatalf("%d subscriptions are stored", len(stored))
	}
	for _, field := range []string{"createdAt", "updatedAt"} {
		if at := document.Get(stored[0], field); at != bson.NewDateTimeFromTime(created) {
			t.Errorf("%s is %v, want %v", field, at, created)
		}
	}
}

func TestUnsubscribingTwiceLeavesTheNextSubscriptionAlone(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			return err
		}
		first, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error {
			t.Error("the event came to the handler of the subscription that is over")
			return nil
		})
		if err != nil {
			return err
		}
		first.Unsubscribe()
		if _, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle); err != nil {
			return err
		}
		first.Unsubscribe()
		_, err = orders.Publish(ctx, eng, 1)
		return err
	})
	handled := len(timesOf(w.Run(), journal.HandlerEnded))
	if handled != 1 {
		t.Errorf("the event was handled %d times, want once", handled)
	}
}

func TestCursorMoveSetsUpdatedAt(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	var began time.Time
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		began = w.ServerNow()
		eng, err := consume(ctx, p, engine.SubscribeOptions{})
		for n := 0; n < 10 && err == nil; n++ {
			if err = p.Sleep(ctx, 1900*time.Millisecond); err == nil {
				_, err = orders.Publish(ctx, eng, n)
			}
		}
		return err
	})
	seen := map[string]bool{}
	for _, event := range w.Run().Events {
		write, _ := event.Data.(*journal.Write)
		if event.Kind != journal.Wrote || !strings.HasPrefix(write.Point, "cursor.") {
			continue
		}
		seen[write.Point] = true
		if at, want := document.Get(write.Document, "updatedAt"), bson.NewDateTimeFromTime(began.Add(event.Time)); at != want {
			t.Errorf("%s: updatedAt is %v, want %v", write.Point, at, want)
		}
	}
	if len(seen) != 2 { // also under the lease, where something new has come
		t.Errorf("the cursor was moved by %v", seen)
	}
}

// settleRaceStore acts as if another group settled one event, and a transaction added another,
// after each query for unsettled events.
type settleRaceStore struct {
	store.Store
	queries int
}

func (b *settleRaceStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := b.Store.Run(ctx, c)
	if c.Point != protocol.SubscriptionLatest || err != nil || len(reply.Documents) == 0 || !document.Has(reply.Documents[0], "unsettled") {
		return reply, err
	}
	b.queries++
	settled := store.Command{
		Kind: store.Update, Collection: c.Collection, Filter: bson.D{{Key: "_id", Value: document.Get(reply.Documents[0], "_id")}},
		Update: bson.D{{Key: "$unset", Value: bson.D{{Key: "unsettled", Value: ""}}}},
	}
	_, err1 := b.Store.Run(ctx, settled)
	return reply, errors.Join(err1, b.add(ctx, fmt.Sprint("event-", b.queries)))
}

func (b *settleRaceStore) add(ctx context.Context, id string) error {
	_, err := b.Store.Run(ctx, store.Command{
		Kind: store.Update, Collection: "orionjs.pulse.events", Filter: bson.D{{Key: "_id", Value: id}}, Upsert: true,
		Update: bson.D{
			{Key: "$set", Value: bson.D{{Key: "topic", Value: orders.Name()}, {Key: "unsettled", Value: true}}},
			{Key: "$currentDate", Value: bson.D{{Key: "sequence", Value: bson.D{{Key: "$type", Value: "timestamp"}}}}},
		},
	})
	return err
}

func TestLatestSubscribesDespiteConcurrentSettling(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		others := &settleRaceStore{Store: p.Store()}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: others})
		if err == nil {
			err = others.add(ctx, "event-0")
		}
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Latest}, handle)
		}
		if err != nil || others.queries == 0 {
			t.Errorf("after %d queries: %v", others.queries, err)
		}
	})
}

// manyEventsStore returns more recent events than a subscription's skip list holds. The newest are
// fake.
type manyEventsStore struct {
	store.Store
	now func() uint32
}

func (s manyEventsStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := s.Store.Run(ctx, c)
	if c.Point != protocol.SubscriptionLatest || c.Limit != 10_000 || len(reply.Documents) == 0 {
		return reply, err
	}
	found, fake := reply.Documents[:2], make([]bson.D, c.Limit-2)
	for i := range fake {
		fake[i] = bson.D{
			{Key: "_id", Value: fmt.Sprint("event-", i)}, {Key: "sequence", Value: bson.Timestamp{T: s.now(), I: uint32(len(fake) - i)}},
		}
	}
	reply.Documents = append(fake, found...)
	return reply, err
}

// Three events predate the group, and the skip list has room for the last two. The fourth comes
// later. The group gets the first too, since a cursor past it would also skip events that are about
// to commit.
func TestLatestWithMoreRecentEventsThanTheSkipListHolds(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		var handled []int
		now := func() uint32 { return uint32(p.World().ServerNow().Unix()) }
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: manyEventsStore{p.Store(), now}})
		for n := 1; n <= 4 && err == nil; n++ {
			if n == 4 {
				err = p.Sleep(ctx, 2*time.Second)
				_, failure := orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Latest}, func(_ context.Context, event engine.Event[int]) error {
					handled = append(handled, event.Data)
					return nil
				})
				err = errors.Join(err, failure, p.Sleep(ctx, 2*time.Second))
			}
			if err == nil {
				_, err = orders.Publish(ctx, eng, n)
			}
		}
		if err = errors.Join(err, p.Sleep(ctx, 30*time.Second)); err != nil || !slices.Equal(handled, []int{1, 4}) {
			t.Errorf("%v were handled, want the one that no subscription names, and the one that came later; %v", handled, err)
		}
	})
}

// restampRaceStore acts as if another group restamped an event just before this one's command at a
// point. At EventSettle the other group also settles it; otherwise it crashes first.
type restampRaceStore struct {
	store.Store
	at   store.Point
	done *bool
}

func (s restampRaceStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == s.at && !*s.done {
		*s.done = true
		found := c.Statements[0].Filter
		update := bson.D{
			{Key: "$currentDate", Value: bson.D{{Key: "sequence", Value: bson.D{{Key: "$type", Value: "timestamp"}}}}},
			{Key: "$min", Value: bson.D{{Key: "firstSequence", Value: document.Get(found, "sequence")}}},
		}
		if c.Point == protocol.EventSettle {
			update = append(update, bson.E{Key: "$unset", Value: bson.D{{Key: "unsettled", Value: ""}}})
		}
		_, err := s.Store.Run(ctx, store.Command{Kind: store.Update, Collection: c.Collection, Filter: found, Update: update})
		if err != nil {
			return store.Reply{}, err
		}
	}
	return s.Store.Run(ctx, c)
}

// A transaction published the event before the group subscribed.
func TestLatestSkipsAnEventRestampedByAnotherGroup(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		overtaken, handled := false, 0
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: restampRaceStore{p.Store(), protocol.EventRestamp, &overtaken},
		})
		err = errors.Join(err, insertUnsettled(ctx, p, p.World().ServerNow(), 1))
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Latest}, func(context.Context, engine.Event[int]) error {
				handled++
				return nil
			})
		}
		if err = errors.Join(err, p.Sleep(ctx, 30*time.Second)); err != nil || !overtaken || handled != 0 {
			t.Errorf("overtaken %v; %d events were handled that were there before the group; %v", overtaken, handled, err)
		}
	})
}

// The race must not delay the handler either.
func TestDeliveryRecordsARestampByAnotherGroup(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		overtaken, started := false, time.Duration(-1)
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: restampRaceStore{p.Store(), protocol.EventSettle, &overtaken},
		})
		err = errors.Join(err, insertUnsettled(ctx, p, p.World().ServerNow(), 1))
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest},
				func(context.Context, engine.Event[int]) error {
					started = p.World().Now()
					return nil
				})
		}
		if err = errors.Join(err, p.Sleep(ctx, 30*time.Second)); err != nil || !overtaken || started != 0 {
			t.Errorf("overtaken %v, the handler started at %v; %v", overtaken, started, err)
			return
		}
		event := p.World().Model().Documents(sim.Database, "orionjs.pulse.events")[0]
		delivery := p.World().Model().Documents(sim.Database, "orionjs.pulse.deliveries")[0]
		if stamp := document.Get(event, "sequence"); document.Get(delivery, "eventRestamped") != stamp {
			t.Errorf("the event has the stamp %v, and its delivery is %v", stamp, delivery)
		}
	})
}

// The subscription is deleted between its creation and the read that follows.
func TestSubscribeFailsIfTheSubscriptionVanishes(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		queries := 0
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: hookStore{p.Store(), protocol.SubscriptionFind, func() {
			if queries++; queries == 2 {
				if _, err := p.Store().Run(ctx, store.Command{Kind: store.Delete, Collection: "orionjs.pulse.subscriptions"}); err != nil {
					t.Error(err)
				}
			}
		}}})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		if err == nil || !strings.Contains(err.Error(), "vanished") {
			t.Errorf("got %v", err)
		}
	})
}

// transactionalStore treats every context as that of a transaction.
type transactionalStore struct{ store.Store }

func (transactionalStore) InTransaction(context.Context) bool { return true }

func TestSubscribeRejectsATransactionContext(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: transactionalStore{p.Store()}})
		if err != nil {
			t.Fatal(err)
		}
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error { return nil })
		if !errors.Is(err, engine.ErrConfiguration) || !strings.Contains(err.Error(), "it must be a context without one") {
			t.Errorf("got %v", err)
		}
	})
}

// The deleted subscription has an earlier event in its skip list.
func TestRestoredSubscriptionKeepsItsFields(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		publish := func(data int) {
			if err == nil {
				_, err = orders.Publish(ctx, eng, data)
			}
			err = errors.Join(err, p.Sleep(ctx, time.Second))
		}
		publish(1)
		var handled []int
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{MaxRetries: 7, OffsetReset: engine.Latest},
				func(_ context.Context, event engine.Event[int]) error {
					handled = append(handled, event.Data)
					return nil
				})
		}
		publish(2)
		before := subscription(p)
		if !document.Has(before, "skipped") {
			t.Errorf("the subscription does not name the first event: %v", before)
		}
		if err == nil {
			_, err = p.Store().Run(ctx, store.Command{Kind: store.Delete, Collection: "orionjs.pulse.subscriptions", Filter: bson.D{}})
		}
		publish(3)
		after := subscription(p)
		for _, field := range before {
			if strings.HasPrefix(field.Key, "audit") { // it starts anew at the next poll
				field.Value = nil
			}
			if !reflect.DeepEqual(document.Get(after, field.Key), field.Value) {
				t.Errorf("%s was %v, and is %v", field.Key, field.Value, document.Get(after, field.Key))
			}
		}
		if err = errors.Join(err, p.Sleep(ctx, 10*time.Second)); err != nil || !slices.Equal(handled, []int{2, 3}) {
			t.Errorf("handled %v, %v", handled, err)
		}
	})
}

// subscription returns the only subscription, without the fields that change when it is restored.
func subscription(p *sim.Process) (fields bson.D) {
	for _, d := range p.World().Model().Documents(sim.Database, "orionjs.pulse.subscriptions") {
		fields = slices.DeleteFunc(slices.Clone(d), func(field bson.E) bool {
			return slices.Contains([]string{"_id", "updatedAt", "discoveredAt"}, field.Key) ||
				strings.Contains(field.Key, "Lock")
		})
	}
	return fields
}
