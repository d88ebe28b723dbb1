package engine_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// readSpyStore passes the documents of each reply to read. Reply.Document comes last, even if nil.
type readSpyStore struct {
	store.Store
	read func(store.Point, []bson.D)
}

func (m readSpyStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := m.Store.Run(ctx, c)
	m.read(c.Point, append(slices.Clip(reply.Documents), reply.Document))
	return reply, err
}

// wantBatchedReads fails the test if one reply has more than a batch of documents. published is the
// size of the largest publication.
func wantBatchedReads(t *testing.T, batch, published int) func(store.Point, []bson.D) {
	limits := map[store.Point]int{
		protocol.PublishStamps: published, protocol.DiscoveryLate: 10 * batch,
		protocol.AttemptScan: 16 * 4, protocol.AttemptRead: 256, // by workers, not by discovery
		protocol.ReconcileScan: 20 * batch, protocol.ReconcileAttempts: 20 * batch, // the changes
		protocol.ReconcileChanges: max(20*batch, published), // in virtual time, all have one date
	}
	return func(point store.Point, documents []bson.D) {
		if n := len(documents) - 1; n > cmp.Or(limits[point], batch) {
			t.Errorf("%s reads %d documents", point, n)
		}
	}
}

// Payloads can be large and backlogs long, and only a count finds a needless read.
func TestProcessReadsOnlyWhatItNeeds(t *testing.T) {
	const before, burst, batch = 150, 600, 50
	w, err := sim.New(sim.Config{Limit: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	handled, data := 0, 0
	check := wantBatchedReads(t, batch, burst)
	read := func(point store.Point, documents []bson.D) {
		check(point, documents)
		for _, one := range documents {
			if document.Has(one, "data") {
				data++
			}
		}
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: readSpyStore{p.Store(), read}, DiscoveryBatch: batch, ReconcileBatch: batch,
		})
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], before))
		}
		if err == nil {
			err = p.Sleep(ctx, 5*time.Minute) // they leave the visibility window
		}
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, RetryDelay: time.Second},
				func(context.Context, engine.Event[int]) error {
					if handled++; handled%10 == 0 {
						return errors.New("not yet")
					}
					return nil
				})
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], burst))
		}
		return err
	})
	wantNoViolations(t, w.Run())
	if handled < burst || data != handled {
		t.Errorf("%d handlers ran, and the data of events was read %d times", handled, data)
	}
}

func TestABacklogIsReadInBatches(t *testing.T) {
	const batch = 20
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: readSpyStore{p.Store(), wantBatchedReads(t, batch, 10*batch)},
			DiscoveryBatch: batch, ReconcileBatch: batch,
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
				return sim.Sleep(ctx, time.Minute)
			})
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 10*batch))
		}
		if err = errors.Join(err, p.Sleep(ctx, 30*time.Second)); err != nil {
			t.Error(err)
		}
	})
}

// One topic has many events. Many other topics have one event each, published last. The number of
// topics must not matter.
func TestBusyTopicDoesNotDelayManySmallOnes(t *testing.T) {
	const small, backlog = 50, 400
	inside(t, func(ctx context.Context, p *sim.Process) {
		scans, first := 0, 0
		count := func(point store.Point, _ []bson.D) {
			if point == protocol.DiscoveryScan {
				scans++
			}
		}
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: readSpyStore{p.Store(), count}, DiscoveryBatch: 20,
			ChangeStreams: engine.ChangeStreamsDisabled,
		})
		subscribe := func(topic engine.Topic[int], handler engine.Handler[int]) {
			if err == nil {
				_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handler)
			}
		}
		left := backlog
		subscribe(orders, func(ctx context.Context, _ engine.Event[int]) error {
			left--
			return sim.Sleep(ctx, 100*time.Millisecond)
		})
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], backlog))
		}
		for n := range small {
			topic := engine.NewTopic[int](fmt.Sprint("small-", n))
			subscribe(topic, func(context.Context, engine.Event[int]) error { first = max(first, backlog-left); return nil })
			if err == nil {
				_, err = topic.Publish(ctx, eng, n)
			}
		}
		if err = errors.Join(err, p.Sleep(ctx, time.Minute)); err != nil || left != 0 {
			t.Fatalf("%d events are left, %v", left, err)
		}
		if scans > 2*small || first > backlog/4 {
			t.Errorf("%d discovery scans; the last small topic began after %d of %d others", scans, first, backlog)
		}
	})
}

