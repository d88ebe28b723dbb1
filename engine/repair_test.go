package engine_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// wantNoViolations fails the test if the run violates an invariant.
func wantNoViolations(t *testing.T, j *journal.Journal) {
	t.Helper()
	for _, violation := range properties.Violations(j) {
		t.Error(violation)
	}
}

// stored returns the document with the given _id, or nil.
func stored(w *sim.World, collection, id string) bson.D {
	for _, d := range w.Model().Documents(sim.Database, "orionjs.pulse."+collection) {
		if document.Get(d, "_id") == id {
			return d
		}
	}
	return nil
}

func insert(ctx context.Context, p *sim.Process, collection string, documents ...bson.D) error {
	_, err := p.Store().Run(ctx, store.Command{
		Kind: store.Insert, Collection: "orionjs.pulse." + collection, Documents: documents,
	})
	return err
}

// oldDelivery returns the delivery of an old event and its first attempt, with extra fields.
func oldDelivery(name string, delivery, attempt bson.D) (bson.D, bson.D) {
	past := bson.NewDateTimeFromTime(time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC))
	d := append(bson.D{
		{Key: "_id", Value: "d-" + name}, {Key: "eventId", Value: name}, {Key: "consumerGroup", Value: "billing"},
		{Key: "topic", Value: orders.Name()}, {Key: "createdAt", Value: past}, {Key: "updatedAt", Value: past},
	}, delivery...)
	a := append(bson.D{
		{Key: "_id", Value: "a-" + name}, {Key: "deliveryId", Value: "d-" + name}, {Key: "eventId", Value: name},
		{Key: "consumerGroup", Value: "billing"}, {Key: "topic", Value: orders.Name()}, {Key: "attempt", Value: int32(1)},
		{Key: "status", Value: "pending"}, {Key: "createdAt", Value: past}, {Key: "nextAttemptAt", Value: past},
	}, attempt...)
	return d, a
}

func TestAttemptsOfAFinishedDeliveryAreClosedWithoutRetry(t *testing.T) {
	for _, unordered := range []bool{false, true} {
		t.Run(fmt.Sprintf("unordered=%v", unordered), func(t *testing.T) {
			closeLeftovers(t, engine.SubscribeOptions{Unordered: unordered})
		})
	}
}

func closeLeftovers(t *testing.T, options engine.SubscribeOptions) {
	past := bson.NewDateTimeFromTime(time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC))
	recently := bson.NewDateTimeFromTime(time.Date(2025, 12, 31, 23, 0, 0, 0, time.UTC))
	ended := bson.D{{Key: "status", Value: "success"}, {Key: "endedAt", Value: recently}}
	pending := bson.D{{Key: "status", Value: "pending"}}
	locked := bson.D{{Key: "lockToken", Value: "dead worker"}, {Key: "startedAt", Value: past}, {Key: "lockedUntil", Value: past}}
	lost := faults.Fault{
		Kind: faults.LoseCall, Process: "process", Point: string(protocol.LeftoverEnd), Position: faults.Before,
		Occurrence: 1,
	}
	w, err := sim.New(sim.Config{Limit: 20 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{lost}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := consume(ctx, p, options)
		if err != nil {
			return err
		}
		if err := p.Sleep(ctx, 5*time.Second); err != nil { // when the first sweep is over
			return err
		}
		for _, one := range []struct {
			name           string
			delivery, lock bson.D
		}{
			{"queued", ended, nil},
			{"locked", ended, locked},
			{"open", pending, locked}, // makes the process scan for expired leases
		} {
			d, a := oldDelivery(one.name, one.delivery, one.lock)
			d[5].Value = recently // updatedAt, from which the retention counts
			if err := insert(ctx, p, "deliveries", d); err != nil {
				return err
			}
			if err := insert(ctx, p, "history", a); err != nil {
				return err
			}
			e := bson.D{
				{Key: "_id", Value: one.name}, {Key: "topic", Value: orders.Name()}, {Key: "data", Value: int32(1)},
				{Key: "createdAt", Value: past},
			}
			if err := insert(ctx, p, "events", e); err != nil {
				return err
			}
		}
		_, err = orders.Publish(ctx, eng, 1) // makes the workers claim
		return err
	})
	j := w.Run()
	if reported := len(timesOf(j, journal.ErrorReported)); reported != 1 {
		t.Errorf("%d errors were reported; want the request that was lost", reported)
	}
	for _, name := range []string{"queued", "locked"} {
		attempt := stored(w, "history", "a-"+name)
		failure, _ := document.Get(attempt, "error").(bson.D)
		if code := document.Text(failure, "code"); code != engine.CodeAlreadyTerminal {
			t.Errorf("the attempt of %s has code %q: %v", name, code, attempt)
		}
		if status := document.Text(attempt, "status"); status != "error" {
			t.Errorf("the attempt of %s is %s", name, status)
		}
	}
	for _, attempt := range w.Model().Documents(sim.Database, "orionjs.pulse.history") {
		if id := document.Text(attempt, "deliveryId"); id != "d-open" && document.Get(attempt, "attempt") == int64(2) {
			t.Errorf("delivery %s has ended, and an attempt follows: %v", id, attempt)
		}
	}
	for _, event := range j.Events {
		switch data := event.Data.(type) {
		case *journal.Write:
			if document.Text(data.Document, "status") == "pending" && document.Has(data.Document, "expiresAt") {
				t.Errorf("it is pending and carries an expiry date: %v", data.Document)
			}
		case *journal.Attempt:
			if data.Event == "queued" || data.Event == "locked" {
				t.Errorf("a handler ran for %s, whose delivery had ended", data.Event)
			}
		}
	}
}

