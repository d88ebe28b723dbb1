// Package engine is durable event delivery on MongoDB, with consumer groups, ordering and retries.
//
//	orders := engine.NewTopic[Order]("order.created")
//
//	eng, err := engine.Open(ctx, engine.Options{Store: mongostore.New(database), ConsumerGroup: "billing"})
//	...
//	_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{},
//		func(ctx context.Context, order engine.Event[Order]) error {
//			return charge(ctx, order.ID, order.Data) // order.ID is the idempotency key
//		})
//	_, err = orders.Publish(ctx, eng, Order{Number: 1}, engine.PublishOptions{Key: "order-1"})
//	...
//	err = eng.Close(ctx)
//
// Start with [Open], [Topic.Subscribe] and [Topic.Publish]; [Topic.Schedule] publishes
// periodically. Alert on [Engine.Health], and use [Engine.Ready] for a readiness probe.
// [Engine.History] and [Engine.Backlog] show what has happened and what is waiting. Package
// engine/operate retries, dismisses and pauses.
//
// # Order
//
// Each group chooses an order for each topic, which holds across its replicas:
//
//   - By default the events run one at a time, and one that waits for its retry blocks the topic.
//   - With [SubscribeOptions.OrderByKey], that holds for each [PublishOptions.OrderingKey], and
//     different keys run concurrently. A final failure holds its key until an operator acts.
//   - With [SubscribeOptions.Unordered], all events run concurrently.
//
// # Retries
//
// A handler's error is retried with exponential backoff and jitter, by default 25 times over about
// 13 hours. The delivery is then listed as failed. An ordered topic retries until the event
// succeeds or an operator skips it, unless it has a [SubscribeOptions.MaxRetries]. A handler can
// change that by returning [Permanent], [RetryAfter] or [Snooze].
//
// # Guarantees
//
// Once Publish has returned nil, each subscribed group handles the event, or it waits, or it is
// listed as failed and can be retried. Time deletes only what a group has finished, unless that
// group sets [Options.ExpireUnfinished].
//
// Delivery is at least once, unless the subscription asks for [AtMostOnce]. After a crash the
// engine cannot know whether a handler's side effect happened, so the handler runs again with the
// same event ID. An effect that must happen once needs a receiver that deduplicates: see package
// engine/idempotency.
//
// A handler's context is cancelled, with [ErrLeaseLost] as its cause, before the lease can pass to
// another worker. A handler that ignores its context, or whose process was paused, can still
// overlap with its successor. No database can prevent that. But once its attempt has been reaped,
// it cannot record an outcome.
//
// # How it works
//
// A publisher stores an event once. Every consumer group that subscribes to its topic gets one
// delivery of it. A delivery has one or more numbered attempts, each a document in the history
// collection:
//
//	event → delivery (pending) → attempt (pending) → attempt (leased) → handler
//	      → attempt (success or error) → delivery (success, next attempt, or error)
//
// A worker leases an attempt, renews the lease while the handler runs, and records the outcome with
// the lease's fencing token. Any replica of the group recovers from a crash: it fails attempts
// whose lease has expired ([CodeWorkerLost]), and makes the writes that a dead worker left out.
//
// # Further reading
//
// The manual is in the module's folder docs:
//
//   - docs/engine/recipes.md: charging once, delayed and nightly jobs, cancelling, rate limits.
//   - docs/engine/README.md: orders, retries, retention, codecs and sizing.
//   - docs/engine/operating.md: finding and fixing what is stuck.
//   - docs/engine/timing.md: latency, late events and clocks.
//   - docs/engine/compatibility.md: sharing a group with the TypeScript library Pulse.
//   - docs/formats.md: the collections and their fields.
package engine
