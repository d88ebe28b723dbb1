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
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// keep fails the test if the run violates a property.
func keep(t *testing.T, j *journal.Journal) {
	t.Helper()
	for _, violation := range properties.Violations(j) {
		t.Error(violation)
	}
}

// stored is what the database holds in the end, by _id.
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

// torn makes a delivery of an event long past, and its attempt number 1, with the fields given.
func torn(name string, delivery, attempt bson.D) (bson.D, bson.D) {
	long := bson.NewDateTimeFromTime(time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC))
	d := append(bson.D{
		{Key: "_id", Value: "d-" + name}, {Key: "eventId", Value: name}, {Key: "consumerGroup", Value: "billing"},
		{Key: "topic", Value: orders.Name()}, {Key: "createdAt", Value: long}, {Key: "updatedAt", Value: long},
	}, delivery...)
	a := append(bson.D{
		{Key: "_id", Value: "a-" + name}, {Key: "deliveryId", Value: "d-" + name}, {Key: "eventId", Value: name},
		{Key: "consumerGroup", Value: "billing"}, {Key: "topic", Value: orders.Name()}, {Key: "attempt", Value: int32(1)},
		{Key: "status", Value: "pending"}, {Key: "createdAt", Value: long}, {Key: "nextAttemptAt", Value: long},
	}, attempt...)
	return d, a
}

func TestAttemptsUnderAFinishedDeliveryAreClosedAndNothingFollows(t *testing.T) {
	for _, unordered := range []bool{false, true} {
		t.Run(fmt.Sprintf("unordered=%v", unordered), func(t *testing.T) { closeLeftovers(t, engine.SubscribeOptions{Unordered: unordered}) })
	}
}