// The attempts have no delivery, so the collector cannot find them.
func TestLeftoverGetsAnExpiryDespiteACrashAfterItsEnd(t *testing.T) {
	past := bson.NewDateTimeFromTime(time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC))
	for name, lock := range map[string]bson.D{
		"queued": nil,
		"locked": {{Key: "lockToken", Value: "dead worker"}, {Key: "startedAt", Value: past}, {Key: "lockedUntil", Value: past}},
	} {
		t.Run(name, func(t *testing.T) {
			crash := faults.Fault{
				Kind: faults.Crash, Process: "process", Point: string(protocol.LeftoverEnd),
				Position: faults.After, Occurrence: 1, Span: time.Second,
			}
			w, err := sim.New(sim.Config{Limit: 20 * time.Minute, Plan: faults.Plan{Faults: []faults.Fault{crash}}})
			if err != nil {
				t.Fatal(err)
			}
			w.Add("process", func(ctx context.Context, p *sim.Process) error {
				_, err := consume(ctx, p, engine.SubscribeOptions{})
				if err != nil || p.Incarnation() > 1 {
					return err
				}
				_, attempt := oldDelivery("gone", nil, lock)
				return insert(ctx, p, "history", attempt)
			})
			w.Run()
			if len(w.Unstruck()) > 0 {
				t.Error("the process has not crashed")
			}
			attempt := stored(w, "history", "a-gone")
			if ended, dated := document.Get(attempt, "endedAt").(bson.DateTime); !dated ||
				document.Get(attempt, "expiresAt") != ended+bson.DateTime((7*24*time.Hour).Milliseconds()) {
				t.Errorf("the attempt would stay for ever: %v", attempt)
			}
		})
	}
}

func TestIncompleteHeadIsRepairedSoonInALongBacklog(t *testing.T) {
	w := scenarios.Workload{
		Replicas: 2, ReconcileBatch: 1, CloseAt: 3 * time.Minute,
		Topics: []scenarios.TopicLoad{{Events: 300, Do: scenarios.Work{Time: time.Second}}},
	}
	plan := faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.AttemptSucceed), Position: faults.After, Occurrence: 20,
	}}}
	run, err := w.Run(plan, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	events := run.Journal.Events
	died := slices.IndexFunc(events, func(e journal.Event) bool { return e.Kind == journal.ProcessDied })
	next := slices.IndexFunc(events[died:], func(e journal.Event) bool { return e.Kind == journal.HandlerStarted })
	// The dead worker's ordering lease has at most 30 s left, and the other process polls
	// every 3 s.
	if wait := events[died+next].Time - events[died].Time; wait > 37*time.Second {
		t.Errorf("the next handler started %v after the crash", wait)
	}
}

