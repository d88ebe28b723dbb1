package engine_test

import (
	"context"
	"errors"
	"reflect"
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

func TestPublishRetriesAnUnknownOutcomeAndStoresOnce(t *testing.T) {
	t.Run("Publish", func(t *testing.T) {
		storeOnce(t, func(ctx context.Context, eng *engine.Engine) (string, error) { return orders.Publish(ctx, eng, 1) })
	})
	t.Run("PublishAll", func(t *testing.T) {
		storeOnce(t, func(ctx context.Context, eng *engine.Engine) (string, error) {
			ids, err := orders.PublishAll(ctx, eng, []engine.Message[int]{{Data: 1}})
			return strings.Join(ids, ""), err
		})
	})
}

func storeOnce(t *testing.T, publish func(ctx context.Context, eng *engine.Engine) (id string, err error)) {
	lost := func(kind faults.Kind, position faults.Position, occurrence int) faults.Fault {
		return faults.Fault{Kind: kind, Process: "process", Point: string(protocol.Publish), Position: position, Occurrence: occurrence}
	}
	request := func(n int) faults.Fault { return lost(faults.LoseCall, faults.Before, n) }
	reply := func(n int) faults.Fault { return lost(faults.LoseReply, faults.Unanswered, n) }
	verification := request(1)
	verification.Point = string(protocol.PublishVerify)
	for _, c := range []struct {
		name   string
		faults []faults.Fault
		fails  bool
		stored int
	}{
		{"the request is lost", []faults.Fault{request(1)}, false, 1},
		{"the reply is lost", []faults.Fault{reply(1)}, false, 1},
		{"two replies are lost", []faults.Fault{reply(1), reply(2)}, false, 1},
		{"three requests are lost", []faults.Fault{request(1), request(2), request(3)}, true, 0},
		{"three replies are lost", []faults.Fault{reply(1), reply(2), reply(3)}, true, 1},
		{"the majority check is lost", []faults.Fault{reply(1), verification}, true, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: c.faults}})
			if err != nil {
				t.Fatal(err)
			}
			w.Add("process", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
				if err != nil {
					return err
				}
				id, err := publish(ctx, eng)
				if c.fails != errors.Is(err, store.ErrUnknownOutcome) || (err == nil) != (id != "") {
					t.Errorf("got %q, %v", id, err)
				}
				return nil
			})
			written := 0 // a rewritten event would get another sequence
			for _, event := range w.Run().Events {
				if write, is := event.Data.(*journal.Write); is && event.Kind == journal.Wrote && write.Point == string(protocol.Publish) {
					written++
				}
			}
			if n := len(w.Model().Documents(sim.Database, "orionjs.pulse.events")); n != c.stored || written != c.stored {
				t.Errorf("%d events are stored, written %d times, want %d", n, written, c.stored)
			}
		})
	}
}

func TestPublishAllStoresOnceAndKeepsOrder(t *testing.T) {
	const events = 1500 // more than one command takes
	const late = "they become visible long after their stamp"
	lost := func(kind faults.Kind, position faults.Position, occurrence int) []faults.Fault {
		return []faults.Fault{{Kind: kind, Process: "process", Point: string(protocol.Publish), Position: position, Occurrence: occurrence}}
	}
	slow := []faults.Fault{{
		Kind: faults.VisibilityGap, Process: "process", Point: string(protocol.Publish), Position: faults.Before, Occurrence: 1,
		Span: 20 * time.Second,
	}}
	for name, faulty := range map[string][]faults.Fault{
		"nothing happens":   nil,
		"a reply is lost":   lost(faults.LoseReply, faults.Unanswered, 1),
		"a request is lost": lost(faults.LoseCall, faults.Before, 2),
		late:                slow,
	} {
		t.Run(name, func(t *testing.T) {
			w, err := sim.New(sim.Config{Limit: 10 * time.Minute, MaxSteps: 10_000_000, Plan: faults.Plan{Faults: faulty}})
			if err != nil {
				t.Fatal(err)
			}
			var handled []int
			var ids, seen []string
			w.Add("process", func(ctx context.Context, p *sim.Process) error {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
				if err != nil {
					return err
				}
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(_ context.Context, event engine.Event[int]) error {
					handled, seen = append(handled, event.Data), append(seen, event.ID)
					if event.Headers["number"] != strconv.Itoa(event.Data) {
						t.Errorf("event %d has the headers %v", event.Data, event.Headers)
					}
					return nil
				})
				if err != nil {
					return err
				}
				messages := make([]engine.Message[int], events)
				for i := range messages {
					messages[i] = engine.Message[int]{Data: i, Headers: map[string]string{"number": strconv.Itoa(i)}}
				}
				ids, err = orders.PublishAll(ctx, eng, messages)
				if err != nil {
					t.Error(err)
				}
				return nil
			})
			w.Run()
			if name == late { // the first may come last
				slices.Sort(handled)
				slices.Sort(ids)
				slices.Sort(seen)
			}
			if len(handled) != events || !slices.IsSorted(handled) {
				t.Errorf("%d of %d events were handled, in order: %v", len(handled), events, slices.IsSorted(handled))
			}
			if !slices.Equal(ids, seen) {
				t.Error("the IDs that were returned are not those of the events, in their order")
			}
			if n := len(w.Model().Documents(sim.Database, "orionjs.pulse.events")); n != events {
				t.Errorf("%d events are stored, want %d", n, events)
			}
		})
	}
}