func closeLeftovers(t *testing.T, options engine.SubscribeOptions) {
	long := bson.NewDateTimeFromTime(time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC))
	recently := bson.NewDateTimeFromTime(time.Date(2025, 12, 31, 23, 0, 0, 0, time.UTC))
	ended := bson.D{{Key: "status", Value: "success"}, {Key: "endedAt", Value: recently}}
	pending := bson.D{{Key: "status", Value: "pending"}}
	locked := bson.D{{Key: "lockToken", Value: "of the dead"}, {Key: "startedAt", Value: long}, {Key: "lockedUntil", Value: long}}
	lost := faults.Fault{Kind: faults.LoseCall, Process: "process", Point: string(protocol.RetentionAttempts), Position: faults.Before, Occurrence: 1}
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
			{"open", pending, locked}, // makes the process look for expired leases
		} {
			d, a := torn(one.name, one.delivery, one.lock)
			if err := insert(ctx, p, "deliveries", d); err != nil {
				return err
			}
			if err := insert(ctx, p, "history", a); err != nil {
				return err
			}
			e := bson.D{{Key: "_id", Value: one.name}, {Key: "topic", Value: orders.Name()}, {Key: "data", Value: int32(1)}, {Key: "createdAt", Value: long}}
			if err := insert(ctx, p, "events", e); err != nil {
				return err
			}
		}
		_, err = orders.Publish(ctx, eng, 1) // makes the workers claim
		return err
	})
	j := w.Run()
	if told := len(timesOf(j, journal.ErrorReported)); told != 1 {
		t.Errorf("%d errors were reported; want the request that was lost", told)
	}
	for _, name := range []string{"queued", "locked"} {
		attempt := stored(w, "history", "a-"+name)
		failure, _ := document.Get(attempt, "error").(bson.D)
		switch code := document.Text(failure, "code"); code {
		case engine.CodeAlreadyTerminal, engine.CodeWorkerLost:
		default:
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

// TestALeftoverIsDatedAlthoughARequestIsLost has attempts whose delivery is gone: no look for
// deliveries without a date finds them.
func TestALeftoverIsDatedAlthoughARequestIsLost(t *testing.T) {
	long := bson.NewDateTimeFromTime(time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC))
	for name, lock := range map[string]bson.D{
		"queued": nil,
		"locked": {{Key: "lockToken", Value: "of the dead"}, {Key: "startedAt", Value: long}, {Key: "lockedUntil", Value: long}},
	} {
		t.Run(name, func(t *testing.T) {
			var lost []faults.Fault
			for occurrence := 1; occurrence <= 2; occurrence++ {
				lost = append(lost, faults.Fault{Kind: faults.LoseCall, Process: "process", Point: string(protocol.RetentionAttempts), Position: faults.Before, Occurrence: occurrence})
			}
			w, err := sim.New(sim.Config{Limit: 20 * time.Minute, Plan: faults.Plan{Faults: lost}})
			if err != nil {
				t.Fatal(err)
			}
			w.Add("process", func(ctx context.Context, p *sim.Process) error {
				_, err := consume(ctx, p, engine.SubscribeOptions{})
				if err != nil {
					return err
				}
				_, attempt := torn("gone", nil, lock)
				return insert(ctx, p, "history", attempt)
			})
			w.Run()
			attempt := stored(w, "history", "a-gone")
			if ended, dated := document.Get(attempt, "endedAt").(bson.DateTime); !dated || document.Get(attempt, "expiresAt") != ended+bson.DateTime((7*24*time.Hour).Milliseconds()) {
				t.Errorf("the attempt would stay for ever: %v", attempt)
			}
		})
	}
}

func TestATornHeadBehindALongBacklogIsRepairedSoon(t *testing.T) {
	w := scenarios.Workload{Replicas: 2, ReconcileBatch: 1, CloseAt: 3 * time.Minute, Topics: []scenarios.TopicLoad{{Events: 300, Do: scenarios.Work{Time: time.Second}}}}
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
	// The ordering lease of the dead worker has at most 30 s left, and the other process looks
	// every 3 s.
	if wait := events[died+next].Time - events[died].Time; wait > 37*time.Second {
		t.Errorf("the next handler started %v after the crash", wait)
	}
}

func TestALongUnorderedBacklogDoesNotHideATornDelivery(t *testing.T) {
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
	// 400 deliveries, 200 a pass, and a pass to begin with
	if wait := repaired - died; wait > 3*4*time.Second {
		t.Errorf("the torn delivery was finished %v after the crash", wait)
	}
}

// TestWhatAProcessCouldNotWriteIsRepairedSoon lets many events wait for their retry, and loses the
// request that makes the last one.
func TestWhatAProcessCouldNotWriteIsRepairedSoon(t *testing.T) {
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
	var made []time.Duration
	for _, e := range w.Run().Events {
		if e.Kind == journal.Issued && e.Data.(*journal.Command).Point == string(protocol.AttemptRetry) {
			made = append(made, e.Time)
		}
	}
	if len(made) != events+1 || made[events]-made[events-1] > 4*time.Second {
		t.Errorf("%d retries were made, the last at %v; want one again with the next poll", len(made), made[len(made)-1])
	}
}

func TestTheBacklogOfOneTopicDoesNotHideAnother(t *testing.T) {
	for busy, name := range []string{"subscribed first", "subscribed last"} {
		for _, batch := range []int{5, 100} {
			t.Run(fmt.Sprintf("%s, batches of %d", name, batch), func(t *testing.T) { hideBehind(t, busy, batch) })
		}
	}
}

// hideBehind lets one of two topics have 200 events, and the other ten.
func hideBehind(t *testing.T, busy, batch int) {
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
			_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest, Unordered: true}, func(context.Context, engine.Event[int]) error {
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

// TestALongBacklogHidesNoWork begins with attempts that wait for their retry, or are leased. Behind
// them is one that can be claimed, or whose lease ends after 20 s.
func TestALongBacklogHidesNoWork(t *testing.T) {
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
		name          string
		others, hides bson.D
		want          time.Duration // at the latest
	}{
		{"a worker that was lost", waits, leased(20 * time.Second), 24 * time.Second},
		{"an attempt that nobody has claimed", leased(time.Hour), nil, 0},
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
						attempt = c.hides
					}
					d, a := torn(name, bson.D{{Key: "status", Value: "pending"}}, nil)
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

func TestWhatIsUnsubscribedDuringItsClaimIsNotRun(t *testing.T) {
	claim := faults.Fault{
		Kind: faults.Stall, Process: "process", Point: string(protocol.AttemptClaim), Position: faults.Unanswered, Occurrence: 1, Span: 5 * time.Second,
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

func TestLatestBeginsAfterWhatIsThere(t *testing.T) {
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
	keep(t, w.Run())
	if fmt.Sprint(got) != "[2 3]" {
		t.Errorf("handled %v, want what was published after the subscription", got)
	}
}

// TestARoundOfRepairsEndsThoughNewEventsComeFaster tears an old delivery while there are always
// more new ones than a pass examines.
func TestARoundOfRepairsEndsThoughNewEventsComeFaster(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Workers: 50, ReconcileBatch: 2})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, func(ctx context.Context, _ engine.Event[int]) error { return sim.Sleep(ctx, time.Second) })
		}
		for n := 0; n < 30*50 && err == nil; n++ {
			if n == 15*50 {
				withoutAttempt, _ := torn("0-old", bson.D{{Key: "status", Value: "pending"}}, nil)
				err = insert(ctx, p, "deliveries", withoutAttempt)
			}
			if _, publishErr := orders.Publish(ctx, eng, n); publishErr != nil || err != nil {
				t.Fatal(publishErr, err)
			}
			err = p.Sleep(ctx, 20*time.Millisecond)
		}
		left, findErr := p.Store().Run(ctx, store.Command{
			Kind: store.Find, Collection: "orionjs.pulse.deliveries", Filter: bson.D{{Key: "_id", Value: "d-0-old"}, {Key: "status", Value: "pending"}},
		})
		if err = errors.Join(err, findErr); err != nil || len(left.Documents) > 0 {
			t.Errorf("after 15 s the delivery has not ended, %v", err)
		}
	})
}

