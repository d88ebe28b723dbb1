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
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// metered looks at what a process reads.
type metered struct {
	store.Store
	read func(store.Point, []bson.D)
}

func (m metered) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := m.Store.Run(ctx, c)
	m.read(c.Point, append(slices.Clip(reply.Documents), reply.Document))
	return reply, err
}

// inBatches fails the test if a process reads more at once than a batch, after a publication of so
// many events.
func inBatches(t *testing.T, batch, published int) func(store.Point, []bson.D) {
	most := map[store.Point]int{
		protocol.PublishStamps: published, protocol.DiscoveryLate: 10 * batch,
		protocol.AttemptScan: 16 * 4, protocol.AttemptRead: 256, // by workers, not by discovery
	}
	return func(point store.Point, documents []bson.D) {
		if n := len(documents) - 1; n > cmp.Or(most[point], batch) {
			t.Errorf("%s reads %d documents", point, n)
		}
	}
}

// TestAProcessReadsWhatItNeeds counts, since what is read in vain shows nowhere else. Data can be
// large, and a backlog can be long.
func TestAProcessReadsWhatItNeeds(t *testing.T) {
	const before, burst, batch = 150, 600, 50
	w, err := sim.New(sim.Config{Limit: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	handled, data := 0, 0
	check := inBatches(t, batch, burst)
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
			ConsumerGroup: "billing", Store: metered{p.Store(), read}, DiscoveryBatch: batch, ReconcileBatch: batch,
		})
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], before))
		}
		if err == nil {
			err = p.Sleep(ctx, 5*time.Minute) // they are older than what can still become visible
		}
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, RetryDelay: time.Second}, func(context.Context, engine.Event[int]) error {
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
	keep(t, w.Run())
	if handled < burst || data != handled {
		t.Errorf("%d handlers ran, and the data of events was read %d times", handled, data)
	}
}

// TestABacklogIsReadInBatches has events that wait for a worker.
func TestABacklogIsReadInBatches(t *testing.T) {
	const batch = 20
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: metered{p.Store(), inBatches(t, batch, 10*batch)}, DiscoveryBatch: batch, ReconcileBatch: batch,
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error { return sim.Sleep(ctx, time.Minute) })
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 10*batch))
		}
		if err = errors.Join(err, p.Sleep(ctx, 30*time.Second)); err != nil {
			t.Error(err)
		}
	})
}

// TestTheBacklogOfOneTopicHidesNoOther has one topic with many events, and many with one, which are
// the last to be published. Their number must not count.
func TestTheBacklogOfOneTopicHidesNoOther(t *testing.T) {
	const small, backlog = 50, 400
	inside(t, func(ctx context.Context, p *sim.Process) {
		looks, first := 0, 0
		count := func(point store.Point, _ []bson.D) {
			if point == protocol.DiscoveryScan {
				looks++
			}
		}
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: metered{p.Store(), count}, DiscoveryBatch: 20, ChangeStreams: engine.ChangeStreamsDisabled,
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
		if looks > 2*small || first > backlog/4 {
			t.Errorf("%d looks for new events; the last small topic began after %d of %d others", looks, first, backlog)
		}
	})
}

// TestALookAtEachOfSeveralTopicsMayFail loses one request after the other, with more events in each
// topic than a look takes.
func TestALookAtEachOfSeveralTopicsMayFail(t *testing.T) {
	for nth := 1; nth <= 3; nth++ {
		lost := faults.Fault{Kind: faults.LoseCall, Process: "process", Point: string(protocol.DiscoveryScan), Position: faults.Before, Occurrence: nth}
		w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{lost}}})
		if err != nil {
			t.Fatal(err)
		}
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", DiscoveryBatch: 2, ChangeStreams: engine.ChangeStreamsDisabled})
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
		keep(t, run) // no panic
		if handled := len(timesOf(run, journal.HandlerEnded)); handled != 10 {
			t.Errorf("without request %d: %d of 10 events are handled", nth, handled)
		}
	}
}

