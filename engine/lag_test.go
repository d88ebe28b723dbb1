package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/sim"
)

// laggingStore acknowledges writes late, like a replica set with lagging secondaries.
type laggingStore struct {
	store.Store
	process *sim.Process
	lag     time.Duration
}

func (l laggingStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	reply, err := l.Store.Run(ctx, c)
	if c.Kind == store.Update || c.Kind == store.FindAndModify || c.Kind == store.Insert {
		err = errors.Join(err, l.process.Sleep(ctx, l.lag))
	}
	return reply, err
}

// Each write takes longer than the usual discovery lease.
func TestGroupProgressesWhenEveryWriteIsSlow(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	w.Add("process", func(ctx context.Context, p *sim.Process) error {
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: laggingStore{p.Store(), p, 3 * time.Second}})
		if err == nil {
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, handle)
		}
		for n := 0; n < 3 && err == nil; n++ {
			_, err = orders.Publish(ctx, eng, n)
		}
		return err
	})
	if handled := len(timesOf(w.Run(), journal.HandlerEnded)); handled != 3 {
		t.Errorf("%d of 3 events were handled in 10 minutes", handled)
	}
}
