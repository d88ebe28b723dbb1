package engine_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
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

// auditRig is one process without change streams. Its steps end the test on an error.
type auditRig struct {
	t       *testing.T
	ctx     context.Context
	p       *sim.Process
	handled map[string]int // by group and number, as "billing 7"
}

func withAuditRig(t *testing.T, plan faults.Plan, steps func(*auditRig)) {
	t.Helper()
	w, err := sim.New(sim.Config{Limit: 4 * time.Hour, Plan: plan})
	if err != nil {
		t.Fatal(err)
	}
	finished := false
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		steps(&auditRig{t, ctx, p, map[string]int{}})
		finished = true
		w.End("done")
		return nil
	})
	w.Run()
	if !finished {
		t.Error("the steps have not finished")
	}
}

func (r *auditRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Error(err)
	}
}

func (r *auditRig) wait(span time.Duration) { r.must(r.p.Sleep(r.ctx, span)) }

func (r *auditRig) join(options engine.Options, policy engine.SubscribeOptions) *engine.Engine {
	options.ConsumerGroup = cmp.Or(options.ConsumerGroup, "billing")
	options.ChangeStreams = engine.ChangeStreamsDisabled
	eng, err := r.p.Open(r.ctx, options)
	r.must(err)
	_, err = orders.Subscribe(r.ctx, eng, policy, func(_ context.Context, event engine.Event[int]) error {
		r.handled[fmt.Sprint(options.ConsumerGroup, " ", event.Data)]++
		return nil
	})
	r.must(err)
	return eng
}

func (r *auditRig) publish(eng *engine.Engine, number int) {
	_, err := orders.Publish(r.ctx, eng, number)
	r.must(err)
}

// storeLate stores an event whose stamp is that old, as a publisher that has died leaves it.
func (r *auditRig) storeLate(number int, age time.Duration) {
	at := r.p.World().ServerNow().Add(-age)
	r.must(insert(r.ctx, r.p, "events", bson.D{
		{Key: "_id", Value: fmt.Sprint("late-", number)}, {Key: "topic", Value: orders.Name()},
		{Key: "data", Value: number}, {Key: "createdAt", Value: bson.NewDateTimeFromTime(at)},
		{Key: "sequence", Value: bson.Timestamp{T: uint32(at.Unix()), I: uint32(number)}},
	}))
}

// missOne lets the cursor pass event 1, and then stores event 2 behind it, 110 s after its stamp.
func (r *auditRig) missOne(eng *engine.Engine) {
	r.wait(20 * time.Second)
	r.publish(eng, 1)
	r.wait(100 * time.Second)
	r.storeLate(2, 110*time.Second)
}

// expectOnce requires one call of a handler for each of these, and none for any other event.
func (r *auditRig) expectOnce(events ...string) {
	r.t.Helper()
	want := map[string]int{}
	for _, event := range events {
		want[event] = 1
	}
	if !maps.Equal(r.handled, want) {
		r.t.Errorf("at %v: handled %v, want %v", r.p.World().Now(), r.handled, want)
	}
}

// restOfBound is what is left of three minutes and a few polls after missOne.
const restOfBound = 85 * time.Second

func TestAReplicaThatOutlivesItsRemovedGroupRepeatsNoEvent(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		eng := r.join(engine.Options{OnError: func(error) {}}, engine.SubscribeOptions{})
		r.wait(20 * time.Second)
		r.publish(eng, 1)
		r.wait(time.Minute)
		for _, collection := range []string{"history", "deliveries", "subscriptions"} {
			_, err := r.p.Store().Run(r.ctx, store.Command{
				Kind: store.Delete, Collection: "orionjs.pulse." + collection, Filter: bson.D{}, Multi: true,
			})
			r.must(err)
		}
		r.publish(eng, 2)
		r.wait(10 * time.Minute)
		r.expectOnce("billing 1", "billing 2")
	})
}

func TestPollingFindsALateEventOfADeadPublisher(t *testing.T) {
	for name, policy := range map[string]engine.SubscribeOptions{
		"ordered":      {},
		"unordered":    {Unordered: true, OffsetReset: engine.Earliest},
		"at most once": {Delivery: engine.AtMostOnce},
	} {
		t.Run(name, func(t *testing.T) {
			withAuditRig(t, faults.Plan{}, func(r *auditRig) {
				r.missOne(r.join(engine.Options{}, policy))
				r.wait(5 * time.Second)
				r.expectOnce("billing 1")
				r.wait(restOfBound - 5*time.Second)
				r.expectOnce("billing 1", "billing 2")
				r.wait(10 * time.Minute)
				r.expectOnce("billing 1", "billing 2")
			})
		})
	}
}

