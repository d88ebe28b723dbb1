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
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Discovery restamps the first page of a backlog and fails to create its deliveries. That page now
// sorts after all other events. A caller that waits for an empty backlog must wait for it too.
func TestTheBacklogCountsRestampedEventsThatHaveNoDelivery(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		creates, recovered := 0, false
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", DiscoveryBatch: 2, OnError: func(error) {},
			Store: refusingStore{p.Store(), 13, func(c store.Command) bool {
				if c.Point != protocol.DeliveryCreate {
					return isPublishersUnmark(c)
				}
				creates++
				return !recovered && (creates == 1 || creates > 3)
			}},
		})
		if err != nil {
			t.Fatal(err)
		}
		for n := range 6 {
			_, failed := orders.Publish(ctx, eng, n, engine.PublishOptions{Key: fmt.Sprint(n)})
			err = errors.Join(err, failed)
		}
		err = errors.Join(err, p.Sleep(ctx, 20*time.Second))
		handled := counted(ctx, t, eng, orders, true, 0)
		for _, want := range []engine.Backlog{{Undiscovered: 2, Age: 30 * time.Second}, {}} {
			err = errors.Join(err, p.Sleep(ctx, 10*time.Second))
			got, failed := eng.Backlog(ctx)
			want.Topic, recovered = orders.Name(), true
			if err = errors.Join(err, failed); err != nil || got[0] != want || *handled != 6-want.Undiscovered {
				t.Errorf("%d of 6 handled, and the backlog is %+v, %v; want %+v", *handled, got, err, want)
			}
		}
	})
}

func TestTheBacklogIsNotEmptyWhileRestampedEventsAreUnchecked(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", DiscoveryBatch: 300, PollInterval: time.Hour,
			ChangeStreams: engine.ChangeStreamsDisabled, OnError: func(error) {},
			Store: refusingStore{p.Store(), 13, isPublishersUnmark},
		})
		if err != nil {
			t.Fatal(err)
		}
		keyed := make([]engine.Message[int], 201)
		for i := range keyed {
			keyed[i].Key = fmt.Sprint(i)
		}
		_, err = orders.PublishAll(ctx, eng, keyed)
		err = errors.Join(err, p.Sleep(ctx, 20*time.Second))
		handled := counted(ctx, t, eng, orders, true, 0)
		err = errors.Join(err, p.Sleep(ctx, time.Second))
		got, failed := eng.Backlog(ctx)
		if err = errors.Join(err, failed); err != nil || *handled != len(keyed) || got[0].Undiscovered != 1 {
			t.Errorf("%d handled, and the backlog is %+v, %v; want 1 undiscovered", *handled, got, err)
		}
	})
}

// splitCountStore runs the backlog query in two parts, and pauses between them.
type splitCountStore struct {
	store.Store
	before int
	pause  func()
}

func (s splitCountStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point != protocol.BacklogCount || c.Collection != "orionjs.pulse.deliveries" {
		return s.Store.Run(ctx, c)
	}
	all := c.Pipeline
	cut := s.before + slices.IndexFunc(all, func(stage bson.D) bool { return stage[0].Key == "$unionWith" })
	c.Pipeline = all[:cut]
	reply, err := s.Store.Run(ctx, c)
	s.pause()
	c.Pipeline = append([]bson.D{{{Key: "$match", Value: bson.D{{Key: "_id", Value: "none"}}}}}, all[cut:]...)
	rest, failed := s.Store.Run(ctx, c)
	reply.Documents = slices.Concat(reply.Documents, rest.Documents)
	return reply, errors.Join(err, failed)
}

func TestTheBacklogCountsAnEventThatIsDiscoveredDuringItsQuery(t *testing.T) {
	for part := range 8 {
		inside(t, func(ctx context.Context, p *sim.Process) {
			eng, err := p.Open(ctx, engine.Options{
				ConsumerGroup: "billing", ChangeStreams: engine.ChangeStreamsDisabled,
				Store: splitCountStore{p.Store(), part, func() { _ = p.Sleep(ctx, 5*time.Second) }},
			})
			publisher, failed := p.Open(ctx, engine.Options{ConsumerGroup: "shop"})
			if err = errors.Join(err, failed); err != nil {
				t.Fatal(err)
			}
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{RetryDelay: time.Hour},
				func(context.Context, engine.Event[int]) error { return errors.New("not yet") })
			err = errors.Join(err, p.Sleep(ctx, time.Second))
			_, failed = orders.Publish(ctx, publisher, 1)
			got, backlogErr := eng.Backlog(ctx)
			if err = errors.Join(err, failed, backlogErr); err != nil || got[0].Undiscovered+got[0].Waiting == 0 {
				t.Errorf("discovered before part %d: %+v, %v", part, got, err)
			}
		})
	}
}

// Discovery restamps the event, and then cannot confirm the new stamp.
func TestARestampDoesNotResetTheAgeOfTheBacklog(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", OnError: func(error) {},
			Store: refusingStore{p.Store(), 13, func(c store.Command) bool { return c.Point == protocol.EventSettle }},
		})
		if err != nil {
			t.Fatal(err)
		}
		_, err = orders.Publish(ctx, eng, 1, engine.PublishOptions{Key: "late"})
		err = errors.Join(err, p.Sleep(ctx, 20*time.Second))
		counted(ctx, t, eng, orders, true, 0)
		err = errors.Join(err, p.Sleep(ctx, time.Second))
		got, failed := eng.Backlog(ctx)
		if err = errors.Join(err, failed); err != nil || got[0].Age != 21*time.Second {
			t.Errorf("the backlog is %+v, %v; want an age of 21 s", got, err)
		}
	})
}

// isPublishersUnmark matches the command without which keyed events in a backlog are restamped.
func isPublishersUnmark(c store.Command) bool { return c.Point == protocol.EventSettle && c.Multi }
