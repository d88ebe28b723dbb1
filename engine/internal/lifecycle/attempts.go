package lifecycle

import (
	"cmp"
	"math"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// CreateFirstAttempts inserts attempt 1 of each delivery, with the ID at the same index. If now is
// zero, it dates each attempt like its delivery, so that a repaired one loses no turn.
func (c *Commands) CreateFirstAttempts(ids []string, deliveries []Delivery, now bson.DateTime) store.Command {
	documents := make([]bson.D, len(deliveries))
	for i, delivery := range deliveries {
		created := cmp.Or(now, delivery.CreatedAt)
		documents[i] = c.newAttempt(ids[i], delivery, 1, created, max(created, delivery.NotBefore))
	}
	return store.Command{
		Point: protocol.AttemptCreate, Kind: store.Insert, Collection: c.History, Documents: documents, Unordered: true,
	}
}

// suspectField marks a retry whose predecessor has lost its worker although it was a retry too. An
// event that kills its process also interrupts those that run beside it, and they would be retried
// together until all had failed. So a process runs only one suspect at a time.
const suspectField = "suspect"

// CreateRetry inserts the attempt after a failed one. The delay counts from the failure, so the due
// date does not depend on which process creates the retry, or when.
func (c *Commands) CreateRetry(id string, delivery Delivery, failed Attempt, delay time.Duration) store.Command {
	delivery.RetriedAfter = max(delivery.RetriedAfter, failed.RetriedAfter) // it was read earlier
	retry := c.newAttempt(id, delivery, failed.Number+1, failed.EndedAt, After(failed.EndedAt, delay))
	if failed.ErrorCode == CodeWorkerLost && failed.Number > 1 {
		retry = append(retry, is(suspectField, true))
	}
	return store.Command{Point: protocol.AttemptRetry, Kind: store.Insert, Collection: c.History, Documents: []bson.D{retry}}
}

func (c *Commands) newAttempt(id string, delivery Delivery, number int64, now, due bson.DateTime) bson.D {
	dates := bson.D{is("createdAt", now), is("nextAttemptAt", due)}
	return slices.Concat(bson.D{is("_id", id)}, c.attemptFields(delivery, number), dates)
}

func (c *Commands) attemptFields(delivery Delivery, number int64) bson.D {
	fields := bson.D{
		is("deliveryId", delivery.ID), is("eventId", delivery.EventID), c.ofGroup, is("topic", delivery.Topic),
		is("attempt", number), isPending,
	}
	if number == 1 && delivery.Inherited != nil {
		fields = append(fields, is(Inherited, true))
	}
	if delivery.RetriedAfter != 0 {
		fields = append(fields, is(RetriedAfter, delivery.RetriedAfter))
	}
	return append(fields, delivery.Key.field()...)
}

// Held names an attempt, and the token with which a worker leased it.
type Held struct{ Attempt, Token string }

// held is the fence of every write by a lease holder. It stops matching when the attempt is
// released, completed or reaped.
func held(attempts bson.E, token string) bson.D {
	return bson.D{attempts, isPending, is("lockToken", token)}
}

func (h Held) fence() bson.D { return held(is("_id", h.Attempt), h.Token) }

// Heartbeat renews an attempt's lease. orderEnds is as in Claim.
func (c *Commands) Heartbeat(attempt Held, orderEnds bson.DateTime) store.Command {
	return store.Command{
		Point: protocol.AttemptHeartbeat, Kind: store.Update, Collection: c.History,
		Filter: attempt.fence(), Hint: indexID,
		Pipeline: setStage(is("heartbeatAt", "$$NOW"), extended("lockedUntil", c.leaseEndWithin(orderEnds))),
	}
}

var (
	lockFields = []string{"startedAt", "lockOwner", "lockToken", "lockedAt", "lockedUntil", "heartbeatAt"}
	unlock     = bson.D{unset(lockFields...)}
)

// Release makes a leased attempt claimable again, without spending it. If the reply to the claim
// was lost, the attempt's ID is empty, and the token alone finds it.
func (c *Commands) Release(topic string, attempt Held) store.Command {
	filter := attempt.fence()
	if attempt.Attempt == "" {
		filter = append(c.PendingIn(topic), is("lockToken", attempt.Token))
	}
	return store.Command{
		Point: protocol.AttemptRelease, Kind: store.Update, Collection: c.History, Filter: filter, Update: unlock,
	}
}

// The fields of an attempt that tell a guard about its snoozed runs, whose starts are not kept.
const (
	// GuardedAt is the start of the first snoozed run of which a guard may have a record.
	GuardedAt = "guardedAt"
	// TrackedSnoozes counts the snoozes that GuardedAt covers. Earlier releases count only
	// "snoozes", so a difference means that a run is unaccounted for.
	TrackedSnoozes = "trackedSnoozes"
)

const snoozedAtField = "snoozedAt"

// Snooze is Release with a later due date. To other releases, and to Pulse, the result looks like a
// retry in its backoff. guarded says that a guard may have a record from the run that ends. It
// does not match an attempt that has a SkipRequest.
func (c *Commands) Snooze(attempt Held, delay time.Duration, guarded bool) store.Command {
	increment := func(field string) bson.E {
		return is(field, bson.D{is("$add", bson.A{ifNull(field, int64(0)), int64(1)})})
	}
	fields := bson.D{
		is("nextAttemptAt", nowPlus(delay)), increment("snoozes"), increment(TrackedSnoozes),
		is(snoozedAtField, ifNull(snoozedAtField, "$$NOW")),
	}
	if guarded {
		fields = append(fields, is(GuardedAt, ifNull(GuardedAt, "$startedAt")))
	}
	postpone := setStage(fields...)
	return store.Command{
		Point: protocol.AttemptSnooze, Kind: store.Update, Collection: c.History,
		Filter:   append(attempt.fence(), is(SkipRequest, absent)),
		Pipeline: append(postpone, bson.D{is("$unset", array(lockFields))}), Hint: indexID,
	}
}

// Redate makes a topic's attempts due that were created without a delay, at a time which the
// database's clock has been set back from. now is a reading of that clock.
func (c *Commands) Redate(topic string, now bson.DateTime) store.Command {
	return store.Command{
		Point: protocol.AttemptRedate, Kind: store.Update, Collection: c.History, Multi: true, Hint: IndexClaimable,
		Filter: append(c.PendingIn(topic), is("lockToken", absent), is("nextAttemptAt", bson.D{is("$gt", now)}),
			is("snoozes", absent), is("$expr", bson.D{is("$lte", bson.A{"$nextAttemptAt", "$createdAt"})})),
		Update: set(is("nextAttemptAt", now)),
	}
}

// IsMisdated reports whether Redate would change the attempt.
func (a Attempt) IsMisdated(now bson.DateTime) bool {
	return a.Status == Pending && a.LockToken == "" && a.Snoozes == 0 && now < a.DueAt && a.DueAt <= a.CreatedAt
}

// ReleaseBatch releases what ClaimBatch leased.
func (c *Commands) ReleaseBatch(candidates []Attempt, token string) store.Command {
	return store.Command{
		Point: protocol.AttemptRelease, Kind: store.Update, Collection: c.History,
		Filter: held(among("_id", candidates, attemptID), token), Update: unlock, Multi: true, Hint: indexID,
	}
}

// outcome is the update that ends an attempt. The lock fields stay, so that history shows which
// worker ran it. expiresAt is removed: nothing may expire before its delivery has ended.
func outcome(status string, extra ...bson.E) []bson.D {
	fields := bson.D{
		is("status", status),
		is("endedAt", "$$NOW"),
		is("durationMs", bson.D{is("$subtract", bson.A{"$$NOW", "$startedAt"})}),
	}
	return append(setStage(append(fields, extra...)...), bson.D{is("$unset", bson.A{"expiresAt"})})
}

func failed(why Failure) []bson.D {
	update := outcome(Error, is("error", literal(why.document())))
	if why.TTL > 0 {
		update = append(update, setStage(is("expiresAt", nowPlus(why.TTL)))...)
	}
	return update
}

var (
	succeeded  = outcome(Success)
	workerLost = failed(Failure{Code: CodeWorkerLost, Name: "WorkerLost", Message: "the worker stopped renewing its lease"})
)

// Succeed records a success, and returns the attempt.
func (c *Commands) Succeed(attempt Held) store.Command {
	return store.Command{
		Point: protocol.AttemptSucceed, Kind: store.FindAndModify, Collection: c.History,
		Filter: attempt.fence(), Pipeline: succeeded, Hint: indexID,
	}
}

// SucceedBatch records successes, each fenced by its own token. The reply only counts them.
func (c *Commands) SucceedBatch(attempts []Held) store.Command {
	var statements []store.Statement
	for _, claimed := range GroupBy(attempts, func(h Held) string { return h.Token }) {
		ids := among("_id", claimed, func(h Held) string { return h.Attempt })
		statements = append(statements, store.Statement{Filter: held(ids, claimed[0].Token), Pipeline: succeeded, Multi: true})
	}
	return store.Command{
		Point: protocol.AttemptSucceed, Kind: store.Update, Collection: c.History,
		Statements: statements, Unordered: true, Hint: indexID,
	}
}

// Fail records a failure, and returns the attempt.
func (c *Commands) Fail(attempt Held, why Failure) store.Command {
	return store.Command{
		Point: protocol.AttemptFail, Kind: store.FindAndModify, Collection: c.History,
		Filter: attempt.fence(), Pipeline: failed(why), Hint: indexID,
	}
}

var (
	// wasLeased lets the index scan skip attempts without a lease.
	wasLeased     = is("lockedUntil", bson.D{is("$gte", bson.DateTime(math.MinInt64))})
	byLeaseExpiry = Ascending("lockedUntil")
)

// ExpiredAttempts finds attempts whose lease has expired.
func (c *Commands) ExpiredAttempts(topics Topics, limit int) store.Command {
	return store.Command{
		Point: protocol.ReapScan, Kind: store.Find, Collection: c.History, Sort: byLeaseExpiry, Limit: int64(limit),
		Filter: bson.D{c.ofGroup, topics.filter, isPending, is("lockToken", present), wasLeased, LeaseExpired},
	}
}

// Reap fails an attempt if its lease is still expired, and returns it.
func (c *Commands) Reap(attempt Attempt) store.Command {
	return store.Command{
		Point: protocol.Reap, Kind: store.FindAndModify, Collection: c.History, Hint: indexID,
		Filter: bson.D{is("_id", attempt.ID), isPending, is("lockToken", present), LeaseExpired}, Pipeline: workerLost,
	}
}

// EndLeftover fails an attempt whose delivery has ended or is gone, and returns it. If a worker has
// claimed it meanwhile, that worker ends it.
func (c *Commands) EndLeftover(attempt Attempt, why Failure) store.Command {
	return store.Command{
		Point: protocol.LeftoverEnd, Kind: store.FindAndModify, Collection: c.History,
		Filter: bson.D{is("_id", attempt.ID), isPending, LeaseExpired}, Pipeline: failed(why),
	}
}