func TestTheAuditOutlastsAnOutageOfTheWholeGroup(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		eng := r.join(engine.Options{}, engine.SubscribeOptions{})
		r.missOne(eng)
		r.must(eng.Close(r.ctx))
		r.wait(3 * time.Hour)
		r.join(engine.Options{}, engine.SubscribeOptions{})
		r.wait(5 * time.Second)
		r.expectOnce("billing 1", "billing 2")
	})
}

func TestTheAuditReadsAllItsPagesWithoutWaitingForAPoll(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		r.missOne(r.join(engine.Options{DiscoveryBatch: 1, PollInterval: 10 * time.Second}, engine.SubscribeOptions{}))
		want := []string{"billing 1", "billing 2"}
		for number := 3; number < 100; number++ {
			r.storeLate(number, 110*time.Second)
			want = append(want, fmt.Sprint("billing ", number))
		}
		r.wait(restOfBound)
		r.expectOnce(want...)
	})
}

func TestTheAuditStartsInASubscriptionOfAnEarlierRelease(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		r.storeLate(9, 30*time.Second) // before the group's start
		r.must(r.join(engine.Options{}, engine.SubscribeOptions{OffsetReset: engine.Latest}).Close(r.ctx))
		fields := bson.D{{Key: "auditSequence", Value: 1}, {Key: "auditEventId", Value: 1}, {Key: "auditVersion", Value: 1}}
		_, err := r.p.Store().Run(r.ctx, store.Command{
			Kind: store.Update, Collection: "orionjs.pulse.subscriptions", Filter: bson.D{},
			Update: bson.D{{Key: "$unset", Value: fields}},
		})
		r.must(err)
		r.missOne(r.join(engine.Options{}, engine.SubscribeOptions{OffsetReset: engine.Latest}))
		r.wait(restOfBound)
		r.expectOnce("billing 1", "billing 2")
	})
}

func TestTheAuditStartsAtThePollAfterASubscriptionWasRestored(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		eng := r.join(engine.Options{OnError: func(error) {}}, engine.SubscribeOptions{})
		r.publish(eng, 8)
		r.wait(130 * time.Second) // the next audit is not due for most of a minute
		_, err := r.p.Store().Run(r.ctx, store.Command{
			Kind: store.Delete, Collection: "orionjs.pulse.subscriptions", Filter: bson.D{},
		})
		r.must(err)
		r.publish(eng, 9)
		r.missOne(eng)
		r.wait(restOfBound)
		r.expectOnce("billing 8", "billing 9", "billing 1", "billing 2")
	})
}

func TestTheAuditFindsAnEventWhoseSecondStampIsLateToo(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		eng := r.join(engine.Options{}, engine.SubscribeOptions{})
		r.wait(time.Minute)
		first := r.stampOfAge(10 * time.Second)
		r.publish(eng, 9)
		r.wait(4 * time.Minute) // the audit passes the first stamp
		r.missOne(eng)
		r.set("events", bson.D{{Key: "_id", Value: "late-2"}}, bson.E{Key: "firstSequence", Value: first})
		r.wait(restOfBound)
		r.expectOnce("billing 9", "billing 1", "billing 2")
	})
}

func TestTheAuditLeavesOutWhatANewGroupOmits(t *testing.T) {
	withAuditRig(t, faults.Plan{}, func(r *auditRig) {
		eng := r.join(engine.Options{}, engine.SubscribeOptions{})
		r.publish(eng, 1)
		r.wait(protocol.DeployWindow + 30*time.Second)
		r.publish(eng, 2) // still after the cursors of the new groups
		r.join(engine.Options{ConsumerGroup: "latest"}, engine.SubscribeOptions{})
		r.wait(time.Second)
		r.join(engine.Options{ConsumerGroup: "successor"}, engine.SubscribeOptions{Replaces: "billing"})
		r.publish(eng, 3)
		r.wait(10 * time.Minute)
		r.expectOnce("billing 1", "billing 2", "latest 3", "successor 3")
	})
}

