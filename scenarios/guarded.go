package scenarios

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// guarded are the scenarios of handlers under a guard: one for each crash window.
var guarded = []Scenario{
	{
		Name:  "idem-crash-after-claim",
		Title: "Redis: the worker dies after it claimed the event, before the effect",
		Story: "The claim is orphaned. The next attempt waits until its lease has expired, and " +
			"takes it over. The effect happens for the first time.",
		Workload: Workload{Guard: Redis},
		Faults:   []faults.Fault{crash("redis.claim", faults.After)},
		Expect:   afterLostExecution(0, 0, 1, 1),
	},
	{
		Name:  "idem-crash-after-effect",
		Title: "Redis: the worker dies after the effect, before the result is stored",
		Story: "A claim in Redis cannot close this window: the customer is charged, and nothing " +
			"records it. The next attempt takes the claim over and charges again. Only an " +
			"idempotent receiver or a transaction prevents that: try --guard postgres.",
		Workload: Workload{Guard: Redis},
		Faults:   []faults.Fault{crash(protocol.Effect, faults.After)},
		Expect:   afterLostExecution(1, 1, 2, 2),
	},
	{
		Name:  "idem-crash-after-complete",
		Title: "Redis: the worker dies after the result is stored, before it acknowledges",
		Story: "The next attempt replays the stored result without calling the handler, so the " +
			"customer is charged once. With --guard none no result is stored, and the crash " +
			"is not triggered: see crash-after-side-effect.",
		Workload: Workload{Guard: Redis},
		Faults:   []faults.Fault{crash("redis.complete", faults.After)},
		Expect:   afterLostExecution(1, 1, 1, 1),
	},
	{
		Name:  "idem-stale-owner-wakes",
		Title: "Redis: an owner is paused beyond its lease, and wakes right before its effect",
		Story: "The process freezes for two minutes, and its leases expire. Another worker takes " +
			"the claim over, charges the customer and stores the result. Then the first " +
			"resumes and charges too; only its result is refused. No lease can prevent this: " +
			"see idem-stale-owner-fenced.",
		Workload: Workload{Guard: Redis, Standby: 1, Topics: []TopicLoad{{Do: Work{Stubborn: true}}}},
		Faults:   []faults.Fault{freezeBeforeEffect},
		Expect:   afterStaleOwner(2),
	},
	{
		Name:  "idem-stale-owner-fenced",
		Title: "Redis: a paused owner wakes, and the receiver checks its fencing token",
		Story: "Each effect carries its claim's fencing token, which grows with every owner. " +
			"When the first owner resumes, the receiver has seen a larger token and refuses " +
			"it. The customer is charged once.",
		Workload: Workload{Guard: Redis, Standby: 1, Topics: []TopicLoad{{Do: Work{Stubborn: true, Fenced: true}}}},
		Faults:   []faults.Fault{freezeBeforeEffect},
		Expect:   afterStaleOwner(1),
	},
	{
		Name:  "idem-sweeper-races-handler",
		Title: "Redis: a sweeper reads a claim, and stalls until the result is stored",
		Story: "Sweepers scan for expired claims every 5 s. One finds the claim of a running " +
			"handler, and stalls. The handler stores its result, and its process dies before " +
			"it acknowledges. The late sweep rechecks the record and keeps it, so the next " +
			"attempt gets a replay.",
		Workload: Workload{Guard: Redis, SweepEvery: 5 * time.Second, Topics: []TopicLoad{{Do: Work{Time: 8 * time.Second}}}},
		Faults: []faults.Fault{
			{
				Kind: faults.Stall, Process: faults.AnyProcess, Point: "redis.sweep", Position: faults.Before,
				Occurrence: 1, Span: 10 * time.Second,
			},
			crash(protocol.HandlerEnd, faults.After),
		},
		Expect: afterLostExecution(1, 1, 1, 1),
	},
	{
		Name:  "idem-redis-failover",
		Title: "Redis: a failover loses the result, and the worker dies",
		Story: "The promoted replica lacks the stored result, and the worker dies before it " +
			"acknowledges. The next attempt finds an orphaned claim, and charges the customer " +
			"again. Compare --guard postgres.",
		Workload: Workload{Guard: Redis},
		Faults: []faults.Fault{
			{Kind: faults.RedisFailover, Process: faults.AnyProcess, Point: "redis.complete", Position: faults.After, Occurrence: 1},
			crash(protocol.HandlerEnd, faults.After),
		},
		Expect: afterLostExecution(1, 1, 2, 2),
	},
	{
		Name:  "idem-claim-outlives-retries",
		Title: "Redis: a dead worker's claim lasts longer than the retries of the event",
		Story: "The engine's lease is 2 s here and the claim's 30 s: after the worker's death all retries would " +
			"be over before the claim has lapsed. The next attempt waits for it instead of failing, and no " +
			"retry is spent.",
		Workload: Workload{Guard: Redis, LockTimeout: 2 * time.Second, PollInterval: time.Second},
		Faults:   []faults.Fault{crash("redis.claim", faults.After)},
		Expect:   afterLostExecution(0, 0, 1, 1),
	},
	{
		Name:  "idem-redis-away",
		Title: "Redis: the server is unavailable for a minute",
		Story: "Redis refuses every claim. The attempt keeps trying while the engine renews its " +
			"lease. An outage is not a handler error, so no retry is spent.",
		Workload: Workload{Guard: Redis},
		Faults: []faults.Fault{{
			Kind: faults.Refuse, Process: faults.AnyProcess, Point: "redis.claim", Position: faults.Before,
			Occurrence: 1, Span: time.Minute,
		}},
		Expect: func(v Variant) Expectation {
			expected := once(v)
			expected.Executions = 1
			return expected
		},
	},
	{
		Name:  "pg-claim-outside-transaction",
		Title: "PostgreSQL: the claim commits alone, and the worker dies before the effect: THE EVENT IS LOST",
		Story: "ConsumeAtMostOnce commits the claim and then calls the handler. The worker dies in between. The " +
			"next attempt finds a duplicate, the delivery ends as a success, and the customer is never " +
			"charged. This is what the scenario expects: see pg-claim-inside-transaction for the cure.",
		Workload: Workload{Guard: PostgresClaimAlone},
		Faults:   []faults.Fault{crash(protocol.Effect, faults.Before)},
		Expect:   afterLostExecution(1, 0, 1, 0),
	},
	{
		Name:  "pg-claim-inside-transaction",
		Title: "PostgreSQL: the same crash, with claim and effect in one transaction",
		Story: "Consume makes claim, effect and COMMIT one transaction. The worker dies in the middle of it, " +
			"PostgreSQL rolls it back, and the next attempt does everything: the effect happens exactly once.",
		Workload: Workload{Guard: Postgres},
		Faults:   []faults.Fault{crash(protocol.Effect, faults.Before)},
		Expect:   afterLostExecution(1, 0, 2, 1),
	},
	{
		Name:  "pg-lost-commit",
		Title: "PostgreSQL: the reply to COMMIT is lost",
		Story: "The transaction is committed and the worker does not know: its attempt fails. The retry finds " +
			"the claim, takes the event for a duplicate, and acknowledges it.",
		Workload: Workload{Guard: Postgres},
		Faults: []faults.Fault{{
			Kind: faults.LoseReply, Process: faults.AnyProcess, Point: "postgres.commit", Position: faults.Unanswered, Occurrence: 1,
		}},
		Expect: afterFailedCommit(1, 1),
	},
	{
		Name:  "pg-failover",
		Title: "PostgreSQL: a standby takes over in the middle of the transaction",
		Story: "The primary fails after the claim and the effect, before COMMIT. The synchronous " +
			"standby has every commit, and nothing of this transaction. The attempt fails, " +
			"and the retry does everything: the effect happens exactly once.",
		Workload: Workload{Guard: Postgres},
		Faults: []faults.Fault{{
			Kind: faults.PostgresFailover, Process: faults.AnyProcess, Point: "postgres.commit", Position: faults.Before, Occurrence: 1,
		}},
		Expect: afterFailedCommit(0, 2),
	},
	{
		Name:  "pg-failover-forgets",
		Title: "PostgreSQL: a failover loses the commit, and the worker dies",
		Story: "An asynchronous standby without the commit is promoted, and the worker dies " +
			"before it acknowledges. Claim and effect are lost together, so the next attempt " +
			"repeats both, and there is one effect. After an acknowledgement there would be " +
			"none: only a synchronous standby prevents that.",
		Workload: Workload{Guard: Postgres},
		Faults: []faults.Fault{
			{
				Kind: faults.PostgresFailover, Process: faults.AnyProcess, Point: "postgres.commit",
				Position: faults.After, Occurrence: 1, Count: 1,
			},
			crash(protocol.HandlerEnd, faults.After),
		},
		Expect: afterLostExecution(1, 0, 2, 1),
	},
	{
		Name:  "pg-frozen-transaction",
		Title: "PostgreSQL: a process freezes for five minutes with its transaction open",
		Story: "The process freezes at COMMIT, while its transaction locks the claim. The next " +
			"attempt waits, a second at a time, and spends no retry. The process resumes and " +
			"commits, and the waiting attempt finds a duplicate.",
		Workload: Workload{Guard: Postgres, Standby: 1},
		Faults: []faults.Fault{{
			Kind: faults.Freeze, Process: faults.AnyProcess, Point: "postgres.commit", Position: faults.Before,
			Occurrence: 1, Span: 5 * time.Minute,
		}},
		Expect: afterLostExecution(1, 1, 1, 1),
	},
}

