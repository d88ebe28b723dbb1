package engine_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.opentelemetry.io/otel/metric"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/internal/telemetry/telemetrytest"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// The topic's second event fails, permanently or until its retry.
func TestBacklogCountsEventsBehindAFailingHead(t *testing.T) {
	for _, c := range []struct {
		name     string
		options  engine.SubscribeOptions
		duration time.Duration // of the third event's handler
		want     engine.Backlog
	}{
		{"a retry", engine.SubscribeOptions{RetryDelay: time.Hour}, 0, engine.Backlog{Waiting: 4, Age: 20 * time.Second}},
		{
			"the end", engine.SubscribeOptions{MaxRetries: engine.NoRetries}, time.Minute,
			engine.Backlog{Waiting: 2, Running: 1, Failed: 1, Age: 20 * time.Second},
		},
		{"nothing", engine.SubscribeOptions{Unordered: true, MaxRetries: engine.NoRetries}, 0, engine.Backlog{Failed: 1}},
	} {
		t.Run(c.name, func(t *testing.T) {
			inside(t, func(ctx context.Context, p *sim.Process) {
				eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
				if err != nil {
					t.Error(err)
					return
				}
				_, err = orders.Subscribe(ctx, eng, c.options, func(ctx context.Context, event engine.Event[int]) error {
					switch event.Data {
					case 1:
						return errors.New("declined")
					case 2:
						return sim.Sleep(ctx, c.duration)
					}
					return nil
				})
				for n := range 5 {
					_, failure := orders.Publish(ctx, eng, n)
					err = errors.Join(err, failure)
				}
				err = errors.Join(err, p.Sleep(ctx, 20*time.Second))
				backlog, failure := eng.Backlog(ctx)
				if err = errors.Join(err, failure); err != nil || len(backlog) != 1 {
					t.Errorf("%v, %v", backlog, err)
					return
				}
				c.want.Topic = orders.Name()
				if backlog[0] != c.want {
					t.Errorf("got %+v, want %+v", backlog[0], c.want)
				}
			})
		})
	}
}

// The backlog is read right after subscribing, before discovery has caught up.
func TestBacklogCountsUndiscoveredEvents(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err != nil {
			t.Error(err)
			return
		}
		for n := range 300 {
			if _, err := orders.Publish(ctx, eng, n); err != nil {
				t.Error(err)
			}
		}
		if _, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle); err != nil {
			t.Error(err)
		}
		backlog, err := eng.Backlog(ctx)
		if err != nil || len(backlog) != 1 || backlog[0].Undiscovered < 200 {
			t.Errorf("%+v, %v", backlog, err)
		}
	})
}

func TestBacklogAgeIsThatOfTheOldestEvent(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled, PollInterval: time.Hour,
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{RetryDelay: time.Hour},
				func(context.Context, engine.Event[int]) error {
					return errors.New("not yet")
				})
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		if err = errors.Join(err, p.Sleep(ctx, 30*time.Second)); err != nil {
			t.Error(err)
			return
		}
		other, err := p.Open(ctx, engine.Options{ConsumerGroup: "another"})
		if err == nil {
			_, err = orders.Subscribe(ctx, other, engine.SubscribeOptions{}, handle)
		}
		if err == nil {
			_, err = orders.Publish(ctx, other, 2) // the first engine is not notified
		}
		err = errors.Join(err, p.Sleep(ctx, time.Second))
		backlog, failure := eng.Backlog(ctx)
		want := engine.Backlog{Topic: orders.Name(), Undiscovered: 1, Waiting: 1, Age: 31 * time.Second}
		if err = errors.Join(err, failure); err != nil || len(backlog) != 1 || backlog[0] != want {
			t.Errorf("got %+v, %v; want %+v", backlog, err, want)
		}
	})
}

// The backlog is read by a process that polls only once an hour. Of three events, one has
// succeeded, one has failed, and one is running.
func TestBacklogCountsEventsDiscoveredByOtherReplicas(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	options := engine.SubscribeOptions{Unordered: true, MaxRetries: engine.NoRetries}
	work := func(ctx context.Context, event engine.Event[int]) error {
		switch event.Data {
		case 1:
			return errors.New("declined")
		case 2:
			return sim.Sleep(ctx, time.Minute)
		}
		return nil
	}
	w.Add("asleep", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled, PollInterval: time.Hour,
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, options, work)
		}
		if err = errors.Join(err, p.Sleep(ctx, 20*time.Second)); err != nil {
			return err
		}
		backlog, err := eng.Backlog(ctx)
		want := engine.Backlog{Topic: orders.Name(), Running: 1, Failed: 1, Age: 10 * time.Second}
		if err != nil || len(backlog) != 1 || backlog[0] != want {
			t.Errorf("got %+v, %v; want %+v", backlog, err, want)
		}
		return err
	})
	w.Add("awake", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing"})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, options, work)
		}
		err = errors.Join(err, p.Sleep(ctx, 8*time.Second))
		for n := range 3 {
			_, failure := orders.Publish(ctx, eng, n)
			err = errors.Join(err, failure, p.Sleep(ctx, time.Second))
		}
		return err
	})
	w.Run()
}

