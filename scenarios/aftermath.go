package scenarios

import (
	"context"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/sim"
)

// Aftermath is what follows a takeover. The first group then only subscribes and stops, and
// publishers wait for the new one.
type Aftermath string

// Removal removes the first group while the new one runs, before the first publication.
const Removal Aftermath = "removal"

// retire is the main function of the process that stands for the first group and its operator.
func (w Workload) retire(ctx context.Context, p *sim.Process) error {
	ended := &sim.Ended{}
	if w.operators.retirement == 0 {
		r := replica{Workload: w, running: map[string]int{}}
		r.Partial, r.Upgrade = false, false
		eng, err := w.open(ctx, p, w.options(0), 0)
		if err != nil {
			return err
		}
		subscriptions, err := r.subscribe(ctx, p, eng, unguarded)
		if err != nil {
			return err
		}
		for _, subscription := range subscriptions {
			subscription.Unsubscribe()
		}
	}
	steps := []step{func(ctx context.Context, _ *operate.Client) error {
		return await(ctx, p, 0, func() bool { return w.allSubscribed(p.World(), ended, successorGroup) })
	}}
	for _, topic := range w.Topics {
		if w.Aftermath == Removal {
			steps = append(steps, func(ctx context.Context, client *operate.Client) error {
				return acceptRefusal(client.Remove(ctx, operate.Scope{Group: groupNames[0], Topic: topic.Name}, onCall))
			})
		}
	}
	err := w.follow(ctx, p, &w.operators.retirement, steps)
	w.operators.retired = w.operators.retired || err == nil
	return err
}
