package engine_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry/telemetrytest"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// The engine closes mid-burst, while workers hand deliveries over for batched completion.
func TestCloseCompletesSucceededDeliveries(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	meter, handled := &telemetrytest.Meter{}, 0
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Meter: meter})
		if err != nil {
			return err
		}
		_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, func(ctx context.Context, _ engine.Event[int]) error {
			if handled++; handled == 150 {
				return eng.Close(ctx)
			}
			return sim.Sleep(ctx, 5*time.Millisecond)
		})
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 300))
		}
		return err
	})
	w.Run()
	ended := 0
	for _, delivery := range w.Model().Documents(sim.Database, "orionjs.pulse.deliveries") {
		if document.Text(delivery, "status") == "success" {
			ended++
		}
	}
	if handled < 150 || handled == 300 || ended != handled {
		t.Errorf("%d of 300 events were handled, and %d deliveries ended", handled, ended)
	}
	if recorded := meter.Sums["deliveries.ended success"]; recorded != float64(ended) {
		t.Errorf("the meter recorded %v ended deliveries, want %d", recorded, ended)
	}
}

// The handlers take 1, 3 and 5 ms, and the server takes 3 ms to complete a delivery.
func TestFirstDeliveryCompletesAtOnceAndTheRestInABatch(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		slow := func() { _ = p.Sleep(ctx, 3*time.Millisecond) }
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: hookStore{p.Store(), protocol.DeliverySucceed, slow}})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true},
				func(ctx context.Context, event engine.Event[int]) error {
					return p.Sleep(ctx, time.Duration(event.Data)*time.Millisecond)
				})
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, []engine.Message[int]{{Data: 1}, {Data: 3}, {Data: 5}})
		}
		return err
	})
	var ended []time.Duration
	for _, event := range w.Run().Events {
		if command, is := event.Data.(*journal.Command); is && event.Kind == journal.Issued &&
			command.Point == string(protocol.DeliverySucceed) {
			ended = append(ended, event.Time)
		}
	}
	if want := []time.Duration{4 * time.Millisecond, 17 * time.Millisecond}; !slices.Equal(ended, want) {
		t.Errorf("deliveries were ended at %v, want %v", ended, want)
	}
}

// The first of several batches is lost.
func TestFailedCompletionBatchIsReported(t *testing.T) {
	lost := faults.Fault{
		Kind: faults.LoseCall, Process: "process", Point: string(protocol.DeliverySucceed), Position: faults.Before,
		Occurrence: 2,
	}
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{lost}}})
	if err != nil {
		t.Fatal(err)
	}
	reported := 0
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", DiscoveryBatch: 2, Workers: 20, OnError: func(error) { reported++ },
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 40))
		}
		return err
	})
	if w.Run(); reported != 1 {
		t.Errorf("%d errors are reported, want one", reported)
	}
}

// completionRaceStore acts as if another process completed each delivery just before this one.
type completionRaceStore struct{ store.Store }

func (f completionRaceStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.DeliverySucceed || c.Point == protocol.DeliveryFail {
		if reply, err := f.Store.Run(ctx, c); err != nil {
			return reply, err
		}
	}
	return f.Store.Run(ctx, c)
}

func TestMeterCountsOnlyOwnCompletions(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		meter := &telemetrytest.Meter{}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Meter: meter, Store: completionRaceStore{p.Store()}})
		for _, unordered := range []bool{false, true} {
			topic := engine.NewTopic[int](fmt.Sprint(unordered))
			if err == nil {
				_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{
					Unordered: unordered, MaxRetries: engine.NoRetries,
				}, func(_ context.Context, event engine.Event[int]) error {
					if event.Data == 0 {
						return errors.New("declined")
					}
					return nil
				})
			}
			for n := 0; n < 2 && err == nil; n++ {
				_, err = topic.Publish(ctx, eng, n)
			}
		}
		err = errors.Join(err, p.Sleep(ctx, 10*time.Second))
		want := map[string]float64{"events.published": 4, "attempts.duration success": 0, "attempts.duration handler_error": 0}
		if err != nil || !maps.Equal(meter.Sums, want) {
			t.Errorf("recorded %v, want %v; %v", meter.Sums, want, err)
		}
	})
}