// TestBacklogsThatInterleaveAreTakenInByBatches has events that were published in turn while the
// group was away.
func TestBacklogsThatInterleaveAreTakenInByBatches(t *testing.T) {
	const topics, events = 60, 20
	inside(t, func(ctx context.Context, p *sim.Process) {
		commands, handled := 0, 0
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", DiscoveryBatch: events, Workers: 100, ChangeStreams: engine.ChangeStreamsDisabled,
			Store: metered{p.Store(), func(point store.Point, _ []bson.D) {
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
			_, err = topic(n).Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, OffsetReset: engine.Earliest}, func(ctx context.Context, _ engine.Event[int]) error {
				handled++
				return sim.Sleep(ctx, time.Millisecond)
			})
		}
		if err = errors.Join(err, p.Sleep(ctx, time.Minute)); err != nil || handled != topics*events || commands > 10*topics {
			t.Errorf("%d of %d events were handled, with %d looks, leases and writes for %d topics, %v", handled, topics*events, commands, topics, err)
		}
	})
}

// TestWhatHasEndedCostsNothing compares a process that has handled events some minutes ago with one
// that has not.
func TestWhatHasEndedCostsNothing(t *testing.T) {
	for name, options := range map[string]engine.Options{
		"forgotten": {}, "kept": {HistoryRetention: engine.KeepForever, EventRetention: engine.KeepForever},
	} {
		quiet := func(events int) (commands map[string]int) {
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
		never := quiet(0)
		if never[string(protocol.ReconcileScan)] < 100 {
			t.Errorf("%s: %v in 10 minutes", name, never)
		}
		if after := quiet(1); !maps.Equal(after, never) {
			t.Errorf("%s: %v in 10 minutes; without events %v", name, after, never)
		}
	}
}

// watched fails the test if a change stream carries the data of events.
type watched struct {
	store.Store
	t *testing.T
}

func (w watched) Watch(ctx context.Context, watch store.Watch) (store.Stream, error) {
	stream, err := w.Store.Watch(ctx, watch)
	return lean{stream, w.t}, err
}

type lean struct {
	store.Stream
	t *testing.T
}

func (l lean) Next(ctx context.Context) (store.Change, error) {
	change, err := l.Stream.Next(ctx)
	if document.Has(change.Document, "data") {
		l.t.Errorf("a change stream carries %v", change.Document)
	}
	return change, err
}

// withoutData fails the test if somebody gets back what was published, and does not handle it.
func withoutData(t *testing.T) func(store.Point, []bson.D) {
	return func(point store.Point, documents []bson.D) {
		for _, one := range documents {
			if strings.HasPrefix(string(point), "event.") && point != protocol.EventRead && document.Has(one, "data") {
				t.Errorf("%s gives the publisher back what it has published", point)
			}
		}
	}
}

// TestAProcessHearsOfNewEventsOnly counts what a change stream shows while events are published,
// get a stamp and a mark, and expire.
func TestAProcessHearsOfNewEventsOnly(t *testing.T) {
	slow := faults.Fault{Kind: faults.Gap, Process: "process", Point: string(protocol.Publish), Position: faults.Before, Occurrence: 1, Span: 20 * time.Second}
	w, err := sim.New(sim.Config{Limit: 20 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{slow}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: watched{metered{p.Store(), withoutData(t)}, t}, EventRetention: 5 * time.Minute})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		for n := 0; n < 3 && err == nil; n++ {
			_, err = orders.Publish(ctx, eng, n)
		}
		return err
	})
	told, restamped := 0, false
	for _, event := range w.Run().Events {
		if event.Kind == journal.Notified {
			told++
		}
		restamped = restamped || event.Kind == journal.Issued && event.Data.(*journal.Command).Point == string(protocol.EventRestamp)
	}
	if left := len(w.Model().Documents(sim.Database, "orionjs.pulse.events")); told != 3 || !restamped || left != 0 {
		t.Errorf("told %d times of 3 events; restamped %v, %d are left", told, restamped, left)
	}
}

// TestWhoHasUnsubscribedDoesNothingForATopic compares a process whose topic is busy with one whose
// topic is quiet, also if it goes on with another topic.
func TestWhoHasUnsubscribedDoesNothingForATopic(t *testing.T) {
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
		if busy, quiet := sent(30, another), sent(0, another); busy != quiet {
			t.Errorf("%d commands while others publish, %d while nobody does; another topic: %v", busy, quiet, another)
		}
	}
}