func TestIncompleteDeliveryIsRepairedSoonInAnUnorderedBacklog(t *testing.T) {
	w := scenarios.Workload{Replicas: 2, CloseAt: 10 * time.Minute, Topics: []scenarios.TopicLoad{{
		Events: 400, Options: engine.SubscribeOptions{Unordered: true}, Do: scenarios.Work{Time: 100 * time.Second},
	}}}
	plan := faults.Plan{Faults: []faults.Fault{{
		Kind: faults.Crash, Process: faults.AnyProcess, Point: string(protocol.AttemptSucceed), Position: faults.After, Occurrence: 3,
	}}}
	run, err := w.Run(plan, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	var died, repaired time.Duration
	for _, e := range run.Journal.Events {
		switch {
		case e.Kind == journal.ProcessDied:
			died = e.Time
		case died > 0 && repaired == 0 && e.Kind == journal.Issued && e.Data.(*journal.Command).Point == string(protocol.DeliverySucceed):
			repaired = e.Time
		}
	}
	// 400 deliveries at 200 a pass, plus one pass in progress.
	if wait := repaired - died; wait > 3*4*time.Second {
		t.Errorf("the incomplete delivery was finished %v after the crash", wait)
	}
}

// Many events wait for their retry. The request that creates the last retry is lost.
func TestFailedRetryWriteIsRepairedSoon(t *testing.T) {
	const events = 200
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{{
		Kind: faults.LoseCall, Process: "process", Point: string(protocol.AttemptRetry), Position: faults.Before, Occurrence: events,
	}}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 1})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, RetryDelay: time.Hour},
				func(context.Context, engine.Event[int]) error { return errors.New("not yet") })
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], events))
		}
		return err
	})
	var created []time.Duration
	for _, e := range w.Run().Events {
		if e.Kind == journal.Issued && e.Data.(*journal.Command).Point == string(protocol.AttemptRetry) {
			created = append(created, e.Time)
		}
	}
	if len(created) != events+1 || created[events]-created[events-1] > 9*time.Second {
		t.Errorf("%d retries were made, the last at %v; want one again within three polls", len(created), created[len(created)-1])
	}
}

func TestBusyTopicDoesNotDelayAnother(t *testing.T) {
	for busy, name := range []string{"subscribed first", "subscribed last"} {
		for _, batch := range []int{5, 100} {
			t.Run(fmt.Sprintf("%s, batches of %d", name, batch), func(t *testing.T) { wantFairTopics(t, busy, batch) })
		}
	}
}

// wantFairTopics publishes 200 events to one topic and ten to another.
func wantFairTopics(t *testing.T, busy, batch int) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	handled, before := 0, -1
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", DiscoveryBatch: batch, Workers: 1})
		topics := []engine.Topic[int]{engine.NewTopic[int]("one"), engine.NewTopic[int]("two")}
		if err == nil {
			_, err = topics[busy].PublishAll(ctx, eng, make([]engine.Message[int], 200))
		}
		if err == nil {
			_, err = topics[1-busy].PublishAll(ctx, eng, make([]engine.Message[int], 10))
		}
		for i, topic := range topics {
			if err != nil {
				break
			}
			_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest, Unordered: true},
				func(context.Context, engine.Event[int]) error {
					if handled++; i != busy {
						before = handled
					}
					return nil
				})
		}
		return err
	})
	if w.Run(); before < 0 || before > 50 || handled != 210 {
		t.Errorf("%d events were handled, the last of the other topic as number %d", handled, before)
	}
}

