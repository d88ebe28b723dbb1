package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

func newTopics(count int) (topics []engine.Topic[job]) {
	for i := range count {
		topics = append(topics, engine.NewTopic[job](fmt.Sprint("jobs-", i)))
	}
	return topics
}

// engineQueue is the engine with its default options.
type engineQueue struct {
	database
	unordered bool
	byKey     bool
	topics    []engine.Topic[job] // publications take them in turn
	publisher *engine.Engine
}

func (q *engineQueue) open(ctx context.Context, options engine.Options) (*engine.Engine, error) {
	options.Store, options.ConsumerGroup, options.Logger = mongostore.New(q.Database), "bench", warnings
	return engine.Open(ctx, options)
}

func (q *engineQueue) create(ctx context.Context) (err error) {
	q.publisher, err = q.open(ctx, engine.Options{ChangeStreams: engine.ChangeStreamsDisabled})
	return err
}

func (q *engineQueue) publish(ctx context.Context, jobs []job) error {
	messages := make([]engine.Message[job], len(jobs))
	for i := range jobs {
		messages[i].Data = jobs[i]
		if q.byKey {
			messages[i].OrderingKey = fmt.Sprint("customer-", jobs[i].Number%*keys)
		}
	}
	topic := q.topics[jobs[0].Number%len(q.topics)]
	_, err := topic.PublishAll(ctx, q.publisher, messages)
	return err
}

func (q *engineQueue) consumer(ctx context.Context, workers int, handle func(job)) (func() error, error) {
	eng, err := q.open(ctx, engine.Options{Workers: workers, HistoryRetention: *history})
	return func() error {
		options := engine.SubscribeOptions{Unordered: q.unordered, OrderByKey: q.byKey, OffsetReset: engine.Earliest}
		for _, topic := range q.topics {
			_, err := topic.Subscribe(ctx, eng, options, func(_ context.Context, event engine.Event[job]) error {
				handle(event.Data)
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	}, err
}

func (q *engineQueue) drop(ctx context.Context) (err error) {
	if q.publisher != nil {
		err = q.publisher.Close(ctx)
	}
	return errors.Join(err, q.database.drop(ctx))
}
