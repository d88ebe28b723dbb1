package engine_test

// The audit repeats no event, and delays no other work.

import (
	"context"
	"fmt"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// replyHookStore passes each reply to a function, which can delay or lose it.
type replyHookStore struct {
	store.Store
	after func(store.Command, store.Reply) error
}

func (s replyHookStore) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	reply, err := s.Store.Run(ctx, command)
	if lost := s.after(command, reply); lost != nil {
		return store.Reply{}, lost
	}
	return reply, err
}

func (r *auditRig) openPublisher(db store.Store) *engine.Engine {
	eng, err := r.p.Open(r.ctx, engine.Options{ConsumerGroup: "shop", Store: db})
	r.must(err)
	return eng
}

// set changes a document as another release would.
func (r *auditRig) set(collection string, filter bson.D, fields ...bson.E) {
	_, err := r.p.Store().Run(r.ctx, store.Command{
		Kind: store.Update, Collection: "orionjs.pulse." + collection, Filter: filter,
		Update: bson.D{{Key: "$set", Value: bson.D(fields)}},
	})
	r.must(err)
}

func (r *auditRig) stampOfAge(age time.Duration) bson.Timestamp {
	return bson.Timestamp{T: uint32(r.p.World().ServerNow().Add(-age).Unix()), I: 1}
}

func TestWrongClocksMakeTheAuditRepeatNoEvent(t *testing.T) {
	ahead := func(kind faults.Kind) faults.Fault {
		return faults.Fault{
			Kind: kind, Process: "process", Point: string(protocol.SubscriptionCreate),
			Position: faults.Before, Occurrence: 1, Span: 2 * time.Hour,
		}
	}
	for name, wrong := range map[string][]faults.Fault{
		"cluster":   {ahead(faults.ClusterTimeJump)},
		"publisher": {ahead(faults.SetClock)},
		"both":      {ahead(faults.ClusterTimeJump), ahead(faults.SetClock)},
	} {
		t.Run(name, func(t *testing.T) {
			withAuditRig(t, faults.Plan{Faults: wrong}, func(r *auditRig) {
				options := engine.Options{HistoryRetention: time.Hour, PollInterval: 20 * time.Second}
				eng := r.join(options, engine.SubscribeOptions{Delivery: engine.AtMostOnce})
				for number := range 3 {
					r.publish(eng, number)
					r.wait(10 * time.Minute)
				}
				r.wait(125 * time.Minute)
				r.expectOnce("billing 0", "billing 1", "billing 2")
				if left := r.p.World().Documents("orionjs.pulse.deliveries"); len(left) > 0 {
					t.Errorf("%d deliveries have outlived the audit's deadline", len(left))
				}
			})
		})
	}
}

func TestTheAuditRepeatsNoEventThatWasRestampedUnderALongerRetention(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		r.join(engine.Options{HistoryRetention: time.Minute}, engine.SubscribeOptions{Delivery: engine.AtMostOnce})
		deployed := false
		losing := replyHookStore{r.p.Store(), func(command store.Command, _ store.Reply) error {
			if command.Point != protocol.Publish || deployed {
				return nil
			}
			deployed = true
			r.wait(25 * time.Second)
			r.join(engine.Options{}, engine.SubscribeOptions{Delivery: engine.AtMostOnce, Version: 1})
			r.wait(5 * time.Second)
			return store.ErrUnknownOutcome
		}}
		r.publish(r.openPublisher(losing), 1)
		r.wait(10 * time.Minute)
		r.expectOnce("billing 1")
	})
}

// One replica finds the event missing, and is slow. Another delivers it, under a newer policy by
// which the delivery expires at once.
func TestASlowAuditRepeatsNoEventAfterTheRetentionWasLowered(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		overtaken := false
		slow := replyHookStore{r.p.Store(), func(command store.Command, _ store.Reply) error {
			if command.Point != protocol.DiscoveryFetch || overtaken {
				return nil
			}
			overtaken = true
			r.join(engine.Options{}, engine.SubscribeOptions{})
			r.wait(30 * time.Second)
			r.join(engine.Options{HistoryRetention: time.Second}, engine.SubscribeOptions{Version: 1})
			r.set("deliveries", bson.D{{Key: "eventId", Value: "late-2"}}, bson.E{Key: "expiresAt", Value: bson.DateTime(1)})
			r.p.World().ExpireNow()
			return nil
		}}
		r.missOne(r.join(engine.Options{Store: slow}, engine.SubscribeOptions{}))
		r.wait(10 * time.Minute)
		r.expectOnce("billing 1", "billing 2")
		if !overtaken {
			t.Error("the audit has fetched no event")
		}
	})
}

func TestTheAuditDelaysNoEventOfAHundredTopics(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		distant := &slowStore{Store: r.p.Store(), process: r.p, latency: 5 * time.Millisecond}
		eng, err := r.p.Open(r.ctx, engine.Options{ConsumerGroup: "billing", Store: distant})
		r.must(err)
		var longest time.Duration
		handled := 0
		measure := func(_ context.Context, event engine.Event[time.Duration]) error {
			handled++
			if event.Data > 30*time.Second { // after the start
				longest = max(longest, r.p.World().Now()-event.Data)
			}
			return nil
		}
		topics := make([]engine.Topic[time.Duration], 100)
		for i := range topics {
			topics[i] = engine.NewTopic[time.Duration](fmt.Sprint("topic-", i))
			_, err := topics[i].Subscribe(r.ctx, eng, engine.SubscribeOptions{Unordered: true}, measure)
			r.must(err)
		}
		const events = 600
		for i := range events {
			_, err := topics[i%len(topics)].Publish(r.ctx, eng, r.p.World().Now())
			r.must(err)
			r.wait(500 * time.Millisecond)
		}
		t.Logf("the longest wait for a handler is %v", longest)
		if handled != events || longest > 200*time.Millisecond {
			t.Errorf("%d events were handled, and one waited %v", handled, longest)
		}
	})
}

func TestTheAuditSkipsTheEventsThatItCouldNotDeliver(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		options := engine.Options{HistoryRetention: time.Hour}
		r.must(r.join(options, engine.SubscribeOptions{}).Close(r.ctx))

		// A release without the audit has moved the cursor, and the deliveries have expired.
		_, err := orders.PublishAll(r.ctx, r.openPublisher(r.p.Store()), make([]engine.Message[int], 300))
		r.must(err)
		r.wait(time.Minute)
		r.set("subscriptions", bson.D{},
			bson.E{Key: "cursorSequence", Value: r.stampOfAge(0)}, bson.E{Key: "cursorSequenceEventId", Value: "last"})
		r.wait(2 * time.Hour)

		read := 0
		options.Store = replyHookStore{r.p.Store(), func(command store.Command, reply store.Reply) error {
			if command.Kind == store.Find && command.Collection == "orionjs.pulse.events" {
				read += len(reply.Documents)
			}
			return nil
		}}
		eng := r.join(options, engine.SubscribeOptions{})
		r.wait(5 * time.Minute)
		if read > 0 {
			t.Errorf("%d events were read", read)
		}
		r.missOne(eng)
		r.wait(restOfBound)
		r.expectOnce("billing 1", "billing 2")
	})
}