func TestTheAuditRepeatsNoEventWhoseDeliveryHasExpired(t *testing.T) {
	short := engine.Options{HistoryRetention: time.Second}
	hour := engine.Options{HistoryRetention: time.Hour}
	expire := func(r *auditRig, after time.Duration) {
		r.wait(after)
		r.p.World().ExpireNow()
		if left := r.p.World().Documents("orionjs.pulse.deliveries"); len(left) > 0 {
			r.t.Errorf("%d deliveries have not expired", len(left))
		}
	}
	t.Run("in a group whose retention is short, when another finds it", func(t *testing.T) {
		withAuditRig(t, faults.Plan{}, func(r *auditRig) {
			r.missOne(r.join(engine.Options{}, engine.SubscribeOptions{}))
			brief := engine.Options{ConsumerGroup: "brief", HistoryRetention: time.Second}
			r.join(brief, engine.SubscribeOptions{OffsetReset: engine.Earliest})
			r.wait(10 * time.Minute)
			r.expectOnce("billing 1", "billing 2", "brief 1", "brief 2")
		})
	})
	t.Run("under an earlier policy", func(t *testing.T) {
		withAuditRig(t, faults.Plan{}, func(r *auditRig) {
			r.publish(r.join(short, engine.SubscribeOptions{}), 1)
			expire(r, 30*time.Second)
			r.join(engine.Options{}, engine.SubscribeOptions{Version: 1})
			r.wait(10 * time.Minute)
			r.expectOnce("billing 1")
		})
	})
	t.Run("by a TTL, in an outage", func(t *testing.T) {
		withAuditRig(t, faults.Plan{}, func(r *auditRig) {
			eng := r.join(hour, engine.SubscribeOptions{})
			r.publish(eng, 1)
			r.wait(30 * time.Second)
			r.must(eng.Close(r.ctx))
			r.set("deliveries", bson.D{}, bson.E{Key: "expiresAt", Value: bson.NewDateTimeFromTime(r.p.World().ServerNow().Add(time.Hour))})
			expire(r, 2*time.Hour)
			r.join(hour, engine.SubscribeOptions{})
			r.wait(10 * time.Minute)
			r.expectOnce("billing 1")
		})
	})
	t.Run("in an earlier release, while cluster time was ahead", func(t *testing.T) {
		jump := faults.Fault{
			Kind: faults.ClusterTimeJump, Process: "process", Point: string(protocol.Publish),
			Position: faults.Before, Occurrence: 1, Span: 2 * time.Hour,
		}
		withAuditRig(t, faults.Plan{Faults: []faults.Fault{jump}}, func(r *auditRig) {
			r.publish(r.join(hour, engine.SubscribeOptions{}), 1)
			r.wait(10 * time.Minute)
			afterWindow := r.p.World().ServerNow().Add(110*time.Minute + protocol.VisibilitySeconds*time.Second)
			r.set("deliveries", bson.D{}, bson.E{Key: "expiresAt", Value: bson.NewDateTimeFromTime(afterWindow)})
			expire(r, 111*time.Minute)
			r.wait(10 * time.Minute)
			r.expectOnce("billing 1")
		})
	})
}

// auditCosts counts the commands of a fleet that handles a steady load, and the documents and index
// keys that those of its audits return or match.
func auditCosts(t *testing.T, replicas, events int, retention time.Duration) (sum totals) {
	w, err := sim.New(sim.Config{Limit: 9 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	const perSecond = 10
	for i := range replicas {
		w.Add(fmt.Sprint("worker-", i), func(ctx context.Context, p *sim.Process) error {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", HistoryRetention: retention})
			if err = errors.Join(err, p.Sleep(ctx, time.Duration(i)*700*time.Millisecond)); err != nil {
				return err
			}
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
			for n := 0; i == 0 && err == nil && n < events; n += perSecond {
				_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], perSecond))
				err = errors.Join(err, p.Sleep(ctx, time.Second))
			}
			return err
		})
	}
	isAudit := map[int]bool{}
	for _, event := range w.Run().Events {
		if event.Kind == journal.TaskStarted {
			isAudit[event.Task] = strings.HasSuffix(event.Data.(*journal.Task).Name, "audit")
		}
		if event.Kind == journal.Applied {
			sum.commands++
			if isAudit[event.Task] {
				sum.documents += event.Data.(*journal.Reply).Documents
			}
		}
	}
	return sum
}

func TestTheAuditReadsTwoKeysForEachEventInAFleetOfAnySize(t *testing.T) {
	const events = 2000
	for _, replicas := range []int{1, 4} {
		with := auditCosts(t, replicas, events, protocol.MinAuditedRetention)
		without := auditCosts(t, replicas, events, protocol.MinAuditedRetention-time.Second)
		t.Logf("%d replicas: %+v with the audit, %+v without", replicas, with, without)
		if keys := with.documents; without.documents > 0 || keys < 2*events || keys > 2*events+events/10 {
			t.Errorf("%d replicas: the audit of %d events read %d keys", replicas, events, keys)
		}
		if with.commands > without.commands+without.commands/100 {
			t.Errorf("%d replicas: %d commands with the audit, %d without", replicas, with.commands, without.commands)
		}
	}
}