// Each run loses another request. Each topic has more events than one scan returns.
func TestDiscoveryRecoversFromAFailedScanOfAnyTopic(t *testing.T) {
	for nth := 1; nth <= 3; nth++ {
		lost := faults.Fault{
			Kind: faults.LoseCall, Process: "process", Point: string(protocol.DiscoveryScan), Position: faults.Before,
			Occurrence: nth,
		}
		w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{lost}}})
		if err != nil {
			t.Fatal(err)
		}
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{
				ConsumerGroup: "billing", DiscoveryBatch: 2, ChangeStreams: engine.ChangeStreamsDisabled,
			})
			for _, topic := range []engine.Topic[int]{orders, engine.NewTopic[int]("order.paid")} {
				if err == nil {
					_, err = topic.PublishAll(ctx, eng, make([]engine.Message[int], 5))
				}
				if err == nil {
					_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
				}
			}
			return err
		})
		run := w.Run()
		wantNoViolations(t, run) // no panic
		if handled := len(timesOf(run, journal.HandlerEnded)); handled != 10 {
			t.Errorf("without request %d: %d of 10 events are handled", nth, handled)
		}
	}
}

// The topics were published to in rotation before the group subscribed.
func TestInterleavedBacklogsAreDiscoveredInBatches(t *testing.T) {
	const topics, events = 60, 20
	inside(t, func(ctx context.Context, p *sim.Process) {
		commands, handled := 0, 0
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", DiscoveryBatch: events, Workers: 100, ChangeStreams: engine.ChangeStreamsDisabled,
			Store: readSpyStore{p.Store(), func(point store.Point, _ []bson.D) {
				if point == protocol.DiscoveryScan || point == protocol.DiscoveryLease || point == protocol.DeliveryCreate {
					commands++
				}
			}},
		})
		topic := func(n int) engine.Topic[int] { return engine.NewTopic[int](fmt.Sprint("topic-", n)) }
		for n := 0; n < topics*events && err == nil; n++ {
			_, err = topic(n%topics).Publish(ctx, eng, n)
		}
		for n := 0; n < topics && err == nil; n++ {
			_, err = topic(n).Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, OffsetReset: engine.Earliest},
				func(ctx context.Context, _ engine.Event[int]) error {
					handled++
					return sim.Sleep(ctx, time.Millisecond)
				})
		}
		if err = errors.Join(err, p.Sleep(ctx, time.Minute)); err != nil || handled != topics*events || commands > 10*topics {
			t.Errorf("%d of %d events were handled, with %d scans, leases and writes for %d topics, %v",
				handled, topics*events, commands, topics, err)
		}
	})
}

// A process that handled events minutes ago is compared with one that handled none.
func TestFinishedDeliveriesCostNoCommands(t *testing.T) {
	for name, options := range map[string]engine.Options{
		"expiring": {}, "kept": {HistoryRetention: engine.KeepForever, EventRetention: engine.KeepForever},
	} {
		idle := func(events int) (commands map[string]int) {
			w, err := sim.New(sim.Config{Limit: 20 * time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			w.Add("process", func(ctx context.Context, p *sim.Process) error {
				options.ConsumerGroup = "billing"
				eng, err := p.Open(ctx, options)
				if err == nil {
					_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
				}
				for n := 0; n < events && err == nil; n++ {
					_, err = orders.Publish(ctx, eng, n)
				}
				return err
			})
			commands = map[string]int{}
			for _, event := range w.Run().Events {
				if event.Kind == journal.Issued && event.Time >= 10*time.Minute {
					commands[event.Data.(*journal.Command).Point]++
				}
			}
			return commands
		}
		never := idle(0)
		if never[string(protocol.ReconcileScan)] < 100 {
			t.Errorf("%s: %v in 10 minutes", name, never)
		}
		if after := idle(1); !maps.Equal(after, never) {
			t.Errorf("%s: %v in 10 minutes; without events %v", name, after, never)
		}
	}
}

// streamSpyStore fails the test if a change stream carries event data.
type streamSpyStore struct {
	store.Store
	t *testing.T
}

func (w streamSpyStore) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	stream, err := w.Store.Watch(ctx, watch)
	return noDataStream{stream, w.t}, err
}

type noDataStream struct {
	store.Stream
	t *testing.T
}

func (l noDataStream) Next(ctx context.Context) (store.Change, error) {
	change, err := l.Stream.Next(ctx)
	if document.Has(change.Document, "data") {
		l.t.Errorf("a change stream carries %v", change.Document)
	}
	return change, err
}

// wantNoData fails the test if a write to an event returns its data.
func wantNoData(t *testing.T) func(store.Point, []bson.D) {
	return func(point store.Point, documents []bson.D) {
		for _, one := range documents {
			if strings.HasPrefix(string(point), "event.") && point != protocol.EventRead && document.Has(one, "data") {
				t.Errorf("%s returns the event's data to the publisher", point)
			}
		}
	}
}

// Events are published, restamped, marked and expired. Only the inserts may notify.
func TestChangeStreamCarriesOnlyNewEvents(t *testing.T) {
	slow := faults.Fault{
		Kind: faults.VisibilityGap, Process: "process", Point: string(protocol.Publish), Position: faults.Before, Occurrence: 1,
		Span: 8 * time.Second,
	}
	w, err := sim.New(sim.Config{Limit: 20 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{slow}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: streamSpyStore{readSpyStore{p.Store(), wantNoData(t)}, t},
			EventRetention: 5 * time.Minute,
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		for n := 0; n < 3 && err == nil; n++ {
			_, err = orders.Publish(ctx, eng, n)
		}
		return err
	})
	notified, restamped := 0, false
	for _, event := range w.Run().Events {
		if event.Kind == journal.Notified {
			notified++
		}
		restamped = restamped || event.Kind == journal.Issued && event.Data.(*journal.Command).Point == string(protocol.EventRestamp)
	}
	if left := len(w.Model().Documents(sim.Database, "orionjs.pulse.events")); notified != 3 || !restamped || left != 0 {
		t.Errorf("notified %d times of 3 events; restamped %v, %d are left", notified, restamped, left)
	}
}

// A process whose former topic is busy is compared with one whose former topic is idle, with and
// without a subscription to another topic.
func TestUnsubscribedTopicCostsNoCommands(t *testing.T) {
	sent := func(events int, another bool) (commands int) {
		w, err := sim.New(sim.Config{Limit: 20 * time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			if err != nil {
				return err
			}
			subscription, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
			if err == nil {
				subscription.Unsubscribe()
				if another {
					_, err = engine.NewTopic[int]("order.paid").Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
				}
			}
			return err
		})
		w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			for n := 0; n < events && err == nil; n++ {
				if err = p.Sleep(ctx, 10*time.Second); err == nil {
					_, err = orders.Publish(ctx, eng, n)
				}
			}
			return err
		})
		for _, event := range w.Run().Events {
			if event.Kind == journal.Issued && event.Process == 1 && event.Time > 0 {
				commands++
			}
		}
		return commands
	}
	for _, another := range []bool{false, true} {
		if busy, idle := sent(30, another), sent(0, another); busy != idle {
			t.Errorf("%d commands while others publish, %d while nobody does; another topic: %v", busy, idle, another)
		}
	}
}

