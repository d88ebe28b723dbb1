package scenarios

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// operators is the progress of the processes that stand for people. It survives their crashes: a
// person repeats a command until it has an answer.
type operators struct {
	rollback, actions, retirement int // the next step of each
	rolledBackAt                  time.Duration
	busy                          bool // the process "operator" has steps left
	retired                       bool // the process "retirement" has none
}

// step is something that an operator does until it returns nil.
type step func(ctx context.Context, client *operate.Client) error

var onCall = operate.Request{By: "oncall", Reason: "workload"}

func (w Workload) rollsBack() bool { return w.ReplaceAt > 0 && w.RollBackFor > 0 }

func (w Workload) addOperators(world *sim.World) {
	if w.Aftermath != "" {
		world.Add("retirement", w.retire)
	}
	if w.rollsBack() {
		world.Add("rollback", w.rollBack)
	}
	w.operators.busy = w.OperateAt+w.ReviewAt > 0
	switch {
	case w.OperateAt > 0:
		world.Add("operator", w.operate)
	case w.ReviewAt > 0:
		world.Add("operator", w.review)
	}
}

// review retries or dismisses what has failed in the first group.
func (w Workload) review(ctx context.Context, p *sim.Process) error {
	scope := operate.Scope{Group: groupNames[0]}
	wait := func(ctx context.Context, _ *operate.Client) error { return p.Sleep(ctx, w.ReviewAt-p.World().Now()) }
	act := retry(scope, operate.Failed)
	if w.Dismisses {
		act = func(ctx context.Context, client *operate.Client) error {
			_, err := client.DismissAll(ctx, operate.Filter{Scope: scope}, onCall)
			return err
		}
	}
	err := w.follow(ctx, p, &w.operators.actions, []step{wait, act})
	w.operators.busy = err != nil
	return err
}

// follow takes the steps from *next on.
func (w Workload) follow(ctx context.Context, p *sim.Process, next *int, steps []step) error {
	client, err := operate.New(operate.Options{Store: p.Store(), Host: w.hostOf(p), CollectionPrefix: w.Prefix})
	for err == nil && *next < len(steps) {
		if failed := steps[*next](ctx, client); failed == nil || errors.Is(failed, operate.ErrNotFound) {
			*next++
		} else {
			err = p.Sleep(ctx, time.Second)
		}
	}
	return err
}

// acceptRefusal is for actions that the state of a delivery may rule out.
func acceptRefusal(_ operate.Result, err error) error {
	if errors.Is(err, operate.ErrRefused) {
		return nil
	}
	return err
}

func resume(scope operate.Scope) step {
	return func(ctx context.Context, client *operate.Client) error {
		_, err := client.Resume(ctx, scope, onCall)
		return err
	}
}

func pause(scope operate.Scope) step {
	return func(ctx context.Context, client *operate.Client) error {
		return acceptRefusal(client.Pause(ctx, scope, onCall))
	}
}

func retry(scope operate.Scope, state operate.State) step {
	return func(ctx context.Context, client *operate.Client) error {
		return acceptRefusal(client.RetryAll(ctx, operate.Filter{Scope: scope, State: state}, onCall))
	}
}

func (w Workload) skipLast(scope operate.Scope) step {
	return func(ctx context.Context, client *operate.Client) error {
		for _, event := range slices.Backward(w.actions.documents(cmp.Or(w.Prefix, defaultPrefix) + ".events")) {
			if document.Text(event, "topic") == scope.Topic {
				return acceptRefusal(client.Skip(ctx, operate.Ref{Group: scope.Group, EventID: document.Text(event, "_id")}, onCall))
			}
		}
		return nil
	}
}

var errNoFailure = errors.New("no delivery has failed yet")

// awaitFailure fails, and so is repeated, until a delivery has failed or a virtual time has come.
func (w Workload) awaitFailure(scope operate.Scope, until time.Duration) step {
	hasFailed := func(delivery bson.D) bool {
		return document.Text(delivery, "consumerGroup") == scope.Group && document.Text(delivery, "status") == "error"
	}
	return func(context.Context, *operate.Client) error {
		if w.actions.world.Now() < until && !slices.ContainsFunc(w.actions.documents(cmp.Or(w.Prefix, defaultPrefix)+".deliveries"), hasFailed) {
			return errNoFailure
		}
		return nil
	}
}

// operate skips an event in the first group. Then, in the group that has the topic in the end, it
// pauses, resumes, and retries what was skipped or has failed.
func (w Workload) operate(ctx context.Context, p *sim.Process) error {
	scope, ended := operate.Scope{Group: w.finalGroup(), Topic: w.Topics[0].Name}, &sim.Ended{}
	subscribed := func(group string) step {
		return func(ctx context.Context, _ *operate.Client) error {
			return await(ctx, p, w.OperateAt, func() bool { return w.allSubscribed(p.World(), ended, group) })
		}
	}
	sleep := func(ctx context.Context, _ *operate.Client) error { return p.Sleep(ctx, 4*time.Second) }
	err := w.follow(ctx, p, &w.operators.actions, []step{
		subscribed(groupNames[0]), w.skipLast(operate.Scope{Group: groupNames[0], Topic: scope.Topic}),
		subscribed(scope.Group), pause(scope), sleep, resume(scope), sleep,
		retry(scope, operate.Skipped), retry(scope, operate.Failed),
	})
	w.operators.busy = err != nil
	return err
}

// rollBack is a deploy with Replaces that is stopped during its takeover, and then rolled back.
func (w Workload) rollBack(ctx context.Context, p *sim.Process) error {
	ended := &sim.Ended{}
	if err := await(ctx, p, w.ReplaceAt, func() bool { return w.allSubscribed(p.World(), ended, groupNames[0]) }); err != nil {
		return err
	}
	options := w.successorOptions()
	options.Store = interrupted{p.Store()}
	eng, err := w.openSized(ctx, p, options)
	if err != nil {
		return err
	}
	var steps []step
	for _, topic := range w.successorTopics() {
		steps = append(steps, func(ctx context.Context, _ *operate.Client) error {
			// It fails, at the latest when it is interrupted.
			_, _ = engine.NewTopic[Order](topic.Name).Subscribe(ctx, eng, topic.Options, topic.Do.task(p.World(), eng).with(externalEffect))
			return nil
		}, resume(operate.Scope{Group: groupNames[0], Topic: topic.Name}))
		if w.RemoveCopies {
			steps = append(steps, func(ctx context.Context, client *operate.Client) error {
				return acceptRefusal(client.Remove(ctx, operate.Scope{Group: successorGroup, Topic: topic.Name}, onCall))
			})
		}
	}
	if err = w.follow(ctx, p, &w.operators.rollback, steps); err == nil && w.operators.rolledBackAt == 0 {
		w.operators.rolledBackAt = p.World().Now()
	}
	return err
}

// interrupted ends a takeover just before it creates the subscription.
type interrupted struct{ store.Store }

func (i interrupted) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.SubscriptionCreate {
		return store.Reply{}, context.Canceled
	}
	return i.Store.Run(ctx, c)
}