// The backlog's attempts wait for their retry, or are leased. Behind them is one that can be
// claimed, or whose lease expires after 20 s.
func TestWaitingAttemptsDoNotDelayReadyWork(t *testing.T) {
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	leased := func(until time.Duration) bson.D {
		at := bson.NewDateTimeFromTime(start)
		return bson.D{
			{Key: "startedAt", Value: at}, {Key: "lockedAt", Value: at}, {Key: "heartbeatAt", Value: at},
			{Key: "lockToken", Value: "of another"}, {Key: "lockedUntil", Value: bson.NewDateTimeFromTime(start.Add(until))},
		}
	}
	waits := bson.D{{Key: "nextAttemptAt", Value: bson.NewDateTimeFromTime(start.Add(24 * time.Hour))}}
	for _, c := range []struct {
		name           string
		others, target bson.D
		want           time.Duration // at the latest
	}{
		{"a worker that was lost", waits, leased(20 * time.Second), 24 * time.Second},
		{"an unclaimed attempt", leased(time.Hour), nil, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, err := sim.New(sim.Config{Limit: 10 * time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			w.Add("process", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 1})
				for n := 0; n < 100 && err == nil; n++ {
					name, attempt := fmt.Sprintf("%03d", n), c.others
					if n == 99 {
						attempt = c.target
					}
					d, a := oldDelivery(name, bson.D{{Key: "status", Value: "pending"}}, nil)
					a = append(slices.DeleteFunc(a, func(e bson.E) bool { return document.Has(attempt, e.Key) }), attempt...)
					err = errors.Join(insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a), insert(ctx, p, "events", bson.D{
						{Key: "_id", Value: name}, {Key: "topic", Value: orders.Name()}, {Key: "data", Value: n},
						{Key: "sequence", Value: bson.Timestamp{T: uint32(start.Unix()) - 100, I: uint32(n) + 1}},
					}))
				}
				if err == nil {
					_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, RetryDelay: engine.NoDelay}, handle)
				}
				return err
			})
			for _, event := range w.Run().Events {
				if event.Kind == journal.HandlerStarted {
					if event.Time > c.want {
						t.Errorf("it is handled at %v, want %v at the latest", event.Time, c.want)
					}
					return
				}
			}
			t.Error("it is not handled")
		})
	}
}

func TestUnsubscribeDuringAClaimReleasesIt(t *testing.T) {
	claim := faults.Fault{
		Kind: faults.Stall, Process: "process", Point: string(protocol.AttemptClaim), Position: faults.Unanswered,
		Occurrence: 1, Span: 5 * time.Second,
	}
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{claim}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			return err
		}
		subscription, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err == nil {
			err = p.Sleep(ctx, 2*time.Second)
			subscription.Unsubscribe()
		}
		return err
	})
	j := w.Run()
	for _, event := range j.Events {
		if event.Kind == journal.HandlerStarted {
			t.Errorf("the handler starts at %v", event.Time)
		}
	}
	attempts := w.Model().Documents(sim.Database, "orionjs.pulse.history")
	if len(attempts) != 1 {
		t.Fatalf("attempts: %v; want one", attempts)
	}
	var fields []string
	for _, field := range attempts[0] {
		fields = append(fields, field.Key)
	}
	slices.Sort(fields)
	untouched := []string{"_id", "attempt", "consumerGroup", "createdAt", "deliveryId", "eventId", "nextAttemptAt", "status", "topic"}
	if document.Get(attempts[0], "status") != "pending" || !slices.Equal(fields, untouched) {
		t.Errorf("the attempt is %v; want one that waits for another worker, as if nobody had claimed it", attempts[0])
	}
}

func TestLatestSkipsExistingEvents(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	var got []int
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		for n := range 4 {
			if n == 2 && err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Latest},
					func(_ context.Context, event engine.Event[int]) error {
						got = append(got, event.Data)
						return nil
					})
			}
			if err == nil {
				_, err = orders.Publish(ctx, eng, n)
			}
		}
		return err
	})
	wantNoViolations(t, w.Run())
	if fmt.Sprint(got) != "[2 3]" {
		t.Errorf("handled %v, want what was published after the subscription", got)
	}
}

