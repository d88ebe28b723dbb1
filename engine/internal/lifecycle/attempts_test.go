package lifecycle

import (
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

var (
	waiting = doc{
		"_id": "a", "deliveryId": "d", "eventId": "e", "consumerGroup": "group", "topic": "topic", "attempt": int64(1),
		"status": "pending", "createdAt": now - 9, "nextAttemptAt": now,
	}
	granted = doc{
		"startedAt": now, "lockOwner": "owner", "lockToken": "token", "lockedAt": now, "lockedUntil": leaseEnds, "heartbeatAt": now,
	}
	running   = waiting.with(granted, doc{"startedAt": now - 7, "heartbeatAt": now - 7, "lockedUntil": now + 1})
	abandoned = running.with(doc{"lockedUntil": now})
	released  = doc{"startedAt": nil, "lockOwner": nil, "lockToken": nil, "lockedAt": nil, "lockedUntil": nil, "heartbeatAt": nil}
	ended     = doc{"status": "success", "endedAt": now, "durationMs": int64(7), "expiresAt": nil}

	notClaimable = []doc{{"status": "error"}, {"lockToken": "other"}, {"nextAttemptAt": now + 1}}
	notHeld      = []doc{{"_id": "other"}, {"status": "error"}, {"lockToken": "other"}, {"lockToken": nil}}
	elsewhere    = []doc{{"consumerGroup": "other"}, {"topic": "other"}}

	myClaim = Claim{Owner: "owner", Token: "token"}
	mine    = Held{"a", "token"}
	twoIDs  = []Attempt{{ID: "a", DeliveryID: "d", EventID: "e"}, {ID: "b", DeliveryID: "d2", EventID: "e2"}}
)

func failedWith(code, name, message string) doc {
	return doc{
		"status": "error", "endedAt": now, "durationMs": int64(7),
		"error": bson.D{is("code", code), is("name", name), is("message", message)},
	}
}

func TestClaims(t *testing.T) {
	under := func(ends bson.DateTime) store.Command {
		return commands.ClaimHead(Delivery{ID: "d"}, Claim{Owner: "owner", Token: "token", OrderEnds: ends})
	}
	until := func(ends bson.DateTime) doc { return granted.with(doc{"lockedUntil": ends}) }
	earlier := waiting.with(doc{"nextAttemptAt": now - 1})
	younger := []doc{{"_id": "b", "nextAttemptAt": now, "createdAt": now - 99}, {"_id": "c", "createdAt": now - 8}}
	others := append([]doc{{"_id": "other"}}, notClaimable...)
	checkUpdates(t, []update{
		{name: "oldest", command: commands.ClaimOldest("topic", myClaim), target: earlier, changes: granted,
			misses: slices.Concat(notClaimable, elsewhere), later: younger},
		{name: "batch", command: commands.ClaimBatch(twoIDs, myClaim), target: waiting, changes: granted,
			also: []doc{{"_id": "b"}}, misses: others},
		{name: "prefetched", command: commands.ClaimPrefetched(twoIDs[0], myClaim), target: waiting, changes: granted, misses: others},
		{name: "head", command: under(leaseEnds + 1), target: earlier, changes: granted,
			misses: append([]doc{{"deliveryId": "other"}}, notClaimable...), later: younger},
		{name: "within the ordering lease", command: under(now + 30_000), target: waiting, changes: until(now + 30_000)},
		{name: "with time to release", command: under(now - 1), target: waiting, changes: until(now + 6_000)},
	})
}

// A server deduplicates a resent claim only if it matched the first time.
func TestNoDriverResendsAClaim(t *testing.T) {
	for _, c := range []store.Command{
		commands.ClaimOldest("topic", myClaim), commands.ClaimHead(Delivery{}, myClaim), commands.ClaimBatch(twoIDs, myClaim),
		commands.ClaimPrefetched(twoIDs[0], myClaim), commands.HandOff(mine, twoIDs[1], myClaim, now),
		commands.AcquireLease(OrderingLease, "s", "token", lockTimeout),
	} {
		multi := c.Multi || len(c.Statements) > 0 && !slices.ContainsFunc(c.Statements, func(s store.Statement) bool { return !s.Multi })
		if c.Kind == store.FindAndModify && !c.NoRetry || c.Kind == store.Update && !multi {
			t.Errorf("%s is a retryable write: %+v", c.Point, c)
		}
	}
}

func TestHandOffClaimsOnlyBeforeItsDeadline(t *testing.T) {
	next := waiting.with(doc{"_id": "b"})
	for deadline, want := range map[bson.DateTime]doc{now + 1: next.with(granted), now: next} {
		db := newDatabase(t).insert(commands.History, running, next, waiting.with(doc{"_id": "c"}))
		db.run(commands.HandOff(mine, twoIDs[1], myClaim, deadline))
		db.holds(commands.History, running.with(ended), want, waiting.with(doc{"_id": "c"}))
	}
}

func TestCreateClaimedEndsAtItsDeadline(t *testing.T) {
	delivery, inTime := Delivery{ID: "d", EventID: "e", Topic: "topic"}, stamp(uint32(now/1000))
	db := newDatabase(t)
	db.run(commands.CreateClaimed("a", delivery, inTime, myClaim))
	late := stamp(inTime.T - uint32(FastPathDeadline(inTime)-now)/1000)
	if _, err := db.try(commands.CreateClaimed("b", delivery, late, myClaim)); !MissedDeadline(err) {
		t.Errorf("at the deadline: %v", err)
	}
	db.holds(commands.History, waiting.with(granted, doc{"createdAt": now}))
}

func TestWritesOfALeaseHolder(t *testing.T) {
	long := running.with(doc{"lockedUntil": leaseEnds + 1})
	snoozed := func(count int64) doc {
		changes := doc{"nextAttemptAt": now + 1000, snoozedAtField: now, "snoozes": count, TrackedSnoozes: int64(1)}
		for field := range released {
			changes[field] = nil
		}
		return changes
	}
	dated := snoozed(1)
	dated[GuardedAt] = now - 7
	expiring := running.with(doc{"expiresAt": now})
	why := Failure{Code: "code", Name: "name", Message: "$message", Stack: "stack"}
	checkUpdates(t, []update{
		{name: "heartbeat", command: commands.Heartbeat(mine, 0), target: running,
			changes: doc{"heartbeatAt": now, "lockedUntil": leaseEnds}, misses: notHeld},
		{name: "heartbeat never shortens", command: commands.Heartbeat(mine, 0), target: long, changes: doc{"heartbeatAt": now}},
		{name: "release", command: commands.Release("topic", mine), target: running, changes: released, misses: notHeld},
		{name: "release by token", command: commands.Release("topic", Held{Token: "token"}), target: running, changes: released,
			misses: slices.Concat(notHeld[1:], elsewhere)},
		{name: "release a batch", command: commands.ReleaseBatch(twoIDs, "token"), target: running, changes: released,
			also: []doc{{"_id": "b"}}, misses: notHeld},
		{name: "snooze", command: commands.Snooze(mine, time.Second, false), target: running, changes: snoozed(1),
			misses: append([]doc{{"skipRequest": bson.D{}}}, notHeld...)},
		{name: "snooze again", command: commands.Snooze(mine, time.Second, false), target: running.with(doc{"snoozes": int64(4)}), changes: snoozed(5)},
		{name: "snooze after a guard's record", command: commands.Snooze(mine, time.Second, true), target: running,
			changes: dated},
		{name: "snooze after a second record", command: commands.Snooze(mine, time.Second, true),
			target: running.with(doc{GuardedAt: now - 99}), changes: snoozed(1)},
		{name: "succeed", command: commands.Succeed(mine), target: expiring, changes: ended, misses: notHeld},
		{name: "succeed in a batch", command: commands.SucceedBatch([]Held{mine, {"b", "token"}, {"c", "second"}}),
			target: expiring, changes: ended, also: []doc{{"_id": "b"}, {"_id": "c", "lockToken": "second"}},
			misses: append([]doc{{"lockToken": "second"}}, notHeld...)},
		{name: "fail", command: commands.Fail(mine, why), target: running, misses: notHeld, changes: doc{
			"status": "error", "endedAt": now, "durationMs": int64(7),
			"error": bson.D{is("code", "code"), is("name", "name"), is("message", "$message"), is("stack", "stack")},
		}},
	})
}

func TestWritesAfterALeaseHasExpired(t *testing.T) {
	live := []doc{{"status": "error"}, {"lockedUntil": now + 1}}
	checkUpdates(t, []update{
		{name: "reap", command: commands.Reap(twoIDs[0]), target: abandoned,
			changes: failedWith("worker_lost", "WorkerLost", "the worker stopped renewing its lease"),
			misses:  slices.Concat(live, []doc{released, {"_id": "other"}})},
		{name: "leftover", command: commands.EndLeftover(twoIDs[0], LeftoverFailure(Delivery{Status: Success}, KeepForever)), target: abandoned,
			changes: failedWith("delivery_already_terminal", "Leftover", "the delivery had ended as success"),
			misses:  append(live, doc{"_id": "other"})},
		{name: "orphan", command: commands.EndLeftover(twoIDs[0], LeftoverFailure(Delivery{}, time.Second)), target: abandoned,
			changes: failedWith("delivery_missing", "Leftover", "the delivery was removed by retention").with(doc{"expiresAt": now + 1000})},
	})
	checkQueries(t, []query{
		{name: "expired", command: commands.ExpiredAttempts(topics, 1), base: abandoned, hits: []doc{{}},
			misses: slices.Concat(live, elsewhere, []doc{released, {"lockedUntil": nil}})},
	})
}

func TestOnlyAnAttemptWithoutADelayIsRedated(t *testing.T) {
	checkUpdates(t, []update{{
		name: "redate", command: commands.Redate("topic", now),
		target: waiting.with(doc{"createdAt": now + 9, "nextAttemptAt": now + 9}), changes: doc{"nextAttemptAt": now},
		misses: slices.Concat(elsewhere, []doc{
			{"status": "error"}, {"lockToken": "token"}, {"snoozes": int64(1)}, {"nextAttemptAt": now + 10}, {"nextAttemptAt": now - 1},
		}),
	}})
}

func TestNewAttempts(t *testing.T) {
	delivery := Delivery{ID: "d", EventID: "e", Topic: "topic", CreatedAt: now - 9}
	delayed, failed := delivery, Attempt{Number: 1, EndedAt: now - 9, RetriedAfter: 1}
	delayed.NotBefore = now
	retry := Retry{Delivery: "d", Event: "e", Group: "group", Topic: "topic", After: 1, At: now}
	for name, c := range map[string]struct {
		command store.Command
		want    doc
	}{
		"first":    {commands.CreateFirstAttempts([]string{"a"}, []Delivery{delayed}, now-9), nil},
		"repaired": {commands.CreateFirstAttempts([]string{"a"}, []Delivery{delayed}, 0), nil},
		"retry":    {commands.CreateRetry("a", delivery, failed, 9*time.Millisecond), doc{"attempt": int64(2), "retriedAfter": int64(1)}},
		"operator": {retry.CreateAttempt(commands.History, "a"), doc{"attempt": int64(2), "retriedAfter": int64(1), "createdAt": now}},
	} {
		t.Run(name, func(t *testing.T) {
			db := newDatabase(t)
			db.run(c.command)
			db.holds(commands.History, waiting.with(c.want))
		})
	}
}

func TestAttemptsAreCreatedPastADuplicate(t *testing.T) {
	delivery := Delivery{ID: "d", EventID: "e", Topic: "topic", NotBefore: now}
	db := newDatabase(t).insert(commands.History, running)
	if _, err := db.try(commands.CreateFirstAttempts([]string{"a", "b"}, []Delivery{delivery, delivery}, now-9)); !store.IsDuplicateKey(err) {
		t.Error(err)
	}
	db.holds(commands.History, running, waiting.with(doc{"_id": "b"}))
}

func TestExpiryOfAttempts(t *testing.T) {
	done := running.with(ended)
	finished := []Delivery{{ID: "d", RetriedAfter: 1}, {ID: "d2", RetriedAfter: 1}}
	open := []doc{{"deliveryId": "other"}, {"retriedAfter": int64(2)}}
	checkDeletion(t, commands.DeleteAttempts(finished), done,
		[]doc{{}, {"_id": "b", "status": "error", "retriedAfter": int64(1)}, {"_id": "c", "deliveryId": "d2", "status": "pending"}}, open)
	checkUpdates(t, []update{
		{name: "keep", command: Retry{Delivery: "d", After: 2}.KeepAttempts(commands.History), target: done.with(doc{"expiresAt": now}),
			changes: doc{"expiresAt": nil, "retriedAfter": int64(2)}, also: []doc{{"_id": "b", "attempt": int64(2)}},
			misses: []doc{{"deliveryId": "other"}, {"attempt": int64(3)}, {"retriedAfter": int64(2)}}},
	})
}

func TestQueriesOfAttempts(t *testing.T) {
	overdue := waiting.with(doc{"nextAttemptAt": now - 60_000})
	checkQueries(t, []query{
		{name: "candidates", command: commands.Candidates("topic", 2, false), base: waiting,
			hits: []doc{{"nextAttemptAt": now - 1}, {"_id": "b", "createdAt": now - 10}}, beyond: []doc{{"_id": "c"}},
			misses: slices.Concat(notClaimable, elsewhere), fields: []string{"_id", "deliveryId", "eventId", "topic", "attempt"}},
		{name: "of events", command: commands.AttemptsOfEvents([]string{"e"}), base: running, hits: []doc{{}},
			misses: []doc{{"eventId": "other"}, elsewhere[0]}, fields: []string{"_id", "eventId", "topic", "status", "lockToken"}},
		{name: "verify", command: commands.VerifyOutcome(mine, Success), base: running.with(ended), hits: []doc{{}}, misses: notHeld},
		{name: "outcomes", command: commands.Outcomes([]string{"a"}, bson.Timestamp{}), base: running.with(ended), hits: []doc{{}},
			misses: notHeld[:1], fields: []string{"_id", "deliveryId", "topic", "attempt", "status", "startedAt", "endedAt"}},
		{name: "overdue", command: commands.OverdueAttempts(topics, now, "0", 2), base: overdue,
			hits: []doc{{}, {"_id": "b", "lockedUntil": now}}, beyond: []doc{{"_id": "c"}},
			misses: append([]doc{{"_id": "0"}, {"status": "error"}, {"nextAttemptAt": now - 59_999}, {"lockedUntil": now + 1}}, elsewhere...)},
		{name: "running", command: commands.RunningAttempts("topic"), base: running, hits: []doc{{"_id": "b"}}, fields: []string{"_id"},
			misses: append([]doc{{"status": "error"}, {"lockToken": nil}, {"lockedUntil": now}}, elsewhere...)},
	})
}

func TestOneRunningAttemptIsEnough(t *testing.T) {
	db := newDatabase(t).insert(commands.History, running, running.with(doc{"_id": "b"}))
	if got := db.run(commands.RunningAttempts("topic")).Documents; len(got) != 1 {
		t.Errorf("found %v", got)
	}
}

func TestJoins(t *testing.T) {
	db := newDatabase(t).insert(commands.Events, doc{"_id": "e"}, doc{"_id": "other"})
	db.insert(commands.Deliveries, doc{"_id": "d", "eventId": "e"}, doc{"_id": "other", "eventId": "other"})
	db.insert(commands.History, running, running.with(doc{"_id": "other", "deliveryId": "other"}))
	for n := range 4 {
		db.insert(commands.History, waiting.with(doc{"_id": string(rune('z' - n)), "attempt": int64(5 - n)}))
	}
	byID := func(c store.Command) []string {
		return Map(db.run(c).Documents, func(d bson.D) string { return DecodeAttempt(d).ID })
	}
	claimed, deliveries := []Attempt{twoIDs[0], {ID: "z"}}, []Delivery{{ID: "d", EventID: "e"}}
	for _, c := range []struct{ got, want []string }{
		{byID(commands.ReadClaimed(claimed, "", bson.Timestamp{})), []string{"d", "e"}},
		{byID(commands.ReadClaimed(claimed, "token", bson.Timestamp{})), []string{"d", "e", "a"}},
		{byID(commands.Prefetch(deliveries)), []string{"a", "e"}},
		{byID(commands.LastAttempts(deliveries)), []string{"x", "y", "z"}},
	} {
		if !slices.Equal(c.got, c.want) {
			t.Errorf("found %v, want %v", c.got, c.want)
		}
	}
}