// TestABacklogOfTransactionsIsSettledTogether leaves events as transactions leave them that nobody
// has looked at for a long time.
func TestABacklogOfTransactionsIsSettledTogether(t *testing.T) {
	const events = 1300
	for _, begins := range []engine.OffsetReset{engine.Earliest, engine.Latest} {
		t.Run(string(begins), func(t *testing.T) {
			w, err := sim.New(sim.Config{Limit: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			read := 0
			count := func(point store.Point, documents []bson.D) {
				if point == protocol.DiscoveryFetch {
					read += len(documents) - 1 // the last is that of a write
				}
			}
			w.Add("process", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: metered{p.Store(), count}, DiscoveryBatch: 10})
				if err != nil {
					return err
				}
				if err := leaveUnsettled(ctx, p, w.ServerNow(), events); err != nil {
					return err
				}
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: begins}, func(ctx context.Context, _ engine.Event[int]) error {
					return sim.Sleep(ctx, time.Millisecond)
				})
				return err
			})
			written, handled := 0, 0
			for _, event := range w.Run().Events {
				switch event.Kind {
				case journal.Issued:
					if strings.HasPrefix(event.Data.(*journal.Command).Point, "event.re") && event.Data.(*journal.Command).Name != "aggregate" {
						written++
					}
				case journal.HandlerEnded:
					handled++
				}
			}
			if wanted := map[engine.OffsetReset]int{engine.Earliest: events}[begins]; handled != wanted || written == 0 || written > events/4 {
				t.Errorf("%d events handled, with %d commands for new stamps; want %d, with a few", handled, written, wanted)
			}
			if read > events {
				t.Errorf("%d events were read again, want each once at the most", read)
			}
		})
	}
}

// leaveUnsettled stores events as transactions leave them that ended an hour ago.
func leaveUnsettled(ctx context.Context, p *sim.Process, now time.Time, events int) error {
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

// TestAProcessThatStartsInABacklogOfTransactionsReadsLittle lets a second process start while the
// first, which a slow database holds up, is still at the backlog, or has just left.
func TestAProcessThatStartsInABacklogOfTransactionsReadsLittle(t *testing.T) {
	for _, c := range []struct {
		name   string
		leaves time.Duration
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
						read[name] += len(documents) - 1 // the last is that of a write
					}
				}
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: metered{p.Store(), slow}, DiscoveryBatch: 5, LockTimeout: 3 * time.Second})
				if err == nil {
					_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
				}
				return eng, err
			}
			w.Add("first", func(ctx context.Context, p *sim.Process) error {
				if err := leaveUnsettled(ctx, p, w.ServerNow(), 300); err != nil {
					return err
				}
				eng, err := work(ctx, p, "first")
				return errors.Join(err, p.Sleep(ctx, c.leaves), eng.Close(ctx))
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

// TestDeliveriesThatAreAboutToEndAreNotRepaired publishes one event after the other for three
// polls.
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
		t.Errorf("%d looks for torn deliveries in 10 s, want one every 3 s", polls)
	}
}

// TestALookReadsNoMoreDataThanWorkersTake lets a process hear of one event while others are there
// that nobody has told it of.
func TestALookReadsNoMoreDataThanWorkersTake(t *testing.T) {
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
	most := 0
	read := func(point store.Point, documents []bson.D) {
		if point == protocol.DiscoveryScan && document.Has(documents[0], "data") {
			most = max(most, len(documents)-1) // the last is that of a write
		}
	}
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: metered{p.Store(), read}, ChangeStreams: engine.ChangeStreamsDisabled, Workers: 2, PollInterval: 20 * time.Second,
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
	if handled != 51 || most != 3 {
		t.Errorf("%d events are handled, want 51; a look has read the data of %d, want 3 for two workers", handled, most)
	}
}

// TestRecoveryReadsTheLastAttemptsOnly lets a handler fail several hundred times.
func TestRecoveryReadsTheLastAttemptsOnly(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 30 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	most, failed := 0, 0
	read := func(point store.Point, documents []bson.D) {
		if point == protocol.ReconcileAttempts {
			most = max(most, len(documents)-1) // the last is that of a write
		}
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: metered{p.Store(), read}})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{MaxRetries: 1000, RetryDelay: 100 * time.Millisecond, RetryMultiplier: 1},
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
	if w.Run(); failed < 250 || most == 0 || most > 3 {
		t.Errorf("after %d attempts a look reads %d of them, want the last three", failed, most)
	}
}