// An old delivery loses its attempt while new deliveries arrive faster than a pass examines them.
func TestRepairRoundEndsUnderConstantLoad(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Workers: 50, ReconcileBatch: 2})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true},
				func(ctx context.Context, _ engine.Event[int]) error {
					return sim.Sleep(ctx, time.Second)
				})
		}
		for n := 0; n < 30*50 && err == nil; n++ {
			if n == 15*50 {
				withoutAttempt, _ := oldDelivery("0-old", bson.D{{Key: "status", Value: "pending"}}, nil)
				err = insert(ctx, p, "deliveries", withoutAttempt)
			}
			if _, publishErr := orders.Publish(ctx, eng, n); publishErr != nil || err != nil {
				t.Fatal(publishErr, err)
			}
			err = p.Sleep(ctx, 20*time.Millisecond)
		}
		left, findErr := p.Store().Run(ctx, store.Command{
			Kind: store.Find, Collection: "orionjs.pulse.deliveries",
			Filter: bson.D{{Key: "_id", Value: "d-0-old"}, {Key: "status", Value: "pending"}},
		})
		if err = errors.Join(err, findErr); err != nil || len(left.Documents) > 0 {
			t.Errorf("after 15 s the delivery has not ended, %v", err)
		}
	})
}

// createRaceStore acts as if another replica created the first delivery concurrently, and crashed.
type createRaceStore struct {
	store.Store
	done *bool
}

func (s createRaceStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := s.Store.Run(ctx, c)
	if c.Point != protocol.DeliveryCreate || *s.done || err != nil {
		return reply, err
	}
	*s.done = true
	return store.Reply{Upserts: make([]any, len(c.Statements))}, &store.Error{Code: store.CodeDuplicateKey, Message: "it is there"}
}

func TestADeliveryThatAnotherReplicaHasJustCreatedIsNoError(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		overtook, handled, reported := false, 0, []error{}
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: createRaceStore{p.Store(), &overtook},
			OnError: func(err error) { reported = append(reported, err) },
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error {
				handled++
				return nil
			})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err = errors.Join(err, p.Sleep(ctx, 40*time.Second)); err != nil || !overtook || handled != 1 || len(reported) > 0 {
			t.Errorf("overtaken: %v; %d handlers ran, %v; reported %v", overtook, handled, err, reported)
		}
	})
}

// Crashes left incomplete deliveries in another group and another topic. Only their subscribers
// know the policy needed to repair them.
func TestRepairIgnoresOtherGroupsAndTopics(t *testing.T) {
	past := bson.NewDateTimeFromTime(time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC))
	pending, ended := bson.D{{Key: "status", Value: "pending"}}, bson.D{{Key: "status", Value: "success"}, {Key: "endedAt", Value: past}}
	locked := bson.D{{Key: "lockToken", Value: "dead worker"}, {Key: "startedAt", Value: past}, {Key: "lockedUntil", Value: past}}
	failed := bson.D{{Key: "status", Value: "error"}, {Key: "endedAt", Value: past}}
	for _, unordered := range []bool{false, true} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			var left [][2]bson.D // deliveries with their attempts
			eng, err := p.Open(ctx, engine.Options{
				ConsumerGroup: "billing", HistoryRetention: time.Hour, OnError: func(err error) { t.Error(err) },
			})
			for n, state := range [][2]bson.D{
				{pending, locked}, {pending, nil}, {pending, failed}, {pending, ended}, {ended, ended}, {ended, nil}, {ended, locked},
			} {
				for _, owner := range [][2]string{{"shipping", orders.Name()}, {"billing", "other"}, {"billing", orders.Name()}} {
					d, a := oldDelivery(fmt.Sprint(n, owner), state[0], nil)
					a = append(slices.DeleteFunc(a, func(field bson.E) bool { return document.Has(state[1], field.Key) }), state[1]...)
					for _, one := range []bson.D{d, a} {
						one[slices.IndexFunc(one, func(f bson.E) bool { return f.Key == "consumerGroup" })].Value = owner[0]
						one[slices.IndexFunc(one, func(f bson.E) bool { return f.Key == "topic" })].Value = owner[1]
					}
					err = errors.Join(err, insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
					if owner != [2]string{"billing", orders.Name()} { // the subscribed ones trigger repairs
						left = append(left, [2]bson.D{d, a})
					}
				}
			}
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: unordered}, handle)
			}
			if err = errors.Join(err, p.Sleep(ctx, 50*time.Second)); err != nil {
				t.Fatal(err)
			}
			for _, pair := range left {
				for i, collection := range []string{"deliveries", "history"} {
					id, _ := document.Get(pair[i], "_id").(string)
					if now := stored(p.World(), collection, id); !reflect.DeepEqual(now, pair[i]) {
						t.Errorf("unordered %v: %v became %v", unordered, pair[i], now)
					}
				}
			}
		})
	}
}

