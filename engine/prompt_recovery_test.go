package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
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

// Work that a process misses waits for the next poll at worst. That breaks no invariant, so these
// tests poll once an hour to expose it.

// claimRefusingStore fails the claims of one topic while active returns true.
type claimRefusingStore struct {
	store.Store
	topic  string
	active func() bool
}

func (r claimRefusingStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.AttemptClaim && document.Text(c.Filter, "topic") == r.topic && r.active() {
		return store.Reply{}, errors.New("not now")
	}
	return r.Store.Run(ctx, c)
}

// One topic has an attempt created by another process, and the other has two new events.
func TestTopicIsClaimedAgainAfterAFailedClaim(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		var handled, reported []string
		other := engine.NewTopic[int]("other")
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Workers: 1, PollInterval: time.Hour,
			OnError: func(err error) { reported = append(reported, err.Error()) },
			Store:   claimRefusingStore{p.Store(), orders.Name(), func() bool { return len(handled) < 2 }},
		})
		for _, topic := range []engine.Topic[int]{orders, other} {
			if err == nil {
				_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true},
					func(ctx context.Context, event engine.Event[int]) error {
						handled = append(handled, event.Topic)
						return sim.Sleep(ctx, time.Second)
					})
			}
		}
		err = errors.Join(err, p.Sleep(ctx, time.Second))
		delivery, attempt := oldDelivery("of another", bson.D{{Key: "status", Value: "pending"}}, nil)
		event := bson.D{{Key: "_id", Value: "of another"}, {Key: "topic", Value: orders.Name()}, {Key: "data", Value: int32(1)}}
		err = errors.Join(err, insert(ctx, p, "events", event), insert(ctx, p, "deliveries", delivery), insert(ctx, p, "history", attempt))
		if err == nil {
			_, err = other.PublishAll(ctx, eng, make([]engine.Message[int], 2))
		}
		err = errors.Join(err, p.Sleep(ctx, 10*time.Second))
		if want := []string{"other", "other", orders.Name()}; err != nil || !slices.Equal(handled, want) || len(reported) == 0 {
			t.Errorf("handled %q, want %q; reported %q; %v", handled, want, reported, err)
		}
	})
}

// The attempt is deleted before a worker claims it, and restored before the worker checks what is
// missing.
func TestHeadWithAConcurrentlyCreatedAttemptIsClaimedAtOnce(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		var attempt bson.D
		run := func(c store.Command) {
			c.Collection = "orionjs.pulse.history"
			if _, err := p.Store().Run(ctx, c); err != nil {
				t.Error(err)
			}
		}
		without := hookStore{p.Store(), protocol.OrderClaim, func() {
			if attempt == nil {
				attempt = p.World().Model().Documents(sim.Database, "orionjs.pulse.history")[0]
				run(store.Command{Kind: store.Delete})
			}
		}}
		restoring := hookStore{without, protocol.ReconcileAttempts, func() {
			run(store.Command{Kind: store.Insert, Documents: []bson.D{attempt}})
		}}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", PollInterval: time.Hour, Store: restoring})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err = errors.Join(err, p.Sleep(ctx, 10*time.Second)); err != nil || attempt == nil {
			t.Error("the attempt was not taken away", err)
		}
		delivery := p.World().Model().Documents(sim.Database, "orionjs.pulse.deliveries")[0]
		if status := document.Text(delivery, "status"); status != "success" {
			t.Errorf("after 10 s the delivery is %s", status)
		}
	})
}

// Another replica creates deliveries and attempts but claims none: first for three events at once,
// then for one at a time.
func TestEventsDiscoveredByAnotherReplicaAreClaimedAtOnce(t *testing.T) {
	for _, unordered := range []bool{false, true} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			handled := 0
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", PollInterval: time.Hour})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: unordered},
					func(context.Context, engine.Event[int]) error {
						handled++
						return nil
					})
			}
			for n, batch := range []int{3, 1, 1, 1} {
				err = errors.Join(err, p.Sleep(ctx, time.Second))
				var events []store.Statement
				for i := range batch {
					name := fmt.Sprint(n, i)
					d, a := oldDelivery(name, bson.D{{Key: "status", Value: "pending"}}, nil)
					err = errors.Join(err, insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
					events = append(events, store.Statement{Filter: bson.D{{Key: "_id", Value: name}}, Upsert: true, Update: bson.D{
						{Key: "$set", Value: bson.D{{Key: "topic", Value: orders.Name()}, {Key: "data", Value: n}}},
						{Key: "$currentDate", Value: bson.D{{Key: "sequence", Value: bson.D{{Key: "$type", Value: "timestamp"}}}}},
					}})
				}
				_, failure := p.Store().Run(ctx, store.Command{Kind: store.Update, Collection: "orionjs.pulse.events", Statements: events})
				before := handled
				if err = errors.Join(err, failure, p.Sleep(ctx, time.Second)); err != nil || handled-before != batch {
					t.Errorf("unordered %v, round %d: within a second, %d of %d events are handled; %v",
						unordered, n, handled-before, batch, err)
				}
			}
		})
	}
}

