package checkers_test

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim/holes"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// The bounds of the guards' excuses.

func redisFailover(at, clockJump time.Duration) edit {
	return fault(1, at, faults.Fault{Kind: faults.RedisFailover, Span: clockJump})
}

func redisLoss(at time.Duration) edit { return redisFailover(at, 0) }

func postgresLoss(at time.Duration) edit {
	return event(journal.Deleted, 0, at, &journal.Write{Collection: sim.PostgresCollection})
}

// until is the bound of a cause that excuses only what follows it.
func until(t *testing.T, id, reason string, run *journal.Journal, violation string, cause func(time.Duration) edit) bound {
	at := violationIn(t, run, id, violation).Time
	return bound{id, reason, run, violation, edits{cause(at)}, edits{cause(at + tick)}}
}

// duringClaim is the bound of a fault between a lease before a claim and the violation.
func duringClaim(t *testing.T, id string, run *journal.Journal, violation string, claimed time.Duration, worker int) bound {
	b, at := from(id, "fault", run, violation, claimed-lease, worker), violationIn(t, run, id, violation).Time
	b.inside, b.outside = append(b.inside, partition(at, worker)), append(b.outside, partition(at+tick, worker))
	return b
}

func claimBounds(t *testing.T) []bound {
	neverReleases := func(server *redissim.Server, now time.Time, call *redisport.Call) (redisport.Reply, error) {
		if call.Script == redisport.Release {
			return redisport.Reply{"released"}, nil
		}
		return holes.Hole("none").Run(server, now, lease, call)
	}
	kept := recorded(t, scenarios.Workload{Replicas: 2, Guard: scenarios.Redis, PublishAt: 2 * time.Minute},
		scenarios.Bug{Script: neverReleases}, faults.Fault{
			Kind: faults.LateCommand, Process: faults.AnyProcess, Point: "redis.claim",
			Position: faults.Before, Occurrence: 1, Span: 700 * time.Millisecond,
		})
	late := eventsOf(t, kept, journal.FaultStruck)[0]
	impatient := edited(recorded(t, scenarios.Workload{
		Guard: scenarios.Postgres, PublishAt: time.Second, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{FailFirst: 1}}},
	}, scenarios.Bug{}), without(journal.ExecutionStarted))
	started := eventsOf(t, impatient, journal.HandlerStarted)[0].Time
	ofPostgres := func(kind faults.Kind, at time.Duration) edit {
		return fault(1, at, faults.Fault{Kind: kind, Point: "postgres.claim"})
	}
	return []bound{
		{"U4", "fault", mutantRun(t, "lease-and-a-half"), "abandoned claim to expire",
			edits{redisFailover(tick, time.Second)}, edits{redisLoss(tick)}},
		from("U4", "stall", kept, "late claim", late.Time-lease, late.Process),
		duringClaim(t, "U4", kept, "late claim", late.Time, late.Process),
		{"U7", "fault", impatient, "wait for its claim", edits{ofPostgres(faults.Refuse, started)},
			edits{ofPostgres(faults.LoseCall, started), ofPostgres(faults.Refuse, started-tick)}},
	}
}

func overlapBounds(t *testing.T) []bound {
	run := mutantRun(t, "no-heartbeat")
	first := eventsOf(t, run, journal.ExecutionStarted)[0]
	cancelled := func(at time.Duration) edit {
		return copied(journal.Event{
			Kind: journal.ExecutionCancelled, Process: first.Process, Task: first.Task,
			Data: &journal.Attempt{Error: idempotency.ErrLostClaim.Error()},
		}, at)
	}
	paused := from("C-I", "pause", run, "one execution at a time", first.Time-lease, first.Process)
	paused.inside = append(paused.inside, fault(first.Process, first.Time, faults.Fault{Kind: faults.Freeze}))
	paused.outside = append(paused.outside, fault(first.Process, first.Time-tick, faults.Fault{Kind: faults.Freeze}),
		fault(first.Process, first.Time, faults.Fault{Kind: faults.Stall}))

	inPostgres := recorded(t, scenarios.Workload{
		Replicas: 2, Guard: scenarios.Postgres, Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 10 * time.Second}}},
	}, scenarios.Bug{})
	second := eventsOf(t, inPostgres, journal.ExecutionStarted)[0]
	owner := second.Process
	second.Process, second.Task = other(owner), -1
	return []bound{
		paused,
		until(t, "C-I", "data loss", run, "one execution at a time", redisLoss),
		until(t, "C-I", "lost claim", run, "one execution at a time", cancelled),
		duringClaim(t, "C-I", edited(inPostgres, copied(second, second.Time+time.Second)), "one execution at a time", second.Time, owner),
	}
}

func effectBounds(t *testing.T) []bound {
	unstored, twice := mutantRun(t, "store-nothing"), mutantRun(t, "called-twice")
	first, repeated := eventsOf(t, unstored, journal.ExecutionStarted)[0], eventsOf(t, twice, journal.ExecutionStarted)[0]
	window := from("C-III", "known window", twice, "at most one effect", repeated.Time-lease, repeated.Process)
	window.inside = append(window.inside, redisLoss(repeated.Time), partition(repeated.Time, repeated.Process))
	window.outside = append(window.outside, redisLoss(repeated.Time+tick), partition(repeated.Time, other(repeated.Process)))
	stored := recorded(t, scenarios.Workload{
		Replicas: 2, Guard: scenarios.Redis, Topics: []scenarios.TopicLoad{{Events: 2, Pause: 2 * lease}},
	}, scenarios.Bug{})
	late := eventsOf(t, stored, journal.ExecutionStarted)[0]
	late.Task, late.Time = -1, late.Time+lease
	// A pause explains no start that comes within the lease of its claim.
	violationIn(t, edited(stored, copied(late, late.Time-tick), stall(late.Time-tick, late.Process)), "C-II", "a replay of event")
	return []bound{
		from("C-II", "pause", edited(stored, copied(late, late.Time)), "a replay of event", late.Time-lease, late.Process),
		until(t, "C-II", "data loss", unstored, "a stored result", redisLoss),
		from("C-II", "pause", unstored, "a stored result", first.Time-lease, first.Process),
		duringClaim(t, "C-II", unstored, "a stored result", first.Time, first.Process),
		window,
		until(t, "D1", "data loss", mutantRun(t, "commit-unread"), "saw none", postgresLoss),
		until(t, "D2", "data loss", mutantRun(t, "claim-unread-alone"), "at most one effect", postgresLoss),
	}
}
