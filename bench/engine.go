package main

import (
	"context"
	"errors"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

var topic = engine.NewTopic[job]("jobs")

// engineQueue is the engine with its default options.
type engineQueue struct {
	database
	unordered bool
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
	}
	_, err := topic.PublishAll(ctx, q.publisher, messages)
	return err
}

func (q *engineQueue) consumer(ctx context.Context, workers int, handle func(job)) (func() error, error) {
	eng, err := q.open(ctx, engine.Options{Workers: workers})
	return func() error {
		options := engine.SubscribeOptions{Unordered: q.unordered, OffsetReset: engine.Earliest}
		_, err := topic.Subscribe(ctx, eng, options, func(_ context.Context, event engine.Event[job]) error {
			handle(event.Data)
			return nil
		})
		return err
	}, err
}

func (q *engineQueue) drop(ctx context.Context) (err error) {
	if q.publisher != nil {
		err = q.publisher.Close(ctx)
	}
	return errors.Join(err, q.database.drop(ctx))
}