// slowBatchStore takes longer than the visibility window for a batch, so the first half has stale
// stamps when the batch becomes visible. It refuses one step.
type slowBatchStore struct {
	store.Store
	process *sim.Process
	refuses store.Point
	stamped *int
}

func (s slowBatchStore) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	switch command.Point {
	case s.refuses:
		return store.Reply{}, &store.Error{Code: 13, Message: "not authorized"}
	case protocol.EventRestamp:
		*s.stamped += len(command.Statements)
	}
	reply, err := s.Store.Run(ctx, command)
	if err != nil || command.Point != protocol.Publish {
		return reply, err
	}
	for i, one := range command.Statements[:len(command.Statements)/2] {
		_, failure := s.Store.Run(ctx, store.Command{
			Kind: store.Update, Collection: command.Collection, Filter: bson.D{{Key: "_id", Value: document.Get(one.Filter, "_id")}},
			Update: bson.D{{Key: "$set", Value: bson.D{{Key: "sequence", Value: bson.Timestamp{T: reply.Time.T - 10, I: uint32(i) + 1}}}}},
		})
		err = errors.Join(err, failure)
	}
	return reply, errors.Join(err, s.process.Sleep(ctx, 10*time.Second))
}

// A publisher that cannot restamp must not report success: cursors may have passed the events.
func TestSlowBatchIsRestamped(t *testing.T) {
	for refuses, want := range map[store.Point]int{"": 5, protocol.PublishStamps: 0, protocol.EventRestamp: 0} {
		inside(t, func(ctx context.Context, p *sim.Process) {
			stamped := 0
			slow := slowBatchStore{p.Store(), p, refuses, &stamped}
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: readSpyStore{slow, wantNoData(t)}})
			if err != nil {
				t.Fatal(err)
			}
			now := uint32(p.World().ServerNow().Unix())
			before := bson.D{
				{Key: "_id", Value: "before"}, {Key: "topic", Value: orders.Name()},
				{Key: "sequence", Value: bson.Timestamp{T: now - 3600, I: 1}},
			}
			if err := insert(ctx, p, "events", before); err != nil {
				t.Error(err)
			}
			ids, err := orders.PublishAll(ctx, eng, make([]engine.Message[int], 10))
			if refused := refuses != ""; refused != (err != nil) || refused != (len(ids) == 0) || stamped != want {
				t.Errorf("without %q: %d events got new stamps, want %d; %d IDs were returned, %v", refuses, stamped, want, len(ids), err)
			}
			for _, event := range p.World().Model().Documents(sim.Database, "orionjs.pulse.events")[1:] {
				if stamp, _ := document.Get(event, "sequence").(bson.Timestamp); refuses == "" && stamp.T+5 < now {
					t.Errorf("an event is stamped %d s before it was published", now-stamp.T)
				}
			}
		})
	}
}

// hangingStore does not answer a publication for 30 s, or until its context ends.
type hangingStore struct {
	store.Store
	process *sim.Process
}

func (h hangingStore) Run(ctx context.Context, command store.Command) (store.Reply, error) {
	if command.Point != protocol.Publish {
		return h.Store.Run(ctx, command)
	}
	return store.Reply{}, errors.Join(store.ErrUnknownOutcome, h.process.Sleep(ctx, 30*time.Second))
}

func TestAPublisherWaitsNoLongerThanItsContext(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: hangingStore{p.Store(), p}})
		if err != nil {
			t.Error(err)
			return
		}
		cancelCtx, cancel := context.WithCancel(ctx)
		p.Go("impatient", func() {
			_ = p.Sleep(ctx, time.Second)
			cancel()
		})
		if _, err := orders.Publish(cancelCtx, eng, 1); !errors.Is(err, context.Canceled) || p.World().Now() != time.Second {
			t.Errorf("after %v: %v", p.World().Now(), err)
		}
	})
}