// stickyMeter is a meter that fails to unregister its callback.
type stickyMeter struct {
	telemetrytest.Meter
	collect metric.Callback
}

func (c *stickyMeter) RegisterCallback(f metric.Callback, _ ...metric.Observable) (metric.Registration, error) {
	c.collect = f
	return c, nil
}

func (c *stickyMeter) Unregister() error { return errors.New("never") }

// The query fails for the first of several topics. Then the engine closes.
func TestBacklogErrorsReachTheCaller(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		meter, refusals, reported := &stickyMeter{}, 0, []error(nil)
		refuses := func(c store.Command) bool {
			if c.Point != protocol.BacklogCount || refusals == 0 {
				return false
			}
			refusals--
			return true
		}
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Meter: meter, Store: refusingStore{p.Store(), 13, refuses},
			OnError: func(err error) { reported = append(reported, err) },
		})
		for _, name := range []string{"b", "gone", "a"} {
			if err == nil {
				var subscription *engine.Subscription
				subscription, err = engine.NewTopic[int](name).Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
				if err == nil && name == "gone" {
					subscription.Unsubscribe()
				}
			}
		}
		if err != nil {
			t.Error(err)
			return
		}
		if all, err := eng.Backlog(ctx); err != nil || len(all) != 2 || all[0].Topic != "b" || all[1].Topic != "a" {
			t.Errorf("got %v, %v; want the topics b and a", all, err)
		}
		for caller, query := range map[string]func() error{
			"Backlog":   func() error { _, err := eng.Backlog(ctx); return err },
			"the meter": func() error { return meter.collect(ctx, telemetrytest.Observer{}) },
		} {
			if refusals = 1; !store.HasCode(query(), 13) {
				t.Errorf("%s does not return the database's error", caller)
			}
		}
		err = errors.Join(eng.Close(ctx), eng.Close(ctx), meter.collect(ctx, telemetrytest.Observer{}))
		if err != nil || len(reported) != 1 || !strings.Contains(reported[0].Error(), "never") {
			t.Errorf("closed with %v; %v was reported, want one Unregister error", err, reported)
		}
		if _, err := eng.Backlog(ctx); !errors.Is(err, engine.ErrClosed) {
			t.Errorf("got %v, want ErrClosed", err)
		}
	})
}

// lowLimitStore caps backlog counts at three, to keep the test fast.
type lowLimitStore struct{ store.Store }

func (h lowLimitStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.BacklogCount {
		c.Pipeline = lowerLimit(c.Pipeline).([]bson.D)
	}
	return h.Store.Run(ctx, c)
}

func lowerLimit(part any) any {
	switch part := part.(type) {
	case []bson.D:
		changed := make([]bson.D, len(part))
		for i, stage := range part {
			changed[i] = lowerLimit(stage).(bson.D)
		}
		return changed
	case bson.D:
		changed := make(bson.D, len(part))
		for i, field := range part {
			changed[i] = bson.E{Key: field.Key, Value: lowerLimit(field.Value)}
		}
		return changed
	case int32:
		if part == engine.MaxBacklogCount {
			return int32(3)
		}
	}
	return part
}

// More deliveries than the cap are stored, the oldest last. One event was restamped after its
// discovery.
func TestBacklogCountIsCapped(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled, PollInterval: time.Hour, Store: lowLimitStore{p.Store()},
		})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		if err == nil {
			_, err = orders.Publish(ctx, eng, 1)
		}
		err = errors.Join(err, p.Sleep(ctx, 30*time.Second))
		now := uint32(p.World().ServerNow().Unix())
		_, failure := p.Store().Run(ctx, store.Command{
			Kind: store.Update, Collection: "orionjs.pulse.events", Filter: bson.D{}, Pipeline: []bson.D{
				{{
					Key:   "$set",
					Value: bson.D{{Key: "firstSequence", Value: "$sequence"}, {Key: "sequence", Value: bson.Timestamp{T: now}}},
				}},
			},
		})
		err = errors.Join(err, failure)
		check := func(want engine.Backlog) {
			all, failure := eng.Backlog(ctx)
			want.Topic = orders.Name()
			if err = errors.Join(err, failure); err != nil || len(all) != 1 || all[0] != want {
				t.Errorf("got %+v, %v; want %+v", all, err, want)
			}
		}
		check(engine.Backlog{})
		for _, status := range []string{"pending", "error"} {
			for n := range uint32(4) {
				id := fmt.Sprint(status, n)
				err = errors.Join(err, insert(ctx, p, "deliveries", bson.D{
					{Key: "_id", Value: id}, {Key: "eventId", Value: id}, {Key: "consumerGroup", Value: "billing"},
					{Key: "topic", Value: orders.Name()},
					{Key: "status", Value: status}, {Key: "eventSequence", Value: bson.Timestamp{T: now - n}},
				}))
			}
		}
		check(engine.Backlog{Waiting: 3, Failed: 3, Age: 3 * time.Second})
	})
}
