package scenarios

import (
	"context"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// Aftermath is what follows a takeover. The first group then only subscribes and stops, and
// publishers wait for the new one.
type Aftermath string

const (
	// Removal removes the first group while the new one runs, before the first publication.
	Removal Aftermath = "removal"
	// ReleaseUpgrade has successor-1 take over like a release that knows no predecessors. It closes
	// soon after successor-2 has joined.
	ReleaseUpgrade Aftermath = "upgrade"
)

// upgradeOverlap is how long the two releases run side by side.
const upgradeOverlap = 3 * time.Second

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

// upgradeRelease is succeed under ReleaseUpgrade.
func (r replica) upgradeRelease(ctx context.Context, p *sim.Process) error {
	options, retired := r.successorOptions(), func() bool { return r.operators.retired }
	if r.number > 0 {
		if err := await(ctx, p, 0, retired); err != nil {
			return err
		}
		return r.takeOver(ctx, p, options, r.successorTopics())
	}
	options.Store = withoutLineage{p.Store()}
	if err := r.takeOver(ctx, p, options, r.successorTopics()); err != nil {
		return err
	}
	err := await(ctx, p, p.World().Now()+upgradeOverlap, retired)
	if err == nil {
		p.Close()
	}
	return err
}

// withoutLineage makes a replica store and see what release 0.4 does: no predecessors, no poll
// interval, and another mark on its claims. Its guards then pass their own group's keys.
type withoutLineage struct{ store.Store }

func (o withoutLineage) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.SubscriptionReplace && c.Pipeline != nil { // records one of the two
		return store.Reply{}, nil
	}
	c.Documents, c.Pipeline, c.Statements = downgradeAll(c.Documents), downgradeAll(c.Pipeline), slices.Clone(c.Statements)
	for i := range c.Statements {
		c.Statements[i].Pipeline = downgradeAll(c.Statements[i].Pipeline)
	}
	reply, err := o.Store.Run(ctx, c)
	reply.Document, reply.Documents = downgrade(reply.Document), downgradeAll(reply.Documents)
	return reply, err
}

func downgradeAll(documents []bson.D) (all []bson.D) {
	for _, d := range documents {
		all = append(all, downgrade(d))
	}
	return all
}

func downgrade(d bson.D) (old bson.D) {
	for _, field := range d {
		switch field.Key {
		case "predecessors", "pollIntervalMs":
			continue
		case "$set":
			field.Value = downgrade(field.Value.(bson.D))
		case "lockOwner":
			field.Value = strings.Replace(field.Value.(string), "c0de", "0000", 1)
		}
		old = append(old, field)
	}
	return old
}
