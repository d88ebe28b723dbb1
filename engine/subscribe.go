package engine

import (
	"context"
	"fmt"
	"reflect"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
	"github.com/fencepost-sim/fencepost/engine/internal/executor"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/lineage"
	"github.com/fencepost-sim/fencepost/engine/internal/payload"
	"github.com/fencepost-sim/fencepost/engine/internal/publisher"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/observe"
)

// Subscribe makes the engine call the handler for the topic's events. A process can have one
// subscription to a topic at a time.
//
// A group's first Subscribe fixes the starting position and the policy of all its replicas. A
// replica with another policy gets a [*ConfigurationError]; see SubscribeOptions.Version.
func (t Topic[T]) Subscribe(ctx context.Context, e *Engine, options SubscribeOptions, handler Handler[T]) (*Subscription, error) {
	if err := t.validate(); err != nil {
		return nil, err
	}
	if handler == nil {
		return nil, &ConfigurationError{"handler", nil, "a function"}
	}
	if e.process.InTransaction(ctx) {
		return nil, &ConfigurationError{"ctx", "that of a transaction", "a context without one: a subscription outlives it"}
	}
	if options.Replaces == e.options.ConsumerGroup {
		return nil, &ConfigurationError{"SubscribeOptions.Replaces", options.Replaces, "a group other than the engine's own"}
	}
	asked := options
	options, err := options.withDefaults(e.options.Workers)
	if err != nil {
		return nil, err
	}
	s := &Subscription{engine: e, options: options}
	policy := options.storedPolicy(asked, e.options)
	timeout := max(0, options.Timeout)
	defaultStart := asked.OffsetReset == "" && options.Replaces == ""
	truncated := options.truncatedPolicy(e.options.HistoryRetention)
	truncated.Keeping = policy.Keeping
	replica := lifecycle.ReplicaOptions{Keeping: policy.Keeping, Timeout: storedTimeout(asked.Timeout)}
	e.process.Host.Enter(func() {
		e.listen()
		s.topic, err = e.topics.Subscribe(ctx, t.name, subscription.Request{
			Policy: policy, Truncated: truncated, Replaces: options.Replaces, DefaultStart: defaultStart, Replica: replica,
			MaxConcurrency: options.MaxConcurrency, DefaultConcurrency: asked.MaxConcurrency == 0,
			Timeout: timeout, DefaultTimeout: asked.Timeout == 0,
			Handler: e.withGuardLimits(timeout, untyped(e, handler)),
		})
		if err == nil {
			s.options.adopt(s.topic.RetryPolicy())
			e.addSpareWorker()
			e.poller.PollNow() // for events, and for what crashes left behind
		}
	})
	if err != nil {
		return nil, err
	}
	if e.observer != nil {
		e.observer.Subscribed(observe.Subscription{
			Group: e.options.ConsumerGroup, Topic: t.name, Latest: options.OffsetReset == Latest && options.Replaces == "",
			FirstGetsAll: defaultStart, Concurrency: s.options.MaxConcurrency, MaxRetries: s.options.MaxRetries, RetryDelay: s.options.RetryDelay,
		})
	}
	return s, nil
}

// untyped wraps a typed handler in one that decodes the stored event first.
func untyped[T any](e *Engine, handler Handler[T]) subscription.Handler {
	return func(ctx context.Context, stored lifecycle.Event, running lifecycle.Attempt) error {
		data, err := payload.Decode[T](e.codec, stored.Data, publisher.FormatOf(stored))
		if err != nil {
			err = &decodeError{fmt.Errorf("fencepost: topic %s: event %s does not fit %T: %w", stored.Topic, stored.ID, data, err)}
			// While a rollout may be under way, another replica's type may fit.
			isOld := lifecycle.After(max(stored.Published(), stored.NotBefore), protocol.DeployWindow) <= bson.NewDateTimeFromTime(e.options.Host.Now())
			return executor.WithAdvice(err, lifecycle.Advice{Futile: isOld})
		}
		event := Event[T]{
			ID: stored.ID, Topic: stored.Topic, Data: data, Headers: decodeHeaders(stored.Headers), CreatedAt: stored.CreatedAt.Time(),
			Attempt: int(running.Number), DeliveryID: running.DeliveryID, ConsumerGroup: e.options.ConsumerGroup,
			OrderingKey: stored.OrderingKey, Lineage: lineage.Encode(lineage.From(ctx).Groups),
		}
		allocations := append(e.codec.Allocations(data), reflect.ValueOf(event.Headers))
		ctx = attempt.With[T](ctx, allocations)
		if e.observer == nil {
			return handler(ctx, event)
		}
		return e.observer.Handle(ctx, observe.Attempt{
			Event: event.ID, Topic: event.Topic, Group: event.ConsumerGroup, Delivery: event.DeliveryID, Number: event.Attempt,
		}, func(ctx context.Context) error { return handler(ctx, event) })
	}
}

// decodeError gives the failure of an event that cannot be decoded a name of its own.
type decodeError struct{ error }

func (e *decodeError) Unwrap() error { return e.error }

func decodeHeaders(stored bson.D) map[string]string {
	if len(stored) == 0 {
		return nil
	}
	headers := make(map[string]string, len(stored))
	for _, header := range stored {
		headers[header.Key], _ = header.Value.(string)
	}
	return headers
}

// Subscription is a topic that this process consumes.
type Subscription struct {
	engine  *Engine
	topic   *subscription.Topic
	options SubscribeOptions
	ended   bool
}

// Topic returns the name of the topic.
func (s *Subscription) Topic() string { return s.topic.Name }

// Options returns the options in force when Subscribe returned, with all defaults filled in.
// MaxRetries and RetryDelay are the actual values: zero means none.
func (s *Subscription) Options() SubscribeOptions { return s.options }

// Unsubscribe stops this process from claiming the topic's events. Running handlers continue. The
// group keeps its position, so events published meanwhile are delivered after the next Subscribe.
// Calling it again does nothing.
func (s *Subscription) Unsubscribe() {
	first := false
	s.engine.process.Host.Enter(func() {
		first = !s.ended
		if first { // the topic may have a new subscription by now
			s.ended = true
			s.engine.topics.Unsubscribe(s.topic)
		}
	})
	if observer := s.engine.observer; first && observer != nil {
		observer.Unsubscribed(s.engine.options.ConsumerGroup, s.topic.Name)
	}
}
