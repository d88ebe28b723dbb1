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
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// What a process leaves out when it looks, or cannot do, waits for the next poll at the worst. That
// breaks no promise, so here it would come after an hour.

// refusing is a store that refuses the claims of a topic as long as it is told to.
type refusing struct {
	store.Store
	topic string
	still func() bool
}

func (r refusing) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.AttemptClaim && document.Text(c.Filter, "topic") == r.topic && r.still() {
		return store.Reply{}, errors.New("not now")
	}
	return r.Store.Run(ctx, c)
}

// TestATopicWhoseClaimFailsHasItsTurnAgain has an attempt of another process in the one topic, and
// two new events in the other.
func TestATopicWhoseClaimFailsHasItsTurnAgain(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		var handled, told []string
		other := engine.NewTopic[int]("other")
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Workers: 1, PollInterval: time.Hour, OnError: func(err error) { told = append(told, err.Error()) },
			Store: refusing{p.Store(), orders.Name(), func() bool { return len(handled) < 2 }},
		})
		for _, topic := range []engine.Topic[int]{orders, other} {
			if err == nil {
				_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, func(ctx context.Context, event engine.Event[int]) error {
					handled = append(handled, event.Topic)
					return sim.Sleep(ctx, time.Second)
				})
			}
		}
		err = errors.Join(err, p.Sleep(ctx, time.Second))
		delivery, attempt := torn("of another", bson.D{{Key: "status", Value: "pending"}}, nil)
		event := bson.D{{Key: "_id", Value: "of another"}, {Key: "topic", Value: orders.Name()}, {Key: "data", Value: int32(1)}}
		err = errors.Join(err, insert(ctx, p, "events", event), insert(ctx, p, "deliveries", delivery), insert(ctx, p, "history", attempt))
		if err == nil {
			_, err = other.PublishAll(ctx, eng, make([]engine.Message[int], 2))
		}
		err = errors.Join(err, p.Sleep(ctx, 10*time.Second))
		if want := []string{"other", "other", orders.Name()}; err != nil || !slices.Equal(handled, want) || len(told) == 0 {
			t.Errorf("handled %q, want %q; told %q; %v", handled, want, told, err)
		}
	})
}

// TestAHeadWhoseAttemptIsMadeMeanwhileIsClaimedAtOnce takes the attempt away before a worker claims
// it, and brings it back before that one looks what is missing.
func TestAHeadWhoseAttemptIsMadeMeanwhileIsClaimedAtOnce(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		var attempt bson.D
		run := func(c store.Command) {
			c.Collection = "orionjs.pulse.history"
			if _, err := p.Store().Run(ctx, c); err != nil {
				t.Error(err)
			}
		}
		without := interrupted{p.Store(), protocol.OrderClaim, func() {
			if attempt == nil {
				attempt = p.World().Model().Documents(sim.Database, "orionjs.pulse.history")[0]
				run(store.Command{Kind: store.Delete})
			}
		}}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", PollInterval: time.Hour, Store: interrupted{without, protocol.ReconcileAttempts, func() {
			run(store.Command{Kind: store.Insert, Documents: []bson.D{attempt}})
		}}})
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

// TestWhatAnotherReplicaHasTakenInIsClaimedAtOnce lets another replica make deliveries and
// attempts, and claim nothing: at first for three events together, then for one after the other.
func TestWhatAnotherReplicaHasTakenInIsClaimedAtOnce(t *testing.T) {
	for _, unordered := range []bool{false, true} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			handled := 0
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", PollInterval: time.Hour})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: unordered}, func(context.Context, engine.Event[int]) error { handled++; return nil })
			}
			for n, together := range []int{3, 1, 1, 1} {
				err = errors.Join(err, p.Sleep(ctx, time.Second))
				var events []store.Statement
				for i := range together {
					name := fmt.Sprint(n, i)
					d, a := torn(name, bson.D{{Key: "status", Value: "pending"}}, nil)
					err = errors.Join(err, insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
					events = append(events, store.Statement{Filter: bson.D{{Key: "_id", Value: name}}, Upsert: true, Update: bson.D{
						{Key: "$set", Value: bson.D{{Key: "topic", Value: orders.Name()}, {Key: "data", Value: n}}},
						{Key: "$currentDate", Value: bson.D{{Key: "sequence", Value: bson.D{{Key: "$type", Value: "timestamp"}}}}},
					}})
				}
				_, failure := p.Store().Run(ctx, store.Command{Kind: store.Update, Collection: "orionjs.pulse.events", Statements: events})
				before := handled
				if err = errors.Join(err, failure, p.Sleep(ctx, time.Second)); err != nil || handled-before != together {
					t.Errorf("unordered %v, round %d: within a second, %d of %d events are handled; %v", unordered, n, handled-before, together, err)
				}
			}
		})
	}
}

