package engine_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Discovery restamps the first page of a backlog, and fails to create its deliveries. That page now
// comes after all other events. A caller who waits for an empty backlog must wait for it.
func TestTheBacklogCountsRestampedEventsThatHaveNoDelivery(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		creates, open := 0, false
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", DiscoveryBatch: 2, OnError: func(error) {},
			Store: picky{p.Store(), 13, func(c store.Command) bool {
				if c.Point != protocol.DeliveryCreate {
					return false
				}
				creates++
				return !open && (creates == 1 || creates > 3)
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
			want.Topic, open = orders.Name(), true
			if err = errors.Join(err, failed); err != nil || got[0] != want || *handled != 6-want.Undiscovered {
				t.Errorf("%d of 6 handled, and the backlog is %+v, %v; want %+v", *handled, got, err, want)
			}
		}
	})
}

func TestTheBacklogIsNotEmptyWhileRestampedEventsAreUnchecked(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: hasty{p.Store()}, PollInterval: time.Hour,
			ChangeStreams: engine.ChangeStreamsDisabled,
		})
		if err != nil {
			t.Fatal(err)
		}
		_, err = orders.PublishAll(ctx, eng, []engine.Message[int]{{Key: "a"}, {Key: "b"}, {Key: "c"}, {Key: "d"}})
		err = errors.Join(err, p.Sleep(ctx, 20*time.Second))
		handled := counted(ctx, t, eng, orders, true, 0)
		err = errors.Join(err, p.Sleep(ctx, time.Second))
		got, failed := eng.Backlog(ctx)
		if err = errors.Join(err, failed); err != nil || *handled != 4 || got[0].Undiscovered != 1 {
			t.Errorf("%d of 4 handled, and the backlog is %+v, %v; want 1 undiscovered", *handled, got, err)
		}
	})
}
