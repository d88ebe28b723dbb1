package scenarios

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// successorGroup replaces the first group at Workload.ReplaceAt.
const successorGroup = "billing-2"

// succeed is the main function of a replica of successorGroup.
func (r replica) succeed(ctx context.Context, p *sim.Process) error {
	for wait, ended := r.ReplaceAt-p.World().Now(), (&sim.Ended{}); ; wait = time.Second {
		if err := p.Sleep(ctx, wait); err != nil {
			return err
		}
		if r.allSubscribed(p.World(), ended, groupNames[0]) {
			break
		}
	}
	options := r.options(0)
	options.ConsumerGroup = successorGroup
	eng, err := p.Open(ctx, options)
	if err != nil {
		return err
	}
	r.Topics, r.Partial, r.Upgrade, r.running = slices.Clone(r.Topics), false, false, map[string]int{}
	for i := range r.Topics {
		o := &r.Topics[i].Options
		o.Replaces, o.Unordered = groupNames[0], !o.Unordered
	}
	_, err = r.subscribe(ctx, p, eng, func(t task) engine.Handler[Order] { return t.with(externalEffect) })
	if errors.Is(err, engine.ErrClosed) { // the run ended while the takeover waited
		return nil
	}
	return err
}

func (w Workload) allSubscribed(world *sim.World, ended *sim.Ended, group string) bool {
	return !slices.ContainsFunc(w.Topics, func(topic TopicLoad) bool { return !ended.Subscribed(world, group, topic.Name) })
}

// isReplaced reports whether the delivery is one that successorGroup takes over.
func (w Workload) isReplaced(delivery bson.D) bool {
	return w.ReplaceAt > 0 && document.Text(delivery, "consumerGroup") == groupNames[0] &&
		document.Text(delivery, "status") == "pending"
}
