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

// Group a was retired long ago. Its cursor has passed event 1. Events 2 and 4 are deleted, and it
// has yet to discover event 3.
func TestConformanceOfTheReviewOfHistory(t *testing.T) {
	t.Parallel()
	conform(t, "retired group", func(s *fixture) {
		stamp := func(n int) bson.Timestamp { return bson.Timestamp{T: uint32(longAgo.Time().Unix()), I: uint32(n)} }
		s.insert("subscriptions", bson.D{
			{Key: "_id", Value: "s"}, {Key: "consumerGroup", Value: "a"}, {Key: "topic", Value: jobs.Name()},
			{Key: "historyRetentionMs", Value: oneDay.Milliseconds()}, {Key: "createdAt", Value: longAgo},
			{Key: "cursorSequence", Value: stamp(1)}, {Key: "cursorSequenceEventId", Value: "1"},
		})
		s.insert("events", bson.D{{Key: "_id", Value: "3"}, {Key: "topic", Value: jobs.Name()}, {Key: "sequence", Value: stamp(3)}})
		for _, n := range []int{1, 2, 4} {
			id := fmt.Sprint(n)
			s.insert("deliveries", delivery(id, "success", bson.E{Key: "eventSequence", Value: stamp(n)}, bson.E{Key: "endedAt", Value: longAgo}))
			s.insert("history", bson.D{{Key: "_id", Value: id}, {Key: "deliveryId", Value: "d-" + id}, {Key: "status", Value: "success"}})
		}
		left := func(want ...string) func() bool {
			return func() bool {
				var events []string
				for _, stored := range s.find("deliveries", nil) {
					events = append(events, document.Text(stored, "eventId"))
				}
				return slices.Equal(events, want) && s.count("history", nil) == len(want)
			}
		}
		atTwo := bson.D{{Key: "cursorSequence", Value: stamp(2)}, {Key: "cursorSequenceEventId", Value: "2"}}

		s.engine(s.settings("b"))
		s.until("the first review deletes one", left("2", "4"))
		s.until("it moves the cursor", func() bool { return s.count("subscriptions", atTwo) == 1 })
		s.engine(s.settings("c"))
		s.wait(time.Second)
		s.want("what is left before the next review is due", left("2", "4")(), true)

		s.update("subscriptions", nil, bson.D{{Key: "$set", Value: bson.D{{Key: "historyReviewAt", Value: longAgo}}}})
		s.engine(s.settings("d"))
		s.until("the second review deletes another", left("4"))
		s.wait(time.Second)
		s.want("cursors in front of the stored event", s.count("subscriptions", atTwo), 1)
	})
}
