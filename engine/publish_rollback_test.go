package engine_test

import (
	"context"
	"errors"
	"testing"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// rolledBackStore sends each publication twice, to a collection that no other command reads. That
// is what a client sees of a primary whose writes are rolled back.
type rolledBackStore struct{ store.Store }

func (d rolledBackStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.Publish {
		c.Collection = "rolled back"
		if reply, err := d.Store.Run(ctx, c); err != nil {
			return reply, err
		}
	}
	return d.Store.Run(ctx, c)
}

func TestAResentPublicationThatIsRolledBackHasAnUnknownOutcome(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: rolledBackStore{p.Store()}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := orders.Publish(ctx, eng, 1); !errors.Is(err, store.ErrUnknownOutcome) {
			t.Errorf("Publish: %v", err)
		}
		ids, err := orders.PublishAll(ctx, eng, make([]engine.Message[int], 2))
		if len(ids) > 0 || !errors.Is(err, store.ErrUnknownOutcome) {
			t.Errorf("PublishAll: %v, %v", ids, err)
		}
	})
}
