package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/sim"
)

// replica is one consuming process of a workload.
type replica struct {
	Workload
	group, number int            // from 0
	running       map[string]int // this incarnation's handlers by topic; the total is under ""
}

func (r replica) name() string {
	name := fmt.Sprintf("worker-%d", r.number+1)
	if r.group > 0 {
		return groupNames[r.group] + "-" + name
	}
	return name
}

// topics are those that the replica subscribes to.
func (r replica) topics() (topics []TopicLoad) {
	for i, topic := range r.Topics {
		if r.Partial && r.Replicas > 1 && len(r.Topics) > 1 && i == r.number%len(r.Topics) {
			continue
		}
		if r.ExpiringReplica && r.number > 0 { // it has another policy than the first replica
			topic.Options.Version++
		}
		if r.upgraded() {
			topic.Options.Version++
			if topic.Options.Delivery != engine.AtMostOnce {
				topic.Options.MaxRetries = cmp.Or(topic.Options.MaxRetries+1, 3) // zero would be the default
			}
			if topic.Options.RetryDelay > 0 {
				topic.Options.RetryDelay += 50 * time.Millisecond
			}
			if topic.Options.MaxRetryDelay > 0 {
				topic.Options.MaxRetryDelay = max(topic.Options.MaxRetryDelay, topic.Options.RetryDelay)
			}
		}
		if r.group > 0 {
			topic.Do.Publish = 0
			topic.Do.Time = cmp.Or(r.LaterGroupsTake, topic.Do.Time)
			if topic.Options.Delivery != engine.AtMostOnce {
				topic.Options.MaxRetries = engine.NoRetries
			}
		}
		topics = append(topics, topic)
	}
	return topics
}

func (r replica) upgraded() bool { return r.Upgrade && r.number == r.Replicas-1 }

// consume is the main function of a replica.
func (r replica) consume(ctx context.Context, p *sim.Process) error {
	startAt := r.JoinAt
	if r.group > 0 {
		startAt = max(startAt, r.LaterGroupsAt+time.Duration(r.group-1)*r.GroupsApart)
	}
	if r.upgraded() {
		startAt = max(startAt, r.UpgradeAt)
	}
	standby := r.number >= r.Replicas-r.Standby
	if r.Deploy && standby {
		startAt = max(startAt, r.RollAt)
	}
	if startAt > 0 {
		if err := p.Sleep(ctx, startAt-p.World().Now()); err != nil {
			return err
		}
	}
	options := r.options(r.group)
	if r.upgraded() && r.UpgradeRetention != 0 {
		options.HistoryRetention = r.UpgradeRetention
	}
	if r.number > 0 {
		options.EventRetention = cmp.Or(r.LongerRetention, options.EventRetention)
	}
	if r.number%2 == 1 {
		options.PollInterval = cmp.Or(r.SecondPoll, options.PollInterval)
	}
	if r.Mixed && r.number%2 == 1 {
		options.LockTimeout /= 3
	}
	if r.ExpiringReplica && r.number == 0 {
		options.ExpireUnfinished = true
		if r.HistoryRetention >= 0 {
			options.Store = datingHistory{p.Store(), cmp.Or(r.HistoryRetention, 7*24*time.Hour), p.Report}
		}
	}
	if r.PulseLike && r.number == 0 {
		options.Store = pulseLike{p.Store()}
	}
	eng, err := r.open(ctx, p, options, r.number)
	if err != nil {
		return err
	}
	guarded, err := r.guard(ctx, p)
	if err != nil {
		return err
	}
	r.running = map[string]int{}
	m := r.join(p, eng, guarded)
	if err := m.enter(ctx); m.isClosing {
		return nil
	} else if err != nil {
		return err
	}
	if r.HealthEvery > 0 {
		m.instance.Process().Run(func(ctx context.Context) error { return r.monitor(ctx, m) })
	}
	if r.Audit {
		if err := errors.Join(r.audit(ctx, p, eng), r.subscribeExpectingRefusal(ctx, eng)); err != nil {
			return err
		}
	}
	if r.group > 0 || r.number > 0 && (!r.Deploy || standby) {
		return nil
	}
	if r.LeaveAt > 0 {
		if err := p.Sleep(ctx, r.LeaveAt-p.World().Now()); err != nil {
			return err
		}
		if err := m.leave(ctx, eng.Options().LockTimeout); err != nil {
			return err
		}
	}
	if r.RollAt == 0 || r.Replicas == 1 {
		return nil
	}
	if err := p.Sleep(ctx, r.RollAt-p.World().Now()); err != nil {
		return err
	}
	if r.Audit {
		if err := r.audit(ctx, p, eng); err != nil && !errors.Is(err, engine.ErrClosed) {
			return err
		}
	}
	if r.Patience > 0 {
		p.CloseWithin(r.Patience)
	} else {
		p.Close()
	}
	if r.Audit {
		return r.subscribeExpectingRefusal(ctx, eng)
	}
	return nil
}

// subscribeExpectingRefusal tries a subscription that must be refused. The invariants check in the
// journal that it was.
func (r replica) subscribeExpectingRefusal(ctx context.Context, eng *engine.Engine) error {
	topic := r.topics()[0]
	_, err := engine.NewTopic[Order](topic.Name).Subscribe(ctx, eng, topic.Options,
		func(context.Context, engine.Event[Order]) error { return nil })
	if _, refused := errors.AsType[*engine.ConfigurationError](err); refused || errors.Is(err, engine.ErrClosed) {
		return nil
	}
	return err
}

func (r replica) subscribe(
	ctx context.Context, p *sim.Process, eng *engine.Engine, guarded guardFunc,
) (subscriptions []*engine.Subscription, err error) {
	for _, topic := range r.topics() {
		do := topic.Do.task(p.World(), eng)
		if topic.Crowd.Size() > 0 {
			do = topic.Crowd.handle(do)
		}
		if r.Surge {
			do = r.surge.handle(eng, do)
		}
		subscription, err := engine.NewTopic[Order](topic.Name).Subscribe(ctx, eng, topic.Options,
			guarded(r.withChecks(topic, do)))
		if err != nil {
			return nil, err
		}
		subscriptions = append(subscriptions, subscription)
	}
	return subscriptions, nil
}

// join lets the actions of the plan reach a replica.
func (r replica) join(p *sim.Process, eng *engine.Engine, guarded guardFunc) *member {
	subscribe := func(ctx context.Context) ([]*engine.Subscription, error) { return r.subscribe(ctx, p, eng, guarded) }
	return r.actions.join(p, &member{engine: eng, subscribe: subscribe})
}
