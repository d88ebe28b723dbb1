package engine_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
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

// Of six events, a Pulse replica has created deliveries for the last three. It has also created a
// finished delivery, and deliveries of another group and topic.
func TestDeliveriesCreatedByPulseKeepTopicOrder(t *testing.T) {
	for _, batch := range []int{1, 100} {
		var got []int
		w, err := sim.New(sim.Config{Limit: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{
				ConsumerGroup: "billing", DiscoveryBatch: batch, ReconcileBatch: batch,
				Store: readSpyStore{p.Store(), func(point store.Point, found []bson.D) {
					if point == protocol.OrderHead && len(found)-1 > max(batch, 4) { // 4 are prefetched
						t.Errorf("%s reads %d documents, and a batch has %d", point, len(found)-1, batch)
					}
				}},
			})
			ended, _ := oldDelivery("0", bson.D{
				{Key: "status", Value: "success"},
				{Key: "expiresAt", Value: bson.NewDateTimeFromTime(w.ServerNow().Add(time.Hour))},
			}, nil)
			ofGroup, _ := oldDelivery("1", bson.D{{Key: "status", Value: "pending"}}, nil)
			ofTopic, _ := oldDelivery("2", bson.D{{Key: "status", Value: "pending"}}, nil)
			ofGroup[2].Value, ofTopic[3].Value = "shipping", "other"
			if err = errors.Join(err, insert(ctx, p, "deliveries", ended, ofGroup, ofTopic)); err != nil {
				return err
			}
			for n := range 6 {
				id, err := orders.Publish(ctx, eng, n)
				if err != nil {
					return err
				}
				if n < 3 {
					continue
				}
				d, a := oldDelivery(id, bson.D{{Key: "status", Value: "pending"}}, nil)
				if err := insert(ctx, p, "deliveries", d); err != nil {
					return err
				}
				if err := insert(ctx, p, "history", a); err != nil {
					return err
				}
			}
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest},
				func(_ context.Context, event engine.Event[int]) error {
					got = append(got, event.Data)
					return nil
				})
			return err
		})
		w.Run()
		if want := []int{0, 1, 2, 3, 4, 5}; !slices.Equal(got, want) {
			t.Errorf("in batches of %d: the events came as %v, wanted %v", batch, got, want)
		}
		for _, d := range w.Model().Documents(sim.Database, "orionjs.pulse.deliveries") {
			if sequenced := document.Has(d, "eventSequence"); sequenced != (len(document.Text(d, "eventId")) > 1) {
				t.Errorf("%v has a sequence: %v", d, sequenced)
			}
		}
	}
}

func TestPulseDeliveryOfAMissingEventBlocksNothing(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		d, a := oldDelivery("gone", bson.D{{Key: "status", Value: "pending"}}, nil)
		err = errors.Join(err, insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
		handled := 0
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error {
				handled++
				return nil
			})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err = errors.Join(err, p.Sleep(ctx, 40*time.Second)); err != nil || handled != 1 {
			t.Errorf("%d events were handled, want the one that is there; %v", handled, err)
		}
	})
}

// Each run loses one of the commands involved.
func TestFailureToSequenceAPulseDeliveryIsReported(t *testing.T) {
	lost := func(point store.Point, occurrence int) faults.Fault {
		return faults.Fault{
			Kind: faults.LoseCall, Process: "process", Point: string(point), Position: faults.Before,
			Occurrence: occurrence,
		}
	}
	for _, fault := range []faults.Fault{
		lost(protocol.OrderHead, 1), lost(protocol.OrderHead, 2), lost(protocol.DiscoveryFetch, 1),
		lost(protocol.DeliveryCreate, 1),
	} {
		w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{fault}}})
		if err != nil {
			t.Fatal(err)
		}
		w.Add("process", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", DiscoveryBatch: 1})
			for n := 1; n <= 5 && err == nil; n++ {
				name := strconv.Itoa(n)
				d, a := oldDelivery(name, bson.D{{Key: "status", Value: "pending"}}, nil)
				err = errors.Join(insert(ctx, p, "history", a), insert(ctx, p, "deliveries", d), insert(ctx, p, "events", bson.D{
					{Key: "_id", Value: name}, {Key: "topic", Value: orders.Name()}, {Key: "data", Value: n},
					{Key: "sequence", Value: bson.Timestamp{T: uint32(n)}},
				}))
			}
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
			}
			return err
		})
		handled, reported := 0, false
		for _, event := range w.Run().Events {
			if event.Kind == journal.HandlerEnded {
				handled++
			}
			reported = reported || event.Kind == journal.ErrorReported && strings.Contains(event.Data.(*journal.Problem).Error, fault.Point)
		}
		if handled != 5 || !reported {
			t.Errorf("%s: %d of 5 handled, reported %v", fault, handled, reported)
		}
	}
}

// sequenceRaceStore acts as if a Pulse replica created a delivery just before this replica reads
// the head of an ordered topic, and a third replica set its sequence just after.
type sequenceRaceStore struct {
	store.Store
	create func() error // once
}

func (s *sequenceRaceStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	var err error
	switch {
	case c.Point != protocol.OrderHead:
	case c.Limit > 1:
		err = s.setSequences(ctx)
	case s.create != nil:
		err, s.create = s.create(), nil
	}
	if err != nil {
		return store.Reply{}, err
	}
	return s.Store.Run(ctx, c)
}

func (s *sequenceRaceStore) setSequences(ctx context.Context) error {
	events, err := s.Store.Run(ctx, store.Command{Kind: store.Find, Collection: "orionjs.pulse.events", Filter: bson.D{}})
	for _, event := range events.Documents {
		_, failure := s.Store.Run(ctx, store.Command{
			Kind: store.Update, Collection: "orionjs.pulse.deliveries",
			Filter: bson.D{{Key: "eventId", Value: document.Get(event, "_id")}},
			Update: bson.D{{Key: "$set", Value: bson.D{{Key: "eventSequence", Value: document.Get(event, "sequence")}}}},
		})
		err = errors.Join(err, failure)
	}
	return err
}

func TestDeliverySequencedByAnotherReplicaDoesNotOvertake(t *testing.T) {
	var got []int
	inside(t, func(ctx context.Context, p *sim.Process) {
		others := &sequenceRaceStore{Store: p.Store()}
		others.create = func() error {
			d, a := oldDelivery("last", bson.D{{Key: "status", Value: "pending"}}, nil)
			return errors.Join(insert(ctx, p, "events", bson.D{
				{Key: "_id", Value: "last"}, {Key: "topic", Value: orders.Name()}, {Key: "data", Value: 2},
				{Key: "sequence", Value: bson.Timestamp{T: uint32(time.Date(2026, 1, 1, 0, 0, 1, 0, time.UTC).Unix())}},
			}), insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
		}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: others})
		if err != nil {
			t.Error(err)
			return
		}
		for n := range 2 {
			_, failure := orders.Publish(ctx, eng, n)
			err = errors.Join(err, failure)
		}
		_, failure := orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest},
			func(_ context.Context, event engine.Event[int]) error {
				got = append(got, event.Data)
				return nil
			})
		if err := errors.Join(err, failure, p.Sleep(ctx, 10*time.Second)); err != nil {
			t.Error(err)
		}
	})
	if want := []int{0, 1, 2}; !slices.Equal(got, want) {
		t.Errorf("the events came as %v, wanted %v", got, want)
	}
}
