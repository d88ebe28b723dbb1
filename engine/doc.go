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
// show what has happened and what is waiting. Package engine/operate retries, dismisses and pauses.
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
// Once Publish has returned nil, each subscribed group handles the event, or it waits, or it is
// listed as failed and can be retried. Time deletes only what is finished, unless
// [Options.ExpireUnfinished] is set.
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
// # Clocks
//
// The database's clock ($$NOW) grants and expires every lease. A worker measures what is left of
// its lease on its monotonic clock, from just before its request. So the workers' wall clocks never
// decide who owns what. Only an event's CreatedAt comes from its publisher's clock.
//
// A new primary whose clock is behind delays retries and lease expiry; one that is ahead expires
// leases early. A publisher whose clock runs fast keeps its events longer.
//
// Cluster time never goes back. So if a primary's clock was once far ahead, the seconds of cluster
// time stand still until real time catches up. The engine keeps delivering, and warns after two
// minutes. Meanwhile:
//
//   - Each process rescans the events that it has not yet watched for two minutes.
//   - New events and their history are not deleted, and the backlog's age reads too low. A process
//     that ran during the jump keeps its events longer by that much, until it restarts. With an
//     audit (see Late events), their history is kept for half of HistoryRetention after the wait.
//   - A new Latest group skips only the newest 10,000 events since the jump.
//   - Legacy events can be missed if the jump exceeds LegacyWindow.
//
// # Latency
//
// The handler of an isolated unordered event starts three round trips after its publication. One
// process discovers a burst, and the others join within about 250 ms. Under load, workers claim in
// batches, and a success waits up to 25 ms to be recorded with others. An ordered topic prefetches
// up to 32 events, without leasing them.
//
// A cross-shard transaction that waits for a primary stalls the topics it publishes to. A write
// that a dead process has left out can wait many polls in a long backlog; see
// [Options.ReconcileBatch].
//
// # Late events
//
// Events are ordered by their stamp, which is MongoDB's cluster time at their publication. An event
// with a key, or in a transaction, can become visible long after its stamp, when discovery has
// already moved past it. If it is over five seconds late, it can therefore get a new stamp. In an
// unordered topic, that puts it behind all undiscovered events. An event can be delivered once
// more if it gets its new stamp after its first delivery was deleted, which takes a Publish that
// lasts longer than HistoryRetention.
//
// Any other late event gets its new stamp from its publisher, or through its notification. If both
// fail, an audit finds it, which checks that each event behind the cursor has a delivery. That
// takes up to three minutes from its stamp, plus a poll and the ten seconds for which an idle
// cluster's time can stand still. In a quiet topic it can take four lock timeouts more.
//
// The audit runs beside other work, and delivers an event only if it can prove that the group has
// never had a delivery of it. Beyond these limits a late event can therefore be stored and never
// delivered, though never after Publish has returned nil:
//
//   - The event must become visible within two minutes of its stamp.
//   - HistoryRetention must be an hour or more, and part of the group's stored policy. The audit
//     must run before the event is half that old, by its first stamp and by its CreatedAt.
//   - Its first stamp must follow the audit's start. That is after the events which a new group
//     omits (see Latest and Replaces), or at the next poll of a replica that finds a new Version of
//     the policy, a restored subscription, or one that an earlier release has stored.
//
// The audit takes a missing delivery as proof that the group has never had the event. So it can
// repeat an event whose delivery is removed before the event is half of HistoryRetention old. That
// happens if you delete the delivery by hand, or if a replica of Pulse has a much shorter
// retention.
//
// # Stored fields
//
// The four collections are orionjs.pulse.events and so on, unless Options.CollectionPrefix is set.
// They are the collections of the TypeScript library Pulse 4.4.3, which ignores the fields with a
// star. Before you share a group with Pulse, read docs/engine/compatibility.md. Each document has a
// string _id, a topic and a createdAt; all but events have a consumerGroup. TTL indexes delete by
// expiresAt.
//
// events, one for each publication:
//
//	data, headers
//	keptUntil*       when its retention ends, or when it is next reviewed if a group holds it
//	expiresAt        instead of that, from Pulse or with ExpireUnfinished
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
//	extendedRetries*         the default maxRetries and maxRetryDelayMs, which replace those of Pulse
//	                         in the policy with its configVersion
//	cursorSequence, cursorSequenceEventId    the cursor
//	cursorCreatedAt, cursorEventId           the cursor of legacy events
//	skipped*                 events after the cursor that the group omits: see Latest, Replaces
//	dueDates*                events after the cursor, each with its notBefore in the replaced group
//	movedPlace*, movedAt*    up to which first stamp restamped events had deliveries, and when
//	auditSequence*, auditEventId*, auditVersion*   how far the audit is, under which configVersion
//	auditFrom*, auditFromVersion*                  where it has started, likewise
//	discoveredAt*            when the group last scanned
//	eventRetentionMs*, expiringAt*   the retention of that replica, and when it last met a TTL
//	undiscovered*            from, until, foundBy: see UndiscoveredError
//	discoveryLockOwner, discoveryLockToken, discoveryLockedUntil   the discovery lease
//	orderedLockOwner, orderedLockToken, orderedLockedUntil         the ordering lease
//	paused*, actions*        an operator's pause, and who did what and why
//	pauseRevision*           counts pauses and resumes, which fences a delayed one
//	successor*               the group that replaces this one, and its first cursors and skipped
//	pollIntervalMs*          the longest PollInterval with which a replica has subscribed
//	replicaRetentionMs*      the last subscriber's HistoryRetention, if the policy has none
//	historyReviewAt*         when any engine is next to delete the group's old history
//	predecessors*            the groups that it has replaced, newest first, with their removedAt, and
//	                         separateKeys if receivers do not get that group's claim keys
//	removing*                an operator has begun to remove it
//	updatedAt
//
// A removal also leaves one document for its topic there, with removedAt* and no consumerGroup.
//
// deliveries, one for each group and event:
//
//	eventId, eventCreatedAt, updatedAt
//	expiresAt                      in the year 9999 while a failure is kept; a TTL, from Pulse
//	status                         pending, success or error
//	finalAttempt, endedAt, error   copied from the last attempt; an operator adds error.dismissedAt*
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
//	inherited*
//	expiresAt  a TTL, from Pulse, or if the attempt has ended after its delivery
//	guardedAt* the start of the first snoozed run of which a guard may have a record
//	trackedSnoozes*   how many of the snoozes guardedAt covers
//	suspect*   it follows a lost worker, so a process runs one such attempt at a time
//	lockOwner, lockToken, lockedAt, lockedUntil, heartbeatAt   the lease; a batch shares a token
//	startedAt, endedAt, durationMs
//	error   code, name, message, stack, permanent*, retryAfterMs*
//
// A lockOwner that ends in fe9ce002 is a worker that obeys operators' actions. One that ends in
// c0defe9ce002 also knows delays and codecs. One that is a UUID of version 8 records keyGroup.
package engine
