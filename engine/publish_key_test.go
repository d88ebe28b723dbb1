package engine_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/sim"
)

// History expires between the rounds, so only the event itself can deduplicate.
func TestPublishingAKeyAgainStoresAndDeliversNothing(t *testing.T) {
	const idOfA = "004582ca-cb31-8d25-ad6d-dc499a0a1ccc" // a stored format
	payments := engine.NewTopic[int]("payments")
	w, err := sim.New(sim.Config{Limit: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	clients := mongodriver.In(w)
	var handled []int
	w.Add("service", func(ctx context.Context, p *sim.Process) error {
		shared, inTransaction, err := clients.Transactions(p)
		if err != nil {
			return err
		}
		eng, err := p.Open(ctx, engine.Options{ConsumerGroup: "billing", Store: shared, HistoryRetention: time.Second})
		if err != nil {
			return err
		}
		_, err = payments.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(_ context.Context, event engine.Event[int]) error {
			handled = append(handled, event.Data)
			return nil
		})
		for round := 0; round < 3 && err == nil; round++ {
			publish := func(ctx context.Context) error {
				id, err := payments.Publish(ctx, eng, 10+round, engine.PublishOptions{Key: "a"})
				if id != idOfA {
					t.Errorf("round %d: ID %q, %v", round, id, err)
				}
				own := string(rune('b' + round))
				ids, err := payments.PublishAll(ctx, eng, []engine.Message[int]{
					{Key: "a"}, {Data: 20 + round, Key: own}, {Key: own}, {Data: 30 + round},
				})
				if len(ids) != 4 || ids[0] != id || ids[1] != ids[2] {
					t.Errorf("round %d: IDs %v, %v", round, ids, err)
				}
				return err
			}
			if round == 2 {
				return inTransaction(ctx, publish)
			}
			if err = publish(ctx); err == nil {
				err = p.Sleep(ctx, 2*time.Minute)
			}
		}
		return err
	})
	w.Run()
	if want := []int{10, 20, 30, 21, 31, 22, 32}; !slices.Equal(handled, want) {
		t.Errorf("handled %v, want %v", handled, want)
	}
}
