package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// The history of a subscription that no replica serves.

const oneDay = 24 * time.Hour

// retirement is a run in which group billing handles events 1 to 3 and at once stops consuming. An
// engine of another group, with a much shorter HistoryRetention, stays open.
type retirement struct {
	options     engine.Options // of billing
	standalone  bool
	ofPulse     bool // the subscription has no retention, as one that Pulse has stored
	unsubscribe bool // instead of closing
	fails       int  // the event that fails, or zero
	lasts       time.Duration
}

// run returns the documents that are left, and the events that were handled. In its last hours the
// group comes back.
func (r retirement) run(t *testing.T) (deliveries, attempts, handled int) {
	t.Helper()
	const poll = 30 * time.Minute // keeps the weeks cheap
	w, err := sim.New(sim.Config{Limit: r.lasts + 4*poll, Standalone: r.standalone, Done: func(*sim.World) bool { return false }})
	if err != nil {
		t.Fatal(err)
	}
	stored := func(collection string) []bson.D {
		return w.Model().Documents(sim.Database, "orionjs.pulse."+collection)
	}
	handler := func(_ context.Context, event engine.Event[int]) error {
		if handled++; event.Data == r.fails {
			return engine.Permanent(errors.New("declined"))
		}
		return nil
	}
	options := r.options
	options.ConsumerGroup, options.PollInterval = "billing", poll
	finished := false
	w.Add("billing", func(ctx context.Context, p *sim.Process) error {
		must := func(_ any, err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		must(p.Open(ctx, engine.Options{ConsumerGroup: "shop", PollInterval: poll, HistoryRetention: time.Minute}))
		eng, err := p.Open(ctx, options)
		must(nil, err)
		if r.ofPulse {
			must(nil, insert(ctx, p, "subscriptions", subscriptionOfPulse(w.ServerNow())))
		}
		for n := range 3 {
			must(orders.Publish(ctx, eng, n+1))
		}
		subscription, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handler)
		must(nil, err)
		must(nil, p.Sleep(ctx, 2*time.Second))
		if handled != 3 || document.Has(stored("subscriptions")[0], "cursorSequence") {
			t.Fatalf("want 3 events that are handled and not passed; %d are, with %v", handled, stored("subscriptions"))
		}
		if r.unsubscribe {
			subscription.Unsubscribe()
		} else {
			must(nil, eng.Close(ctx))
		}
		must(nil, p.Sleep(ctx, r.lasts))
		deliveries, attempts = len(stored("deliveries")), len(stored("history"))
		eng, err = p.Open(ctx, options)
		must(nil, err)
		must(orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handler))
		finished = true
		return nil
	})
	w.Run()
	if !finished {
		t.Error("the run did not finish")
	}
	return deliveries, attempts, handled
}

func subscriptionOfPulse(created time.Time) bson.D {
	return bson.D{
		{Key: "_id", Value: "of Pulse"}, {Key: "consumerGroup", Value: "billing"}, {Key: "topic", Value: orders.Name()},
		{Key: "ordered", Value: true}, {Key: "offsetReset", Value: "earliest"}, {Key: "delivery", Value: "at-least-once"},
		{Key: "maxRetries", Value: int32(3)}, {Key: "retryDelayMs", Value: int32(1000)}, {Key: "retryBackoffMultiplier", Value: int32(2)},
		{Key: "createdAt", Value: bson.NewDateTimeFromTime(created)},
	}
}

func TestAnyEngineDeletesTheHistoryOfARetiredGroup(t *testing.T) {
	t.Parallel()
	const after = 7*oneDay + 4*time.Hour
	forever := engine.Options{HistoryRetention: engine.KeepForever}
	for _, c := range []struct {
		name string
		retirement
		left int
	}{
		{"before its retention ends", retirement{lasts: 7*oneDay - time.Minute}, 3},
		{"after that", retirement{lasts: after}, 0},
		{"on a standalone", retirement{lasts: after, standalone: true}, 0},
		{"of a topic that it has dropped", retirement{lasts: after, unsubscribe: true}, 0},
		{"that Pulse has created", retirement{lasts: after, ofPulse: true}, 0},
		{"but not a failure", retirement{lasts: after, fails: 3}, 1},
		{"but not what it keeps for ever", retirement{lasts: after, options: forever}, 3},
		{"nor what it keeps under Pulse's policy", retirement{lasts: after, options: forever, ofPulse: true}, 3},
		{"nor what keeps a stored event from repeating", retirement{lasts: after, options: engine.Options{EventRetention: 30 * oneDay}}, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if deliveries, attempts, handled := c.run(t); deliveries != c.left || attempts != c.left || handled != 3 {
				t.Errorf("%d deliveries and %d attempts are left, want %d; handled %d events of 3", deliveries, attempts, c.left, handled)
			}
		})
	}
}