// The events come from transactions that committed long ago, and no group has settled them.
func TestTransactionalBacklogIsSettledInBatches(t *testing.T) {
	const events = 1300
	for _, offset := range []engine.OffsetReset{engine.Earliest, engine.Latest} {
		t.Run(string(offset), func(t *testing.T) {
			w, err := sim.New(sim.Config{Limit: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			read := 0
			count := func(point store.Point, documents []bson.D) {
				if point == protocol.DiscoveryFetch {
					read += len(documents) - 1 // the last is Reply.Document
				}
			}
			w.Add("process", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: readSpyStore{p.Store(), count}, DiscoveryBatch: 10})
				if err != nil {
					return err
				}
				if err := insertUnsettled(ctx, p, w.ServerNow(), events); err != nil {
					return err
				}
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: offset},
					func(ctx context.Context, _ engine.Event[int]) error {
						return sim.Sleep(ctx, time.Millisecond)
					})
				return err
			})
			written, handled := 0, 0
			for _, event := range w.Run().Events {
				switch event.Kind {
				case journal.Issued:
					if strings.HasPrefix(event.Data.(*journal.Command).Point, "event.re") &&
						event.Data.(*journal.Command).Name != "aggregate" {
						written++
					}
				case journal.HandlerEnded:
					handled++
				}
			}
			if wanted := map[engine.OffsetReset]int{engine.Earliest: events}[offset]; handled != wanted || written == 0 ||
				written > events/4 {
				t.Errorf("%d events handled, with %d commands for new stamps; want %d, with a few", handled, written, wanted)
			}
			if read > events {
				t.Errorf("%d events were read again, want each once at the most", read)
			}
		})
	}
}

// insertUnsettled stores events like those of transactions that committed an hour ago.
func insertUnsettled(ctx context.Context, p *sim.Process, now time.Time, events int) error {
	old := make([]bson.D, events)
	for n := range old {
		old[n] = bson.D{
			{Key: "_id", Value: fmt.Sprintf("event-%03d", n)}, {Key: "topic", Value: orders.Name()}, {Key: "data", Value: n},
			{Key: "createdAt", Value: bson.NewDateTimeFromTime(now)}, {Key: "unsettled", Value: true},
			{Key: "sequence", Value: bson.Timestamp{T: uint32(now.Unix()) - 3600, I: uint32(n + 1)}},
		}
	}
	_, err := p.Store().Run(ctx, store.Command{Kind: store.Insert, Collection: "orionjs.pulse.events", Documents: old})
	return err
}