func TestPublishAllStoresNothingIfOneMessageIsInvalid(t *testing.T) {
	anything := engine.NewTopic[any]("anything")
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Error(err)
			return
		}
		ids, err := anything.PublishAll(ctx, eng, []engine.Message[any]{{Data: 1}, {Data: make(chan int)}})
		if err == nil || len(ids) != 0 || !strings.Contains(err.Error(), "message 2 of 2") {
			t.Errorf("%v, %v", ids, err)
		}
		if stored := p.World().Model().Documents(sim.Database, "orionjs.pulse.events"); len(stored) != 0 {
			t.Errorf("%d events are stored", len(stored))
		}
	})
}

func TestPublishAllReturnsOnlyStoredIDs(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{
		{
			Kind: faults.Refuse, Process: "process", Point: string(protocol.Publish), Position: faults.Before,
			Occurrence: 2, Span: 10 * time.Second,
		},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			return err
		}
		ids, err := orders.PublishAll(ctx, eng, make([]engine.Message[int], 1200))
		if err == nil || len(ids) != 1000 {
			t.Errorf("got %d IDs, %v", len(ids), err)
		}
		if ids, err := orders.PublishAll(ctx, eng, nil); err != nil || len(ids) != 0 {
			t.Errorf("got %v, %v for no messages", ids, err)
		}
		return nil
	})
	w.Run()
	if n := len(w.Model().Documents(sim.Database, "orionjs.pulse.events")); n != 1000 {
		t.Errorf("%d events are stored, want 1000", n)
	}
}

func TestNilDataArrivesAsNil(t *testing.T) {
	wantRoundTrip(t, engine.NewTopic[[]string]("slice"), nil)
	wantRoundTrip(t, engine.NewTopic[map[string]int]("map"), nil)
	wantRoundTrip(t, engine.NewTopic[*string]("pointer"), nil)
	wantRoundTrip(t, engine.NewTopic[any]("any"), nil)
}

func wantRoundTrip[T any](t *testing.T, topic engine.Topic[T], data T) {
	t.Helper()
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	var got []T
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err == nil {
			_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(_ context.Context, event engine.Event[T]) error {
				if got = append(got, event.Data); event.Headers != nil {
					t.Errorf("topic %s: there are headers: %v", topic.Name(), event.Headers)
				}
				return nil
			})
		}
		if err == nil {
			_, err = topic.Publish(ctx, eng, data)
		}
		if err != nil {
			t.Error(err)
		}
		return err
	})
	if w.Run(); len(got) != 1 || !reflect.DeepEqual(got[0], data) {
		t.Errorf("topic %s: got %#v, want %#v once", topic.Name(), got, data)
	}
}

func TestUndecodableEventFailsTheAttempt(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		handled := 0
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{MaxRetries: engine.NoRetries},
				func(context.Context, engine.Event[int]) error {
					handled++
					return nil
				})
		}
		if err == nil {
			_, err = engine.NewTopic[string](orders.Name()).Publish(ctx, eng, "seven")
		}
		if err = errors.Join(err, p.Sleep(ctx, 10*time.Second)); err != nil {
			t.Error(err)
		}
		page, err := eng.History(ctx, engine.HistoryQuery{})
		if err != nil || handled != 0 || len(page.Attempts) != 1 {
			t.Errorf("%d handled, %v, history %+v", handled, err, page)
			return
		}
		if failure := page.Attempts[0].Error; failure == nil || !strings.Contains(failure.Message, "does not fit int") {
			t.Errorf("the attempt failed with %+v", failure)
		}
	})
}

// The unique index is built while the engine runs.
func TestPublishFailsOnAForeignUniqueIndex(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err == nil {
			_, err = p.Store().Run(ctx, store.Command{Kind: store.CreateIndexes, Collection: "orionjs.pulse.events", Indexes: []store.Index{
				{Name: "stricter", Keys: keys("data"), Unique: true},
			}})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err != nil {
			t.Fatal(err)
		}
		if id, err := orders.Publish(ctx, eng, 1); !store.IsDuplicateKey(err) || id != "" {
			t.Errorf("Publish returns %q, %v", id, err)
		}
		ids, err := orders.PublishAll(ctx, eng, []engine.Message[int]{{Data: 2}, {Data: 1}})
		if !store.IsDuplicateKey(err) || len(ids) != 0 {
			t.Errorf("PublishAll returns %q, %v", ids, err)
		}
	})
}
