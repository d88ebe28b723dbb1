package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// smallReadStore times out on a read of more than one event with its delivery, as if events were
// large.
type smallReadStore struct {
	store.Store
	timeouts int
}

func (n *smallReadStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := n.Store.Run(ctx, c)
	if c.Point == protocol.EventRead && len(reply.Documents) > 2 {
		n.timeouts++
		return store.Reply{}, store.ErrUnknownOutcome
	}
	return reply, err
}

func TestABatchThatCannotBeReadIsReleasedAndClaimedOneByOne(t *testing.T) {
	inside(t, func(ctx context.Context, p *sim.Process) {
		link := &smallReadStore{Store: p.Store()}
		eng, err := p.Open(ctx, engine.Options{
			ConsumerGroup: "billing", Store: link, Workers: 8, OnError: func(error) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		_, err = orders.PublishAll(ctx, eng, make([]engine.Message[int], 40))
		handled := counted(ctx, t, eng, orders, true, 0)
		if err = errors.Join(err, p.Sleep(ctx, time.Second)); err != nil || *handled != 40 || link.timeouts != 1 {
			t.Errorf("%d of 40 handled after %d timeouts; %v", *handled, link.timeouts, err)
		}
	})
}