// overtaken is a store under which another replica creates the first delivery in the same moment,
// and dies.
type overtaken struct {
	store.Store
	done *bool
}

func (s overtaken) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := s.Store.Run(ctx, c)
	if c.Point != protocol.DeliveryCreate || *s.done || err != nil {
		return reply, err
	}
	*s.done = true
	return store.Reply{Upserts: make([]any, len(c.Statements))}, &store.Error{Code: store.CodeDuplicateKey, Message: "it is there"}
}

func TestADeliveryThatAnotherReplicaHasJustCreatedIsNoError(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		overtook, handled, told := false, 0, []error{}
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: overtaken{p.Store(), &overtook}, OnError: func(err error) { told = append(told, err) },
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error { handled++; return nil })
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err = errors.Join(err, p.Sleep(ctx, 40*time.Second)); err != nil || !overtook || handled != 1 || len(told) > 0 {
			t.Errorf("overtaken: %v; %d handlers ran, %v; told %v", overtook, handled, err, told)
		}
	})
}

// TestAProcessLeavesAloneWhatItHasNotSubscribedTo has what crashes leave behind of another group,
// and of another topic. Others know what is to follow.
func TestAProcessLeavesAloneWhatItHasNotSubscribedTo(t *testing.T) {
	long := bson.NewDateTimeFromTime(time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC))
	pending, ended := bson.D{{Key: "status", Value: "pending"}}, bson.D{{Key: "status", Value: "success"}, {Key: "endedAt", Value: long}}
	locked := bson.D{{Key: "lockToken", Value: "of the dead"}, {Key: "startedAt", Value: long}, {Key: "lockedUntil", Value: long}}
	failed := bson.D{{Key: "status", Value: "error"}, {Key: "endedAt", Value: long}}
	for _, unordered := range []bool{false, true} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			var left [][2]bson.D // with their collections
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", HistoryRetention: time.Hour, OnError: func(err error) { t.Error(err) }})
			for n, state := range [][2]bson.D{
				{pending, locked}, {pending, nil}, {pending, failed}, {pending, ended}, {ended, ended}, {ended, nil}, {ended, locked},
			} {
				for _, whose := range [][2]string{{"shipping", orders.Name()}, {"billing", "other"}, {"billing", orders.Name()}} {
					d, a := torn(fmt.Sprint(n, whose), state[0], nil)
					a = append(slices.DeleteFunc(a, func(field bson.E) bool { return document.Has(state[1], field.Key) }), state[1]...)
					for _, one := range []bson.D{d, a} {
						one[slices.IndexFunc(one, func(f bson.E) bool { return f.Key == "consumerGroup" })].Value = whose[0]
						one[slices.IndexFunc(one, func(f bson.E) bool { return f.Key == "topic" })].Value = whose[1]
					}
					err = errors.Join(err, insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
					if whose != [2]string{"billing", orders.Name()} { // these make the process look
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

// TestLeftoversAreFoundAmongAttemptsThatWait has a handler that runs for long, and others that have
// to wait for it. A pass looks at one attempt. A worker claims the last leftover just before it is
// ended, and dies.
func TestLeftoversAreFoundAmongAttemptsThatWait(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 20 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	ends := 0
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		claim := func() {
			if ends++; ends != 2 {
				return
			}
			_, err := p.Store().Run(ctx, store.Command{
				Kind: store.Update, Collection: "orionjs.pulse.history", Filter: bson.D{{Key: "_id", Value: "z behind them"}},
				Update: bson.D{{Key: "$set", Value: bson.D{
					{Key: "lockToken", Value: "of a worker"}, {Key: "lockedUntil", Value: bson.NewDateTimeFromTime(w.ServerNow().Add(time.Minute))},
				}}},
			})
			if err != nil {
				t.Error(err)
			}
		}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 1, Store: interrupted{p.Store(), protocol.LeftoverEnd, claim}})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(ctx context.Context, _ engine.Event[int]) error { return sim.Sleep(ctx, time.Hour) })
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 3))
		}
		for _, id := range []string{"0 before them", "z behind them"} {
			_, a := torn(id, nil, nil)
			a[0].Value = id
			err = errors.Join(err, insert(ctx, p, "history", a))
		}
		return err
	})
	w.Run()
	want := map[string]string{"0 before them": engine.CodeDeliveryMissing, "z behind them": engine.CodeWorkerLost}
	for _, attempt := range w.Model().Documents(sim.Database, "orionjs.pulse.history") {
		failure, _ := document.Get(attempt, "error").(bson.D)
		if code := document.Text(failure, "code"); code != want[document.Text(attempt, "_id")] {
			t.Errorf("the attempt has the code %q: %v", code, attempt)
		}
	}
}

