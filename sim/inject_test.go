package sim_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Write conflicts and visibility gaps apply only to server calls. Planned at any other point, they
// must not carry over to the next call.
func TestCallFaultsFireOnlyOnCalls(t *testing.T) {
	for _, row := range []struct {
		kind  faults.Kind
		span  time.Duration
		point string
		fires bool
	}{
		{faults.Conflict, 0, protocol.HandlerStart, false},
		{faults.Conflict, 0, protocol.Effect, false},
		{faults.Conflict, 0, string(protocol.AttemptSucceed), true},
		{faults.VisibilityGap, time.Second, protocol.HandlerEnd, false},
		{faults.VisibilityGap, time.Second, string(protocol.Publish), true},
	} {
		plan := faults.Plan{Faults: []faults.Fault{fault(row.kind, faults.Before, row.point, row.span)}}
		w, err := sim.New(sim.Config{Limit: time.Minute, Plan: plan})
		if err != nil {
			t.Fatal(err)
		}
		w.Add("worker", func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest},
					func(ctx context.Context, event engine.Event[int]) error { return sim.Effect(ctx, "charge", event.ID) })
			}
			if err == nil {
				_, err = orders.Publish(ctx, eng, 1)
			}
			return err
		})
		if w.Run(); (len(w.Unstruck()) == 0) != row.fires {
			t.Errorf("%s at %s: not triggered: %v", row.kind, row.point, w.Unstruck())
		}
	}
}

// A dropped index is gone for every process until a starting engine rebuilds it. The TTL indexes
// make that observable.
func TestDroppedTTLIndexesAreRebuiltOnStart(t *testing.T) {
	drop := fault(faults.DropIndex, faults.After, string(protocol.OrderClaim), 0)
	crash := fault(faults.Crash, faults.After, string(protocol.OrderClaim), 5*time.Second)
	crash.Occurrence = 2
	for name, row := range map[string]struct {
		faults  []faults.Fault
		expires bool
	}{
		"none":                     {nil, true},
		"dropped":                  {[]faults.Fault{drop}, false},
		"dropped, and built again": {[]faults.Fault{drop, crash}, true},
	} {
		t.Run(name, func(t *testing.T) {
			w, err := sim.New(sim.Config{Limit: 10 * time.Minute, Plan: faults.Plan{Faults: row.faults}})
			if err != nil {
				t.Fatal(err)
			}
			published := 0
			w.Add("worker", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
				if err == nil {
					_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, noopHandler(p))
				}
				if err == nil && published == 0 {
					expiry := bson.NewDateTimeFromTime(w.ServerNow().Add(10 * time.Second))
					_, err = p.Store().Run(ctx, store.Command{
						Kind: store.Insert, Collection: "orionjs.pulse.history", Documents: []bson.D{{{Key: "expiresAt", Value: expiry}}},
					})
				}
				for ; published < 2 && err == nil; published++ {
					if _, err = orders.Publish(ctx, eng, published); err == nil {
						err = p.Sleep(ctx, time.Minute)
					}
				}
				return err
			})
			if expired := count(w.Run(), journal.Expired); (expired > 0) != row.expires {
				t.Errorf("%d documents expired", expired)
			}
			if len(w.Unstruck()) > 0 {
				t.Errorf("not triggered: %v", w.Unstruck())
			}
		})
	}
}

// During the find, another process deletes a document that was already returned and inserts one
// that will be.
func TestTornFindIsNotASnapshot(t *testing.T) {
	for _, span := range []time.Duration{0, 2 * time.Second} {
		plan, want := faults.Plan{}, "abc"
		if span > 0 {
			plan.Faults, want = []faults.Fault{fault(faults.TornFind, faults.Before, string(protocol.HistoryFind), span)}, "abcd"
		}
		w, err := sim.New(sim.Config{Plan: plan})
		if err != nil {
			t.Fatal(err)
		}
		insert := func(ctx context.Context, p *sim.Process, id string) error {
			_, err := p.Store().Run(ctx, store.Command{
				Kind: store.Insert, Collection: "c", Documents: []bson.D{{{Key: "_id", Value: id}}},
			})
			return err
		}
		w.Add("worker", func(ctx context.Context, p *sim.Process) error {
			for _, id := range []string{"a", "b", "c"} {
				if err := insert(ctx, p, id); err != nil {
					return err
				}
			}
			reply, err := p.Store().Run(ctx, store.Command{
				Point: protocol.HistoryFind, Kind: store.Find, Collection: "c", Sort: bson.D{{Key: "_id", Value: int32(1)}},
			})
			seen := ""
			for _, found := range reply.Documents {
				seen += found[0].Value.(string)
			}
			if seen != want {
				t.Errorf("in %v the find saw %q, want %q", span, seen, want)
			}
			return err
		})
		w.Add("other", func(ctx context.Context, p *sim.Process) error {
			if err := p.Sleep(ctx, time.Second); err != nil {
				return err
			}
			_, err := p.Store().Run(ctx, store.Command{Kind: store.Delete, Collection: "c", Filter: bson.D{{Key: "_id", Value: "a"}}})
			return errors.Join(err, insert(ctx, p, "d"))
		})
		w.Run()
	}
}

// The publish that has a visibility gap is lost. The task's next call goes to PostgreSQL, which
// does not support that fault.
func TestFaultOfLostCallDoesNotLeakToNextCall(t *testing.T) {
	publish := string(protocol.Publish)
	plan := faults.Plan{Faults: []faults.Fault{fault(faults.VisibilityGap, faults.Before, publish, time.Second)}}
	for n := range 3 { // once per send attempt
		lost := fault(faults.LoseCall, faults.Before, publish, 0)
		lost.Occurrence = n + 1
		plan.Faults = append(plan.Faults, lost)
	}
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: plan})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("worker", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			return err
		}
		if _, err := orders.Publish(ctx, eng, 1); err == nil {
			t.Error("the publication was not lost")
		}
		tx, err := p.Postgres().Begin(ctx, "")
		if err == nil {
			err = tx.Rollback(ctx)
		}
		if now := p.World().Now(); err != nil || now != 0 {
			t.Errorf("%v at %v", err, now)
		}
		return err
	})
	w.Run()
}