// One handler runs for long, and other attempts wait for it. Each pass examines one attempt. A
// worker claims the last leftover just before it is ended, and crashes.
func TestLeftoversAreFoundAmongAttemptsThatWait(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 20 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	ends, leased := 0, bson.DateTime(0)
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		claim := func() {
			if ends++; ends != 2 {
				return
			}
			leased = bson.NewDateTimeFromTime(w.ServerNow().Add(time.Minute))
			_, err := p.Store().Run(ctx, store.Command{
				Kind: store.Update, Collection: "orionjs.pulse.history", Filter: bson.D{{Key: "_id", Value: "z behind them"}},
				Update: bson.D{{Key: "$set", Value: bson.D{
					{Key: "lockToken", Value: "of a worker"},
					{Key: "lockedUntil", Value: leased},
				}}},
			})
			if err != nil {
				t.Error(err)
			}
		}
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", ReconcileBatch: 1, Store: hookStore{p.Store(), protocol.LeftoverEnd, claim},
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error {
				return sim.Sleep(ctx, time.Hour)
			})
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 3))
		}
		for _, id := range []string{"0 before them", "z behind them"} {
			_, a := oldDelivery(id, nil, nil)
			a[0].Value = id
			err = errors.Join(err, insert(ctx, p, "history", a))
		}
		return err
	})
	w.Run()
	want := map[string]string{"0 before them": engine.CodeDeliveryMissing, "z behind them": engine.CodeDeliveryMissing}
	for _, attempt := range w.Model().Documents(sim.Database, "orionjs.pulse.history") {
		failure, _ := document.Get(attempt, "error").(bson.D)
		if code := document.Text(failure, "code"); code != want[document.Text(attempt, "_id")] {
			t.Errorf("the attempt has the code %q: %v", code, attempt)
		}
		if ended, _ := document.Get(attempt, "endedAt").(bson.DateTime); document.Text(attempt, "_id") == "z behind them" && (leased == 0 || ended < leased) {
			t.Errorf("the attempt has ended while a worker held it until %v: %v", leased.Time(), attempt)
		}
	}
}

// One delivery's event is stamped in 2100, so no cursor passes it and it stays.
func TestADeliveryThatMustStayDoesNotKeepOthers(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		ended := bson.D{
			{Key: "status", Value: "success"},
			{Key: "endedAt", Value: bson.NewDateTimeFromTime(p.World().ServerNow().AddDate(0, 0, -8))},
		}
		far := bson.E{Key: "eventSequence", Value: bson.Timestamp{T: 4_102_444_800, I: 1}}
		waits, _ := oldDelivery("1", append(slices.Clip(ended), far), nil)
		other, _ := oldDelivery("2", ended, nil)
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 1})
		if err = errors.Join(err, insert(ctx, p, "deliveries", waits, other)); err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		if err = errors.Join(err, p.Sleep(ctx, 50*time.Second)); err != nil {
			t.Error(err)
		}
		for id, want := range map[string]bool{"d-1": true, "d-2": false} {
			if delivery := stored(p.World(), "deliveries", id); (delivery != nil) != want {
				t.Errorf("want it to stay: %v; got %v", want, delivery)
			}
		}
	})
}