// The deliveries are those of a burst, and fill several pages.
func TestOldHistoryIsDeletedWithoutWaitingForAPoll(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	ended := bson.D{{Key: "status", Value: "success"}, {Key: "endedAt", Value: bson.NewDateTimeFromTime(w.ServerNow().AddDate(0, 0, -8))}}
	const burst = 2001
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", PollInterval: time.Hour})
		old := make([]bson.D, burst)
		for n := range old {
			old[n], _ = oldDelivery(fmt.Sprint(n), ended, nil)
		}
		if err = errors.Join(err, insert(ctx, p, "deliveries", old...)); err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		return err
	})
	w.Run()
	if left := w.Documents("orionjs.pulse.deliveries"); len(left) > 0 {
		t.Errorf("%d of %d deliveries are left", len(left), burst)
	}
}

// Each handler is too short for a heartbeat.
func TestBusyOrderedTopicOutlastsItsLease(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 2 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", PollInterval: time.Hour, LockTimeout: 30 * time.Second})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
				return sim.Sleep(ctx, 5*time.Second)
			})
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 20))
		}
		return err
	})
	run := w.Run()
	started, reported := timesOf(run, journal.HandlerStarted), timesOf(run, journal.ErrorReported)
	if len(started) != 20 || started[19] != 95*time.Second || len(reported) > 0 {
		t.Errorf("handlers started at %v, want one every 5 s; errors were reported at %v", started, reported)
	}
}

// lossyStore returns an unknown outcome once for each listed point, in order. If applied is set, it
// runs the command first.
type lossyStore struct {
	store.Store
	left    *[]store.Point
	applied bool
}

func (l lossyStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if left := *l.left; len(left) == 0 || c.Point != left[0] || c.Point == protocol.ReconcileScan && !document.Has(c.Filter, "_id") {
		return l.Store.Run(ctx, c)
	}
	*l.left = (*l.left)[1:]
	if l.applied {
		if reply, err := l.Store.Run(ctx, c); err != nil {
			return reply, err
		}
	}
	return store.Reply{}, store.ErrUnknownOutcome
}

// There are two new events, of which one fails permanently, and one that a dead worker held. Each
// pass examines only a few of the waiting deliveries.
func TestIncompleteDeliveryIsRepairedSoonBehindALongBacklog(t *testing.T) {
	for _, c := range []struct {
		lost    []store.Point
		applied bool
	}{
		{[]store.Point{protocol.DeliveryCreate}, true},
		{[]store.Point{protocol.AttemptCreate}, false},
		{[]store.Point{protocol.DeliverySucceed, protocol.ReconcileScan}, false}, // the first repair fails too
		{[]store.Point{protocol.DeliveryFail}, false},
		{[]store.Point{protocol.AttemptSucceed, protocol.AttemptVerify}, true},
		{slices.Repeat([]store.Point{protocol.AttemptSucceed}, 6), true}, // for a lock timeout
		{[]store.Point{protocol.ReapDelivery}, false},
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			var left []store.Point
			ended, err := countEndedBehindBacklog(ctx, p, lossyStore{p.Store(), &left, c.applied}, func() { left = c.lost })
			if err != nil || len(left) > 0 || ended != 3 {
				t.Errorf("without %s: after 10 s %d of 3 deliveries have ended; %s was answered; %v", c.lost, ended, left, err)
			}
		})
	}
}

// countEndedBehindBacklog stores 100 events that wait for their retry, then three more. It returns
// how many deliveries have ended after 10 s.
func countEndedBehindBacklog(ctx context.Context, p *sim.Process, s store.Store, lose func()) (ended int, err error) {
	pending, tomorrow := bson.D{{Key: "status", Value: "pending"}}, bson.NewDateTimeFromTime(p.World().ServerNow().Add(24*time.Hour))
	for n := range 100 {
		d, a := oldDelivery(fmt.Sprintf("0-%03d", n), pending, nil)
		a[len(a)-1].Value = tomorrow // nextAttemptAt
		err = errors.Join(err, insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
	}
	eng, failure := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 1, Workers: 1, LockTimeout: time.Second, Store: s})
	if err = errors.Join(err, failure); err == nil {
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, MaxRetries: engine.NoRetries},
			func(_ context.Context, event engine.Event[int]) error {
				if event.Data == 0 {
					return errors.New("declined")
				}
				return nil
			})
	}
	err = errors.Join(err, p.Sleep(ctx, 10*time.Second))

	lose()
	d, a := oldDelivery("z", pending, bson.D{
		{Key: "lockToken", Value: "dead worker"}, {Key: "startedAt", Value: bson.DateTime(1)},
		{Key: "lockedUntil", Value: bson.DateTime(2)},
	})
	err = errors.Join(err, insert(ctx, p, "history", a), insert(ctx, p, "deliveries", d))
	if err == nil {
		_, err = orders.PublishAll(ctx, eng, []engine.Message[int]{{Data: 0}, {Data: 1}})
	}
	err = errors.Join(err, p.Sleep(ctx, 10*time.Second))
	for _, delivery := range p.World().Model().Documents(sim.Database, "orionjs.pulse.deliveries") {
		if document.Text(delivery, "status") != "pending" {
			ended++
		}
	}
	return ended, err
}
