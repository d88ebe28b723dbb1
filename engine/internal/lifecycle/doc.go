// Package lifecycle is the delivery protocol as data: the stored documents, and the command of
// every transition between their states. It does no I/O and reads no clock. Other packages decide
// when to send a command, and build no write of their own.
//
//	event → delivery (pending) → attempt (pending) → attempt (leased) → handler
//	      → attempt (success or error) → delivery (success, next attempt, or error)
//
// # Preconditions
//
// A precondition is part of the write's filter or update, so the server checks it atomically.
//
//	claimable   the attempt is pending, has no lock token, and is due
//	held        the attempt is pending, and has the writer's lock token
//	expired     the lease is absent or over, by the database's clock
//	token       the subscription has the writer's token for that lease
//	unique      a unique index refuses a second document
//	deadline    the database's clock is before a time that the writer names
//	pending     the delivery has not ended
//	not retried no operator has retried the delivery since the writer read it
//	stamp       the event has the stamp that the writer read
//
// # Transitions
//
// A crash can follow any write. The last column says what it leaves behind, and what repairs that.
// A test checks that the tables list every write, and that claims and outcomes are fenced as
// stated.
//
// Attempts (attempts.go, claims.go, ordering_keys.go):
//
//	CreateFirstAttempts   unique            claimable attempts
//	CreateRetry           unique            an attempt that becomes claimable
//	ClaimOldest           claimable         a lease without a worker: it expires, and is reaped
//	ClaimBatch            claimable         the same, for each attempt
//	ClaimHead             claimable         the same, and an ordering lease that expires
//	ClaimPrefetched       claimable         the same
//	HandOff               held; claimable   what Succeed and ClaimPrefetched leave
//	CreateClaimed         unique, deadline  a lease without a worker
//	Heartbeat             held              a later expiry
//	Release               held              a claimable attempt
//	Snooze                held              an attempt that becomes claimable
//	GiveWay               held              an attempt that becomes claimable
//	Redate                unclaimed         claimable attempts
//	ReleaseBatch          held              claimable attempts
//	Succeed               held              a pending delivery: reconciliation ends it
//	SucceedBatch          held              the same, for each attempt
//	Fail                  held              a pending delivery: reconciliation retries or ends it
//	Reap                  expired           the same
//	EndLeftover           expired           nothing
//
// Deliveries (deliveries.go, retention.go):
//
//	UpsertDeliveries      unique, deadline      no first attempt: reconciliation creates it
//	InsertDeliveries      unique, deadline      the same
//	SucceedDelivery       pending, not retried  nothing
//	SucceedDeliveries     pending               nothing
//	FailDelivery          pending, not retried  nothing
//	DeleteAttempts        not retried           a delivery without them: the collector finds it again
//	DeleteDeliveries      not retried           nothing
//	Dequeue               not retried           a head without its attempt: reconciliation creates it
//	KeepFailedAttempts    the expiry read       a failure with a TTL: the collector finds it again
//	KeepFailures          failed                nothing
//
// Subscriptions (subscriptions.go, cursors.go, keeping.go, replica.go, gaps.go, changes.go):
//
//	CreateSubscription    unique             no consumer: the next Subscribe adopts it
//	RestoreSubscription   unique             nothing
//	ReplacePolicy         the version read   a newer policy: the other replicas follow it
//	ExtendPolicy          the version read   the same
//	StoreKeeping          the options read   the same
//	KeepBeside            the version read   nothing
//	AcquireLease          expired            a lease without a holder: it expires
//	RenewLease            token              a later expiry
//	ReleaseLease          token              nothing
//	AdvanceCursor         token              nothing
//	SwapCursor            expired, the cursor read   nothing
//	RecordReplica         none               nothing
//	RecordAudit           the version read   nothing
//	RecordRepairs         none               nothing
//	RecordExpiry          none               nothing
//	RecordGap             none               a gap: a replica of the group reports it
//	MarkGapReported       the gap read       nothing
//
// A group that replaces another (handover.go), before its CreateSubscription:
//
//	Retire                the revision read   a paused group: the next Subscribe goes on
//	DiscardCopies         not inherited since the same
//	Inherit               unique, deadline    the same; reconciliation creates the attempts
//	RecordKeyGroup        the first stays     nothing
//
// Events (events.go):
//
//	Publish               unique          an event whose publisher got no reply: it is delivered
//	PublishAll            unique          some of the events
//	PublishInTransaction  unique          an open transaction: the server aborts it
//	AwaitPublished        none            nothing
//	AwaitAllPublished     none            nothing
//	Restamp               stamp           an event that discovery finds by its new stamp
//	RestampAll            stamp           the same
//	Mark                  stamp           a marked event: every scan finds it
//	RestampMarked         stamp, marked   a marked event
//	Unmark                stamp, marked   an event with a confirmed stamp
//	UnmarkTimely          stamp, marked   the same
//
// Retention, the start of new groups, and schedules (collection.go, coordination.go):
//
//	KeepEvents            none                    nothing
//	DeleteEvents          stamp, past its date    nothing
//	AcquireCollector      expired                 a lease without a holder: it expires
//	RenewCollector        token                   a later expiry
//	ReleaseCollector      token                   nothing
//	ProposeStart          unique                  a start without a group: the next one takes it
//	StartSchedule         the last ticks stay     nothing
//	AdvanceSchedule       the later stays         nothing
//
// An operator's retry (operator.go) begins with a write of package operate, which reopens the
// delivery. That package also has the writes of its other actions. Any replica completes the retry:
//
//	KeepAttempts          not retried     no next attempt: reconciliation creates it
//	CreateAttempt         unique          a claimable attempt
//
// An operator's skip of a running attempt is a request, which takes effect if that attempt fails:
//
//	CreateSkipped         unique          a pending delivery: reconciliation ends it
//
// The read commands are in queries.go, scans.go, next.go and progress.go. What only Pulse and the
// data of older releases need is in pulse.go and releases.go, which a reader can skip.
package lifecycle
