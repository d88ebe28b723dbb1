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
//	_, err = orders.Publish(ctx, eng, Order{Number: 1})
//	...
//	err = eng.Close(ctx)
//
// Start with [Open], [Topic.Subscribe] and [Topic.Publish]. [Engine.History] and [Engine.Backlog]
// show what has happened and what is waiting. Package engine/operate retries, skips and pauses.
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
// # Guarantees
//
// Delivery is at least once, unless the subscription asks for [AtMostOnce]. After a crash the
// engine cannot know whether a handler's side effect happened, so the handler runs again with the
// same event ID. An effect that must happen once needs a receiver that deduplicates: see package
// engine/idempotency.
//
// A handler's context is cancelled, with [ErrLeaseLost] as its cause, before the lease can pass to
// another worker. A handler that ignores its context, or whose process was paused, can still
// overlap with its successor. No database can prevent that. But it cannot record an outcome.
//
// # Clocks
//
// The database's clock ($$NOW) grants and expires every lease. A worker measures what is left of
// its lease on its monotonic clock, from just before its request. So the workers' wall clocks never
// decide who owns what. Only an event's CreatedAt comes from its publisher's clock.
//
// # Stored fields
//
// The four collections are orionjs.pulse.events and so on, unless Options.CollectionPrefix is set.
// Collections and indexes are those of Pulse 4.4.3, the legacy TypeScript library, so Pulse and
// this engine can share a database. Pulse ignores the fields with a star. Each document has a
// string _id, a topic and a createdAt; all but events have a consumerGroup. TTL indexes delete by
// expiresAt.
//
// events, one for each publication:
//
//	data, headers, expiresAt
//	encoding*        client or client-json-tags, if the publisher has a registry or BSON options
//	registry*        true if it has a registry
//	codecs*          empty if it has none. In older events, a list of paths stands for registry
//	uncoded*         type=path of the values of defined types that no codec has written
//	sequence         its stamp, a cluster time. Absent in legacy events (Pulse before 4.4)
//	firstSequence*   its first stamp, if it was restamped
//	delayMs*, delayedAt*   its delay, and from when that counts
//	unsettled*       discovery still has to check that the stamp became visible in time
//
// subscriptions, one for each group and topic:
//
//	ordered, offsetReset, delivery, maxRetries, retryDelayMs, retryBackoffMultiplier,
//	historyRetentionMs*, configVersion*      the policy
//	maxRetryDelayMs*, maxRetryDelayVersion*  the backoff cap, and the configVersion it belongs to
//	cursorSequence, cursorSequenceEventId    the cursor
//	cursorCreatedAt, cursorEventId           the cursor of legacy events
//	skipped*                 events after the cursor that the group omits: see Latest, Replaces
//	dueDates*                events after the cursor, each with its notBefore in the replaced group
//	movedPlace*, movedAt*    up to which first stamp restamped events had deliveries, and when
//	discoveredAt*            when the group last scanned
//	undiscovered*            from, until, foundBy: see UndiscoveredError
//	discoveryLockOwner, discoveryLockToken, discoveryLockedUntil   the discovery lease
//	orderedLockOwner, orderedLockToken, orderedLockedUntil         the ordering lease
//	paused*, actions*        an operator's pause, and who did what and why
//	pauseRevision*           counts pauses and resumes, which fences a delayed one
//	successor*               the group that replaces this one, and its first cursors and skipped
//	pollIntervalMs*          the longest PollInterval with which a replica has subscribed
//	predecessors*            the groups that it has replaced, newest first, with their removedAt, and
//	                         separateKeys if receivers do not get that group's claim keys
//	removing*                an operator has begun to remove it
//	updatedAt
//
// deliveries, one for each group and event:
//
//	eventId, eventCreatedAt, updatedAt, expiresAt
//	status                         pending, success or error
//	finalAttempt, endedAt, error   copied from the last attempt
//	eventSequence*                 the event's first stamp, which orders the topic
//	eventRestamped*                its current stamp, if that is another
//	eventLegacy*                   it has none
//	inheritedAt*                   when it was copied from the group that this one replaces
//	inherited*                     its last error in that group, and dueSince, for its age
//	keyGroup*                      the group whose claim key receivers get, if several share it
//	notBefore*                     when its first attempt is due, if not at once
//	retriedAfter*, actions*        the attempt after which an operator retried, and the audit trail
//
// history, one for each attempt:
//
//	deliveryId, eventId, attempt, status, nextAttemptAt, retriedAfter*, snoozes*, actions*,
//	inherited*, expiresAt
//	lockOwner, lockToken, lockedAt, lockedUntil, heartbeatAt   the lease; a batch shares a token
//	startedAt, endedAt, durationMs
//	error   code, name, message, stack, permanent*, retryAfterMs*
//
// A lockOwner that ends in fe9ce002 is a worker that obeys operators' actions. One that ends in
// c0defe9ce002 also knows delays and codecs. One that is a UUID of version 8 records keyGroup.
package engine
