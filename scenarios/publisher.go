package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/sim"
)

// progress survives the publisher's crashes: it models a caller that retries.
type progress struct {
	name      string
	number    int // from 0
	legacy    bool
	first     bool
	published []int // by topic
	finished  bool
}

func (w Workload) publisherOptions() engine.Options {
	options := w.options(0)
	options.ChangeStreams = engine.ChangeStreamsDisabled
	options.EventRetention = w.EventRetention
	options.ExpireUnfinished = w.ExpireUnfinished || w.ExpiringPublishers
	return options
}

// publish is the main function of the publisher.
func (w Workload) publish(ctx context.Context, p *sim.Process, clients *mongodriver.Clients, progress *progress) error {
	options := w.publisherOptions()
	if progress.legacy {
		options.Store = legacyPublisher{p.Store()}
		options.Host = w.withSizes(p, unorderedIDs{p.Host().(simulatedHost)})
	}
	publish := withoutTransaction
	if w.TransactionFor > 0 && progress.first && !progress.legacy {
		shared, transaction, err := clients.Transactions(p)
		if err != nil {
			return err
		}
		options.Store, publish = shared, w.inTransaction(p, transaction)
	}
	if w.ExpiringPublishers {
		options.Store = datingEvents{cmp.Or(options.Store, p.Store())}
	}
	eng, err := w.openPublisher(ctx, p, options, progress.number)
	if err != nil {
		return err
	}
	w.actions.join(p, &member{engine: eng, publisher: progress})
	if err := await(ctx, p, w.PublishAt, func() bool { return w.Aftermath == "" || w.operators.retired }); err != nil {
		return err
	}
	for i, topic := range w.Topics {
		for progress.published[i] < topic.Events {
			first := progress.published[i] + 1
			last := min(progress.published[i]+max(1, topic.Together), topic.Events)
			if err := publish(ctx, func(ctx context.Context) error { return w.store(ctx, eng, progress, topic, first, last) }); err != nil {
				return err
			}
			progress.published[i] = last
			if err := p.Sleep(ctx, topic.Pause); err != nil {
				return err
			}
		}
	}
	progress.finished = true
	if w.Surge && progress.first {
		return w.surge.run(ctx, p, eng)
	}
	return nil
}

// store publishes the events numbered first to last.
func (w Workload) store(ctx context.Context, eng *engine.Engine, publisher *progress, load TopicLoad, first, last int) error {
	topic := engine.NewTopic[Order](load.Name)
	options := func(order Order) engine.PublishOptions {
		options := withOrderingKey(order.headers(), load.OrderingKey(order.Number))
		if load.Delay > 0 && (load.DelayAll || order.Number%2 == 1) {
			options.Delay, options.Headers[protocol.DelayHeader] = load.Delay, load.Delay.String()
		}
		hasKey := w.Keyed || (w.KeyedEven && order.Number%2 == 0)
		if hasKey && !publisher.legacy {
			options.Key = fmt.Sprintf("%s/%s/%d", publisher.name, load.Name, order.Number)
			options.Headers[protocol.KeyHeader] = options.Key
		}
		return options
	}
	if first == last {
		order := w.order(first)
		id, err := topic.Publish(ctx, eng, order, options(order))
		w.numbers[id] = first
		return err
	}
	var messages []engine.Message[Order]
	for number := first; number <= last; number++ {
		order := w.order(number)
		o := options(order)
		messages = append(messages, engine.Message[Order]{
			Data: order, Headers: o.Headers, Key: o.Key, Delay: o.Delay, OrderingKey: o.OrderingKey,
		})
	}
	ids, err := topic.PublishAll(ctx, eng, messages)
	for i, id := range ids {
		w.numbers[id] = first + i
	}
	return err
}

func withoutTransaction(ctx context.Context, publish func(context.Context) error) error {
	return publish(ctx)
}

// inTransaction publishes in a transaction that stays open for TransactionFor.
func (w Workload) inTransaction(
	p *sim.Process, transaction mongodriver.Transaction,
) func(context.Context, func(context.Context) error) error {
	return func(ctx context.Context, publish func(context.Context) error) error {
		return transaction(ctx, func(ctx context.Context) error {
			if err := publish(ctx); err != nil {
				return err
			}
			return p.Sleep(ctx, w.TransactionFor)
		})
	}
}

// unorderedIDs puts the random end of about half of the IDs first. A legacy event's ID and date are
// two readings of a clock, so the engine may not rely on their being in the same order.
type unorderedIDs struct{ simulatedHost }

func (h unorderedIDs) NewID() string {
	id := h.simulatedHost.NewID()
	if id[len(id)-1]%2 == 0 {
		return id
	}
	return id[28:] + id[8:28] + id[:8]
}

// legacyPublisher makes an engine publish as Pulse before 4.4 did: without a sequence.
type legacyPublisher struct{ store.Store }

func (l legacyPublisher) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	unstamped := func(update bson.D) bson.D {
		return slices.DeleteFunc(slices.Clone(update), func(operator bson.E) bool { return operator.Key == "$currentDate" })
	}
	if c.Point == protocol.PublishStamps {
		return store.Reply{}, nil // there are none
	}
	if c.Point == protocol.Publish {
		c.Update = unstamped(c.Update)
		for i := range c.Statements {
			c.Statements[i].Update = unstamped(c.Statements[i].Update)
		}
	}
	return l.Store.Run(ctx, c)
}
