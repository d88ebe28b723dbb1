package engine_test

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// Wall clocks jump by a month in either direction, mid-run. No handler may start at another time,
// and no command may be sent more often.
func TestProcessClockSkewChangesNothing(t *testing.T) {
	load := scenarios.Workload{
		Replicas: 3, Publishers: 2, LegacyPublishers: 1, TransactionFor: 7 * time.Second, StayFor: time.Minute,
		Topics: []scenarios.TopicLoad{
			{Name: "retried", Events: 4, Pause: 3 * time.Second, Do: scenarios.Work{FailFirst: 1}},
			{
				Name: "slow", Events: 4, Pause: 3 * time.Second, Do: scenarios.Work{Time: 15 * time.Second},
				Options: engine.SubscribeOptions{Unordered: true},
			},
		},
	}
	var baseline map[string]int
	for _, skew := range []time.Duration{0, -30 * 24 * time.Hour, 30 * 24 * time.Hour} {
		var plan faults.Plan
		for _, process := range []string{"worker-1", "worker-2", "worker-3"} {
			if skew != 0 {
				plan.Faults = append(plan.Faults, faults.Fault{
					Kind: faults.SetClock, Process: process, Point: string(protocol.ReconcileScan),
					Position: faults.Before, Occurrence: 2, Span: skew,
				})
			}
		}
		run, err := load.Run(plan, 1, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		seen := map[string]int{}
		for _, event := range run.Journal.Events {
			switch event.Kind {
			case journal.Issued:
				seen[event.Data.(*journal.Command).Point]++
			case journal.HandlerStarted:
				seen["handler at "+event.Time.String()]++
			}
		}
		if baseline == nil {
			baseline = seen
		}
		for _, key := range slices.Sorted(maps.Keys(baseline)) {
			if seen[key] != baseline[key] {
				t.Errorf("clocks wrong by %v: %s %d times, want %d", skew, key, seen[key], baseline[key])
			}
		}
	}
}

// The publisher has run for three days, and its clock is an hour behind.
func TestEventExpiryUsesTheServerClock(t *testing.T) {
	behind := faults.Fault{
		Kind: faults.SetClock, Process: "publisher", Point: string(protocol.ListCollections), Position: faults.Before,
		Occurrence: 1, Span: -time.Hour,
	}
	w, err := sim.New(sim.Config{Limit: 72*time.Hour + time.Minute, Plan: faults.Plan{Faults: []faults.Fault{behind}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", EventRetention: 10 * time.Minute, PollInterval: time.Hour, LockTimeout: time.Hour,
		})
		if err == nil {
			err = p.Sleep(ctx, 72*time.Hour)
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	w.Run()
	event := onlyEvent(t, w)
	expires, _ := document.Get(event, "keptUntil").(bson.DateTime)
	if left := expires.Time().Sub(w.ServerNow()); left < 8*time.Minute || left > 10*time.Minute {
		t.Errorf("the event expires %v after the run", left)
	}
}

// onlyEvent returns the single stored event.
func onlyEvent(t *testing.T, w *sim.World) bson.D {
	t.Helper()
	events := w.Model().Documents(sim.Database, "orionjs.pulse.events")
	if len(events) != 1 {
		t.Fatalf("%d events are there, want one", len(events))
	}
	return events[0]
}

// suspendedHost is a host whose monotonic clock stopped while the machine was suspended.
type suspendedHost struct {
	host.Host
	suspendedFor *time.Duration
}

func (s suspendedHost) Monotonic() time.Duration { return s.Host.Monotonic() - *s.suspendedFor }

func TestSuspendDoesNotShortenEventRetention(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 2 * time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("publisher", func(ctx context.Context, p *sim.Process) error {
		var suspendedFor time.Duration
		options := p.Options(engine.Options{ConsumerGroup: "billing", EventRetention: 2 * time.Hour})
		options.Host = suspendedHost{options.Host, &suspendedFor}
		eng, err := engine.Open(ctx, options)
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		if err == nil {
			suspendedFor = time.Hour
			err = p.Sleep(ctx, time.Hour+time.Minute)
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		return err
	})
	w.Run()
	event := onlyEvent(t, w)
	expires, _ := document.Get(event, "keptUntil").(bson.DateTime)
	published, _ := document.Get(event, "createdAt").(bson.DateTime)
	if kept := expires.Time().Sub(published.Time()).Round(time.Minute); kept != 2*time.Hour {
		t.Errorf("the event is kept for %v, want 2h", kept)
	}
}