// TestADeliveryThatMustWaitForItsDateHidesNoOther has one whose event stands in the year 2100: no
// cursor passes that before. A pass looks at one delivery.
func TestADeliveryThatMustWaitForItsDateHidesNoOther(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		ended := bson.D{{Key: "status", Value: "success"}, {Key: "endedAt", Value: bson.NewDateTimeFromTime(p.World().ServerNow().Add(-time.Hour))}}
		far := bson.E{Key: "eventSequence", Value: bson.Timestamp{T: 4_102_444_800, I: 1}}
		waits, _ := torn("1", append(slices.Clip(ended), far), nil)
		other, _ := torn("2", ended, nil)
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 1})
		if err = errors.Join(err, insert(ctx, p, "deliveries", waits, other)); err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		if err = errors.Join(err, p.Sleep(ctx, 50*time.Second)); err != nil {
			t.Error(err)
		}
		for id, want := range map[string]bool{"d-1": false, "d-2": true} {
			if delivery := stored(p.World(), "deliveries", id); document.Has(delivery, "expiresAt") != want {
				t.Errorf("it has a date, want %v: %v", want, delivery)
			}
		}
	})
}

func TestWhoWasLostFirstIsFoundFirst(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		for _, day := range []int{3, 1, 2} {
			at := bson.NewDateTimeFromTime(time.Date(2025, 12, day, 0, 0, 0, 0, time.UTC))
			d, a := torn(fmt.Sprint(day), bson.D{{Key: "status", Value: "pending"}}, bson.D{{Key: "lockToken", Value: "of the dead"}, {Key: "startedAt", Value: at}, {Key: "lockedUntil", Value: at}})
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

// TestWhatTheLostHaveEndedIsDatedSoon has deliveries that ended long ago. Their events are gone, so
// that no look for events leads the cursor past them.
func TestWhatTheLostHaveEndedIsDatedSoon(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		long := time.Date(2025, 12, 1, 0, 0, 0, 0, time.UTC)
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled})
		for i, special := range []bson.D{nil, {{Key: "eventLegacy", Value: true}}, {{Key: "eventRestamped", Value: bson.Timestamp{T: uint32(long.Unix()) + 60}}}} {
			delivery, _ := torn(fmt.Sprint(i), append(bson.D{
				{Key: "status", Value: "success"}, {Key: "endedAt", Value: bson.NewDateTimeFromTime(long)},
				{Key: "eventCreatedAt", Value: bson.NewDateTimeFromTime(long)}, {Key: "eventSequence", Value: bson.Timestamp{T: uint32(long.Unix())}},
			}, special...), nil)
			err = errors.Join(err, insert(ctx, p, "deliveries", delivery))
		}
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle)
		}
		if err = errors.Join(err, p.Sleep(ctx, 10*time.Second)); err != nil {
			t.Error(err)
		}
		for _, delivery := range p.World().Model().Documents(sim.Database, "orionjs.pulse.deliveries") {
			if !document.Has(delivery, "expiresAt") {
				t.Errorf("after 10 s there is no date in %v", delivery)
			}
		}
	})
}