func TestOldestExpiredLeaseIsReapedFirst(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		for _, day := range []int{3, 1, 2} {
			at := bson.NewDateTimeFromTime(time.Date(2025, 12, day, 0, 0, 0, 0, time.UTC))
			d, a := oldDelivery(fmt.Sprint(day), bson.D{{Key: "status", Value: "pending"}}, bson.D{
				{Key: "lockToken", Value: "dead worker"}, {Key: "startedAt", Value: at},
				{Key: "lockedUntil", Value: at},
			})
			err = errors.Join(err, insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
		}
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, handle)
		}
		return err
	})
	var found []string
	for _, e := range w.Run().Events {
		if write, _ := e.Data.(*journal.Write); e.Kind == journal.Wrote && write.Point == string(protocol.Reap) {
			found = append(found, document.Text(write.Document, "_id"))
		}
	}
	if !slices.Equal(found, []string{"a-1", "a-2", "a-3"}) {
		t.Errorf("found in the order %q", found)
	}
}

// The deliveries finished long ago. Their events are gone, so no discovery scan moves the cursor
// past them.
func TestDeliveriesFinishedByDeadWorkersAreDeleted(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		past := time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC)
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled, HistoryRetention: time.Minute})
		for i, special := range []bson.D{
			nil, {{Key: "eventLegacy", Value: true}},
			{{Key: "eventRestamped", Value: bson.Timestamp{T: uint32(past.Unix()) + 60}}},
		} {
			delivery, _ := oldDelivery(fmt.Sprint(i), append(bson.D{
				{Key: "status", Value: "success"}, {Key: "endedAt", Value: bson.NewDateTimeFromTime(past)},
				{Key: "eventCreatedAt", Value: bson.NewDateTimeFromTime(past)},
				{Key: "eventSequence", Value: bson.Timestamp{T: uint32(past.Unix())}},
			}, special...), nil)
			err = errors.Join(err, insert(ctx, p, "deliveries", delivery))
		}
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
		}
		if err = errors.Join(err, p.Sleep(ctx, 25*time.Second)); err != nil {
			t.Error(err)
		}
		if left := p.World().Documents("orionjs.pulse.deliveries"); len(left) > 0 {
			t.Errorf("after 25 s these are left: %v", left)
		}
	})
}

// 20 deliveries wait for their retry. The test counts the batches of two that each pass reads.
func TestRepairPassResumesWhereTheLastStopped(t *testing.T) {
	// Each pass reads one page. The third also reads the deliveries that have changed, and polls
	// again since that page was full.
	wantReads(t, faults.Plan{}, []int{1, 1, 3, 1, 1}, 0)
	lost := faults.Fault{
		Kind: faults.LoseCall, Process: "process", Point: string(protocol.ReconcileScan), Position: faults.Before,
		Occurrence: 4,
	}
	wantReads(t, faults.Plan{Faults: []faults.Fault{lost}}, []int{1, 1, 2, 3, 1}, 1)
}

func wantReads(t *testing.T, plan faults.Plan, want []int, wantErrors int) {
	t.Helper()
	w, err := sim.New(sim.Config{Limit: 12 * time.Second, Plan: plan})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 2})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{
				Unordered: true, OffsetReset: engine.Earliest, RetryDelay: time.Hour,
			}, func(context.Context, engine.Event[int]) error { return errors.New("not yet") })
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 20))
		}
		return err
	})
	var reads []int // of each pass
	last, reported := time.Duration(-1), 0
	for _, e := range w.Run().Events {
		if e.Kind == journal.ErrorReported {
			reported++
		}
		if e.Kind != journal.Issued || e.Data.(*journal.Command).Point != string(protocol.ReconcileScan) {
			continue
		}
		if e.Time != last {
			reads, last = append(reads, 0), e.Time
		}
		reads[len(reads)-1]++
	}
	if !slices.Equal(reads, want) || reported != wantErrors {
		t.Errorf("the passes read %d times, want %d; %d errors were reported, want %d", reads, want, reported, wantErrors)
	}
}