// A second process starts while the first, slowed by its database, is still in the backlog or has
// just closed.
func TestReplicaJoiningATransactionalBacklogReadsLittle(t *testing.T) {
	for _, c := range []struct {
		name        string
		closesAfter time.Duration
	}{{"beside another", time.Hour}, {"after another", 4 * time.Second}} {
		t.Run(c.name, func(t *testing.T) {
			w, err := sim.New(sim.Config{Limit: 6 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			read := map[string]int{}
			work := func(ctx context.Context, p *sim.Process, name string) (*engine.Engine, error) {
				slow := func(point store.Point, documents []bson.D) {
					switch point {
					case protocol.DiscoveryLease:
						_ = p.Sleep(ctx, 100*time.Millisecond)
					case protocol.DiscoveryFetch, protocol.DiscoveryLate:
						read[name] += len(documents) - 1 // the last is Reply.Document
					}
				}
				eng, err := p.Open(ctx, engine.Options{
					ConsumerGroup: "billing", Store: readSpyStore{p.Store(), slow}, DiscoveryBatch: 5,
					LockTimeout: 3 * time.Second,
				})
				if err == nil {
					_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
				}
				return eng, err
			}
			w.Add("first", func(ctx context.Context, p *sim.Process) error {
				if err := insertUnsettled(ctx, p, w.ServerNow(), 300); err != nil {
					return err
				}
				eng, err := work(ctx, p, "first")
				return errors.Join(err, p.Sleep(ctx, c.closesAfter), eng.Close(ctx))
			})
			w.Add("second", func(ctx context.Context, p *sim.Process) error {
				err := p.Sleep(ctx, 4*time.Second)
				_, failure := work(ctx, p, "second")
				return errors.Join(err, failure)
			})
			if handled := len(timesOf(w.Run(), journal.HandlerEnded)); handled < 200 || handled == 300 || read["second"] > 100 {
				t.Errorf("%d of 300 events are handled; the second process has read %d", handled, read["second"])
			}
		})
	}
}

// Events are published continuously for three poll intervals.
func TestDeliveriesThatAreAboutToEndAreNotRepaired(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 10 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", PollInterval: 2995 * time.Millisecond})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		}
		for n := 0; n < 3000 && err == nil; n++ {
			if _, err = orders.Publish(ctx, eng, n); err == nil {
				err = p.Sleep(ctx, 3*time.Millisecond)
			}
		}
		return err
	})
	polls := 0
	for _, event := range w.Run().Events {
		if event.Kind == journal.Issued && event.Data.(*journal.Command).Point == string(protocol.ReconcileScan) {
			polls++
		}
	}
	if polls > 4 {
		t.Errorf("%d repair scans in 10 s, want one every 3 s", polls)
	}
}

// A process is notified of one event while there are others that it was not notified of.
func TestScanReadsNoMoreDataThanWorkersCanTake(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "shipping"})
		if err == nil {
			err = p.Sleep(ctx, 10*time.Second)
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 50))
		}
		return err
	})
	maxRead := 0
	read := func(point store.Point, documents []bson.D) {
		if point == protocol.DiscoveryScan && document.Has(documents[0], "data") {
			maxRead = max(maxRead, len(documents)-1) // the last is Reply.Document
		}
	}
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: readSpyStore{p.Store(), read}, ChangeStreams: engine.ChangeStreamsDisabled,
			Workers: 2, PollInterval: 20 * time.Second,
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		}
		if err == nil {
			err = p.Sleep(ctx, 11*time.Second)
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	handled := len(timesOf(w.Run(), journal.HandlerEnded))
	if handled != 51 || maxRead != 3 {
		t.Errorf("%d events are handled, want 51; a scan read the data of %d, want 3 for two workers", handled, maxRead)
	}
}

// The handler fails several hundred times.
func TestRecoveryReadsTheLastAttemptsOnly(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 30 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	maxRead, failed := 0, 0
	read := func(point store.Point, documents []bson.D) {
		if point == protocol.ReconcileAttempts {
			maxRead = max(maxRead, len(documents)-1) // the last is Reply.Document
		}
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: readSpyStore{p.Store(), read}})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{
				MaxRetries: 1000, RetryDelay: 100 * time.Millisecond, RetryMultiplier: 1,
			},
				func(context.Context, engine.Event[int]) error {
					failed++
					return errors.New("not yet")
				})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	if w.Run(); failed < 250 || maxRead == 0 || maxRead > 3 {
		t.Errorf("after %d attempts a scan reads %d of them, want the last three", failed, maxRead)
	}
}