// TestEachPassGoesOnWhereTheLastStopped lets 20 deliveries wait for their retry, and counts how
// often each pass reads two of them.
func TestEachPassGoesOnWhereTheLastStopped(t *testing.T) {
	// The first begins before anything is published. Then 8 batches are the most, and 2 are left;
	// an empty one ends the round.
	wantReads(t, faults.Plan{}, []int{1, 8, 3, 8, 3}, 0)
	lost := faults.Fault{Kind: faults.LoseCall, Process: "process", Point: string(protocol.ReconcileScan), Position: faults.Before, Occurrence: 4}
	wantReads(t, faults.Plan{Faults: []faults.Fault{lost}}, []int{1, 3, 8, 1, 8}, 1)
}

func wantReads(t *testing.T, plan faults.Plan, want []int, errorsTold int) {
	t.Helper()
	w, err := sim.New(sim.Config{Limit: 12 * time.Second, Plan: plan})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", ReconcileBatch: 2})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, OffsetReset: engine.Earliest, RetryDelay: time.Hour},
				func(context.Context, engine.Event[int]) error { return errors.New("not yet") })
		}
		if err == nil {
			_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 20))
		}
		return err
	})
	var reads []int // of each pass
	last, told := time.Duration(-1), 0
	for _, e := range w.Run().Events {
		if e.Kind == journal.ErrorReported {
			told++
		}
		if e.Kind != journal.Issued || e.Data.(*journal.Command).Point != string(protocol.ReconcileScan) {
			continue
		}
		if e.Time != last {
			reads, last = append(reads, 0), e.Time
		}
		reads[len(reads)-1]++
	}
	if !slices.Equal(reads, want) || told != errorsTold {
		t.Errorf("the passes read %d times, want %d; %d errors were told, want %d", reads, want, told, errorsTold)
	}
}

// TestWhatDiedTogetherDoesNotComeBackTogether has events whose workers were lost at the same
// moment: one of them may kill its process, and would take the others with it until they fail.
func TestWhatDiedTogetherDoesNotComeBackTogether(t *testing.T) {
	ended := bson.NewDateTimeFromTime(time.Date(2025, 12, 31, 23, 59, 59, 0, time.UTC))
	for attempt, want := range map[int32]int{1: 1, 2: 3} { // different dates of three events
		due := map[any]bool{}
		inside(t, func(ctx context.Context, p *sim.Process) {
			_, err := consume(ctx, p, engine.SubscribeOptions{Unordered: true, MaxRetries: 5})
			for n := range 3 {
				d, a := torn(fmt.Sprint("e", n), bson.D{{Key: "status", Value: "pending"}}, nil)
				for i := range a {
					switch a[i].Key {
					case "attempt":
						a[i].Value = attempt
					case "status":
						a[i].Value = "error"
					}
				}
				a = append(a, bson.E{Key: "endedAt", Value: ended}, bson.E{Key: "error", Value: bson.D{{Key: "code", Value: engine.CodeWorkerLost}}})
				err = errors.Join(err, insert(ctx, p, "deliveries", d), insert(ctx, p, "history", a))
			}
			if err = errors.Join(err, p.Sleep(ctx, 10*time.Second)); err != nil {
				t.Error(err)
			}
			for _, a := range p.World().Model().Documents(sim.Database, "orionjs.pulse.history") {
				if document.Integer(document.Get(a, "attempt")) != int64(attempt)+1 {
					continue
				}
				next := document.Get(a, "nextAttemptAt").(bson.DateTime)
				if wait := (next - ended) / 1000; wait < bson.DateTime(attempt) || wait > bson.DateTime(attempt)+30 {
					t.Errorf("the next attempt comes after %d s", wait)
				}
				due[next] = true
			}
		})
		if len(due) != want {
			t.Errorf("after attempt %d: %d different dates, want %d: %v", attempt, len(due), want, due)
		}
	}
}