// TestManyDeliveriesGetTheirDatesInARow has what a process leaves behind that dies after a burst.
func TestManyDeliveriesGetTheirDatesInARow(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	ended := bson.D{{Key: "status", Value: "success"}, {Key: "endedAt", Value: bson.NewDateTimeFromTime(w.ServerNow().Add(-time.Hour))}}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 2, PollInterval: time.Hour})
		for n := range 9 {
			d, _ := torn(fmt.Sprint(n), ended, nil)
			err = errors.Join(err, insert(ctx, p, "deliveries", d))
		}
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		return err
	})
	dated := 0
	for _, event := range w.Run().Events {
		if write, _ := event.Data.(*journal.Write); event.Kind == journal.Wrote && write.Point == string(protocol.RetentionDelivery) {
			dated++
		}
	}
	if dated != 9 {
		t.Errorf("%d of 9 deliveries have got their dates", dated)
	}
}

// TestAnOrderedTopicIsBusyForLongerThanItsLease has handlers that are too short for a heartbeat.
func TestAnOrderedTopicIsBusyForLongerThanItsLease(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 2 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", PollInterval: time.Hour, LockTimeout: 30 * time.Second})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error { return sim.Sleep(ctx, 5*time.Second) })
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

// losing is a store that does not answer at some steps, once at each. It has done what it was
// asked, or not.
type losing struct {
	store.Store
	left    *[]store.Point
	applied bool
}

func (l losing) Run(ctx context.Context, c store.Command) (store.Reply, error) {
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

// TestWhatIsTornBehindALongBacklogIsMendedSoon has two new events, of which one fails for good, and
// one that a dead worker had. Each pass looks at few of those that wait.
func TestWhatIsTornBehindALongBacklogIsMendedSoon(t *testing.T) {
	for _, c := range []struct {
		lost    []store.Point
		applied bool
	}{
		{[]store.Point{protocol.DeliveryCreate}, true},
		{[]store.Point{protocol.AttemptCreate}, false},
		{[]store.Point{protocol.DeliverySucceed, protocol.ReconcileScan}, false}, // the first try to mend it fails, too
		{[]store.Point{protocol.DeliveryFail}, false},
		{[]store.Point{protocol.AttemptSucceed, protocol.AttemptVerify}, true},
		{slices.Repeat([]store.Point{protocol.AttemptSucceed}, 6), true}, // for a lock timeout
		{[]store.Point{protocol.ReapDelivery}, false},
	} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			var left []store.Point
			ended, err := endedBehindOthers(ctx, p, losing{p.Store(), &left, c.applied}, func() { left = c.lost })
			if err != nil || len(left) > 0 || ended != 3 {
				t.Errorf("without %s: after 10 s %d of 3 deliveries have ended; %s was answered; %v", c.lost, ended, left, err)
			}
		})
	}
}

// endedBehindOthers has a hundred events that wait for their retry. Then come three more. It tells
// how many deliveries have ended after 10 s.
func endedBehindOthers(ctx context.Context, p *sim.Process, s store.Store, lose func()) (ended int, err error) {
	pending, tomorrow := bson.D{{Key: "status", Value: "pending"}}, bson.NewDateTimeFromTime(p.World().ServerNow().Add(24*time.Hour))
	for n := range 100 {
		d, a := torn(fmt.Sprintf("0-%03d", n), pending, nil)
		a[len(a)-1].Value = tomorrow // nextAttemptAt
		err = errors.Join(err, insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
	}
	eng, failure := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 1, Workers: 1, LockTimeout: time.Second, Store: s})
	if err = errors.Join(err, failure); err == nil {
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, MaxRetries: engine.NoRetries}, func(_ context.Context, event engine.Event[int]) error {
			if event.Data == 0 {
				return errors.New("declined")
			}
			return nil
		})
	}
	err = errors.Join(err, p.Sleep(ctx, 10*time.Second))

	lose()
	d, a := torn("z", pending, bson.D{{Key: "lockToken", Value: "of the dead"}, {Key: "startedAt", Value: bson.DateTime(1)}, {Key: "lockedUntil", Value: bson.DateTime(2)}})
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