// freezeBeforeEffect freezes the process for two minutes right before its effect.
var freezeBeforeEffect = faults.Fault{
	Kind: faults.Freeze, Process: faults.AnyProcess, Point: protocol.Effect, Position: faults.Before, Occurrence: 1, Span: 2 * time.Minute,
}

// afterStaleOwner expects a takeover from a frozen owner, with the given total of effects.
func afterStaleOwner(effects int) func(Variant) Expectation {
	return func(v Variant) Expectation {
		expected := afterLostExecution(1, 1, 2, effects)(v)
		if !v.AtMostOnce() {
			expected.Reported = idempotency.ErrLostClaim.Error()
		}
		return expected
	}
}

// afterFailedCommit expects the first attempt to fail at COMMIT, leaving the given effects. If the
// event is redelivered, there are totalExecutions executions and one effect.
func afterFailedCommit(effects, totalExecutions int) func(Variant) Expectation {
	return func(v Variant) Expectation {
		if v.AtMostOnce() {
			return Expectation{Starts: 1, Executions: 1, Effects: effects, Attempts: []string{engine.CodeHandlerError}, Status: "error"}
		}
		return Expectation{
			Starts: 2, Executions: totalExecutions, Effects: 1, Attempts: []string{engine.CodeHandlerError, "success"},
			Status: "success",
		}
	}
}

// afterLostExecution expects the first worker to be lost after the given executions and effects.
// The totals apply if the event is redelivered.
func afterLostExecution(executions, effects, totalExecutions, totalEffects int) func(Variant) Expectation {
	return func(v Variant) Expectation {
		expected := afterLostWorker(1, 0)(v)
		expected.Executions, expected.Effects = totalExecutions, totalEffects
		if v.AtMostOnce() {
			expected.Executions, expected.Effects = executions, effects
		}
		return expected
	}
}
