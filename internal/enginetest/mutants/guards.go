package mutants

import (
	"context"
	"errors"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/pgsim"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim/holes"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/eventclaim"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// guardLease is the claim lease in these workloads.
const guardLease = 30 * time.Second

func (m *Mutant) guardBug() scenarios.Bug {
	bug := scenarios.Bug{Handler: m.Handler}
	if m.Hole != "" {
		bug.Script = func(server *redissim.Server, now time.Time, call *redisport.Call) (redisport.Reply, error) {
			return m.Hole.Run(server, now, guardLease, call)
		}
	}
	if m.Postgres != nil {
		bug.Postgres = func(_ string, inner pgport.DB) pgport.DB { return m.Postgres(inner) }
	}
	return bug
}

// inRedis returns a two-replica workload whose handlers run under a claim in Redis.
func inRedis(do scenarios.Work) scenarios.Workload {
	return scenarios.Workload{Replicas: 2, Guard: scenarios.Redis, GuardLease: guardLease, Topics: []scenarios.TopicLoad{{Do: do}}}
}

// withSweepers is inRedis with sweepers enabled.
func withSweepers(do scenarios.Work) scenarios.Workload {
	w := inRedis(do)
	w.SweepEvery = 5 * time.Second
	return w
}

// shortEngineLease is inRedis with an engine that retries a crashed attempt long before its claim
// expires.
func shortEngineLease() scenarios.Workload {
	w := inRedis(scenarios.Work{})
	w.LockTimeout, w.PollInterval = 2*time.Second, time.Second
	return w
}

func withoutRetries(w scenarios.Workload) scenarios.Workload {
	w.Topics[0].Options.MaxRetries = engine.NoRetries
	return w
}

func inAnyOrder(w scenarios.Workload) scenarios.Workload {
	w.Topics[0].Options = unordered
	return w
}

var inPostgres = scenarios.Workload{Replicas: 2, Guard: scenarios.Postgres}

var inMongoDB = scenarios.Workload{Replicas: 2, Guard: scenarios.MongoDB}

// faultAt returns one fault, injected the first time that any process reaches the point.
func faultAt(kind faults.Kind, position faults.Position, point string, span time.Duration) []faults.Fault {
	return []faults.Fault{{Kind: kind, Process: faults.AnyProcess, Point: point, Position: position, Occurrence: 1, Span: span}}
}

// freezeUntilTakeover freezes an owner at its first heartbeat until its claim is taken over.
var freezeUntilTakeover = faultAt(faults.Freeze, faults.Before, "redis.extend", 45*time.Second)

// ofGuards are the mutants of the guards.
var ofGuards = []Mutant{
	{
		Name:     "complete-by-anyone",
		What:     "COMPLETE does not check the token: a stale owner stores its outcome over another's claim",
		Caught:   "U1",
		Workload: inRedis(scenarios.Work{Time: 40 * time.Second, Stubborn: true}), Faults: freezeUntilTakeover,
		Hole: holes.CompleteByAnyone,
	},
	{
		Name: "release-by-anyone", What: "RELEASE does not check the token: a stale owner frees another's claim", Caught: "U1",
		Workload: inRedis(scenarios.Work{Time: 40 * time.Second, Stubborn: true, FailFirst: 1}),
		Faults:   freezeUntilTakeover, Hole: holes.ReleaseByAnyone,
	},
	{
		Name: "extend-by-anyone", What: "a heartbeat does not check the token", Caught: "U1",
		Workload: inRedis(scenarios.Work{Time: 40 * time.Second, Stubborn: true}), Faults: freezeUntilTakeover, Hole: holes.ExtendByAnyone,
	},
	{
		Name: "sweep-ignores-lease", What: "the sweeper releases the claims of running handlers", Caught: "U1",
		Workload: withSweepers(scenarios.Work{Time: 12 * time.Second}), Hole: holes.SweepIgnoresLease,
	},
	{
		Name: "sweep-ignores-state", What: "the sweeper deletes what was completed after its scan", Caught: "U1",
		Workload: withSweepers(scenarios.Work{Time: 8 * time.Second}),
		Faults:   faultAt(faults.Stall, faults.Before, "redis.sweep", 10*time.Second), Hole: holes.SweepIgnoresState,
	},
	{
		Name: "takeover-at-once", What: "a claim is taken over without checking its lease", Caught: "U1",
		Workload: shortEngineLease(), Faults: faultAt(faults.Crash, faults.After, "redis.claim", 5*time.Second), Hole: holes.TakeoverAtOnce,
	},
	{
		Name: "fence-resets", What: "the fence is a counter that is lost with its record", Caught: "U1",
		Workload: inRedis(scenarios.Work{}), Hole: holes.FenceResets,
		Faults: append(faultAt(faults.RedisFailover, faults.After, protocol.Effect, 0),
			faultAt(faults.Crash, faults.After, protocol.Effect, 5*time.Second)...),
	},
	{
		Name: "in-flight-is-done", What: "a claim counts as a result, so the event of a dead owner is acknowledged", Caught: "U2",
		Workload: inRedis(scenarios.Work{}),
		Faults:   faultAt(faults.Crash, faults.After, "redis.claim", 5*time.Second), Hole: holes.InFlightIsDone,
	},
	{
		Name: "acknowledge-in-flight", What: "an attempt that finds another one in flight succeeds", Caught: "U2",
		Workload: shortEngineLease(), Faults: faultAt(faults.Crash, faults.After, "redis.claim", 5*time.Second),
		Handler: acknowledgeInFlight,
	},
	{
		Name: "late-success", What: "the key of an execution that failed is claimed anew, and a success stored", Caught: "U2",
		Workload: inRedis(scenarios.Work{FailFirst: 1}), Handler: lateSuccess,
	},
	{
		Name: "one-key", What: "the key of a claim does not name the event", Caught: "U3",
		Workload: scenarios.Workload{Replicas: 2, Guard: scenarios.Redis, Topics: []scenarios.TopicLoad{{Events: 2}}}, Hole: holes.OneKey,
	},
	{
		Name: "lease-of-a-day", What: "claims last for a day", Caught: "U4",
		Workload: inRedis(scenarios.Work{}),
		Faults:   faultAt(faults.Crash, faults.After, "redis.claim", 5*time.Second), Hole: holes.LeaseOfADay,
	},
	{
		Name: "lease-and-a-half", What: "claims last longer than the guard's lease", Caught: "U4",
		Workload: inRedis(scenarios.Work{}),
		Faults:   faultAt(faults.Crash, faults.After, "redis.claim", 5*time.Second), Hole: holes.LeaseAndAHalf,
	},
	{
		Name: "heartbeat-releases-failure",
		What: "a claim is released while its handler runs, without a rival, and the handler fails", Caught: "U5",
		Workload: withoutRetries(inRedis(scenarios.Work{Time: 24 * time.Second, FailFirst: 1})), Hole: holes.HeartbeatReleases,
	},
	{
		Name: "heartbeat-releases", What: "a claim is released while its handler runs", Caught: "U5",
		Workload: inRedis(scenarios.Work{Time: 12 * time.Second}), Hole: holes.HeartbeatReleases,
	},
	{
		Name: "run-on-unknown-claim", What: "a handler runs although the reply to its claim was lost", Caught: "U6",
		Workload: inRedis(scenarios.Work{}), Faults: faultAt(faults.LoseReply, faults.Unanswered, "redis.claim", 0), Handler: runAnyway,
	},
	{
		Name: "late-guard-kept", What: "an unanswered claim is released only once, before it arrives", Caught: "U4",
		Workload: shortEngineLease(), Faults: faultAt(faults.LateCommand, faults.Before, "redis.claim", 700*time.Millisecond),
		Source:  []Rewrite{{`over = x.age()+d.pause > lasting`, `over = lasting > 0`}},
		Package: "engine/idempotency",
	},
	{
		Name: "impatient", What: "an attempt that finds another one in flight fails", Caught: "U7",
		Workload: shortEngineLease(), Faults: faultAt(faults.Crash, faults.After, "redis.claim", 5*time.Second), Handler: failOnInFlight,
	},
	{
		Name: "no-heartbeat", What: "leases are not renewed", Caught: "C-I",
		Workload: inAnyOrder(inRedis(scenarios.Work{Time: 100 * time.Second, Stubborn: true})), Hole: holes.NoHeartbeat,
		Faults: faultAt(faults.Refuse, faults.Before, string(protocol.AttemptHeartbeat), time.Minute),
	},
	{
		Name: "no-heartbeat-failure", What: "leases are not renewed, and the overtaken execution fails", Caught: "C-I",
		Workload: inAnyOrder(inRedis(scenarios.Work{Time: 200 * time.Second, Stubborn: true, FailFirst: 1})), Hole: holes.NoHeartbeat,
		Faults: faultAt(faults.Refuse, faults.Before, string(protocol.AttemptHeartbeat), 25*time.Second),
	},
	{
		Name: "store-nothing", What: "COMPLETE is answered and not applied", Caught: "C-II",
		Workload: inRedis(scenarios.Work{}), Hole: holes.StoreNothing,
	},
	{
		Name: "release-on-success", What: "a success frees the key", Caught: "C-II",
		Workload: inRedis(scenarios.Work{}), Hole: holes.ReleaseOnSuccess,
	},
	{
		Name: "reply-before-complete", What: "a handler succeeds before its outcome is stored", Caught: "C-II",
		Workload: inRedis(scenarios.Work{}), Handler: replyFirst,
	},
	{
		Name: "evict-results", What: "Redis evicts results", Caught: "C-II",
		Workload: inRedis(scenarios.Work{}),
		Faults:   faultAt(faults.Crash, faults.After, protocol.HandlerEnd, 5*time.Second), Hole: holes.EvictResults,
	},
	{
		Name: "results-ignored", What: "a completed key can be claimed", Caught: "C-III",
		Workload: inRedis(scenarios.Work{}),
		Faults:   faultAt(faults.Crash, faults.After, protocol.HandlerEnd, 5*time.Second), Hole: holes.ResultsIgnored,
	},
	{
		Name: "called-twice", What: "a handler is called again under its claim although it succeeded", Caught: "C-III",
		Workload: inRedis(scenarios.Work{}), Handler: runTwice,
	},
	{
		Name: "claim-commits-alone", What: "the claim of an event commits before the effect", Caught: "D1",
		Workload: inPostgres, Faults: faultAt(faults.Crash, faults.Before, protocol.Effect, 5*time.Second),
		Postgres: replaceStatement(pgport.ClaimAndRestore, inOwnTransaction),
	},
	{
		Name: "effect-commits-alone", What: "the effect commits before the claim", Caught: "D1",
		Workload: inPostgres, Faults: faultAt(faults.Crash, faults.After, "postgres.commit", 5*time.Second),
		Postgres: replaceStatement(pgsim.Effect, inOwnTransaction),
	},
	{
		Name: "effect-outlives-claim", What: "the effect commits before the claim, and the server loses only the claim", Caught: "D1",
		Workload: inPostgres, Postgres: replaceStatement(pgsim.Effect, inOwnTransaction),
		Faults: append(faultAt(faults.Crash, faults.After, protocol.HandlerEnd, 5*time.Second),
			faults.Fault{
				Kind: faults.PostgresFailover, Process: faults.AnyProcess, Point: "postgres.commit",
				Position: faults.After, Occurrence: 2, Count: 1,
			}),
	},
	{
		Name: "claim-unread", What: "nothing checks whether the claim inserted a row", Caught: "D1",
		Workload: inPostgres, Faults: faultAt(faults.LoseReply, faults.Unanswered, "postgres.commit", 0),
		Postgres: replaceStatement(pgport.ClaimAndRestore, ignoreRowCount),
	},
	{
		Name: "claim-unread-alone", What: "nothing checks whether a claim that commits first inserted a row", Caught: "D2",
		Workload: scenarios.Workload{Replicas: 2, Guard: scenarios.PostgresClaimAlone},
		Faults:   faultAt(faults.Crash, faults.After, protocol.Effect, 5*time.Second),
		Postgres: replaceStatement(pgport.ClaimAndRestore, ignoreRowCount),
	},
	{
		Name: "swept-at-once", What: "claims of events are forgotten before the last redelivery", Caught: "D2",
		Workload: scenarios.Workload{Replicas: 2, Guard: scenarios.PostgresClaimAlone},
		Faults:   faultAt(faults.Crash, faults.After, protocol.Effect, 5*time.Second),
		Postgres: replaceStatement(pgport.ClaimAndRestore,
			func(ctx context.Context, _ pgport.DB, tx pgport.Tx, s *pgport.Statement, args []any) (int64, error) {
				if _, err := tx.Exec(ctx, pgport.Sweep, int64(0), int64(1000)); err != nil {
					return 0, err
				}
				return tx.Exec(ctx, s, args...)
			}),
	},
	{
		Name: "held-is-duplicate", What: "an event that another transaction holds counts as a duplicate", Caught: "D1",
		Workload: inPostgres, Faults: faultAt(faults.Freeze, faults.Before, "postgres.commit", time.Minute),
		Postgres: replaceStatement(pgport.ClaimAndRestore,
			func(ctx context.Context, _ pgport.DB, tx pgport.Tx, s *pgport.Statement, args []any) (int64, error) {
				rows, err := tx.Exec(ctx, s, args...)
				if pgport.HasCode(err, pgport.LockNotAvailable) {
					return 0, nil
				}
				return rows, err
			}),
	},
	{
		Name: "commit-unread", What: "nothing checks whether COMMIT succeeded", Caught: "D1",
		Workload: inPostgres, Faults: faultAt(faults.LoseCall, faults.Before, "postgres.commit", 0),
		Postgres: func(inner pgport.DB) pgport.DB { return &mutatedDB{inner, nil, nil, true} },
	},
	{
		Name: "marker-ignored", What: "an event that has a marker in MongoDB is handled again", Caught: "D1",
		Workload: inMongoDB, Faults: faultAt(faults.Crash, faults.After, protocol.HandlerEnd, 5*time.Second),
		Package: "engine/idempotency/enginemongo", Source: []Rewrite{{`UpsertedCount == 1`, `UpsertedCount <= 1`}},
	},
	{
		Name: "write-outside-transaction", What: "the handler's writes commit without the marker", Caught: "D1",
		Workload: inMongoDB, Faults: faultAt(faults.Crash, faults.After, protocol.Effect, 5*time.Second),
		Package: "engine/idempotency/enginemongo", Source: []Rewrite{{`handle(inside)`, `handle(ctx)`}},
	},
}

// runGuarded runs the handler under the key that engineidem.Handler uses, without waiting.
func runGuarded(
	ctx context.Context, g *idempotency.Guard, event engine.Event[scenarios.Order],
	handler engine.Handler[scenarios.Order],
) error {
	op, err := eventclaim.Op(event.ConsumerGroup, event.Topic, event.ID)
	if err != nil {
		return err
	}
	return eventclaim.Run(ctx, g, op, func(ctx context.Context) error { return handler(ctx, event) })
}

func failOnInFlight(g *idempotency.Guard, handler engine.Handler[scenarios.Order]) engine.Handler[scenarios.Order] {
	return func(ctx context.Context, event engine.Event[scenarios.Order]) error {
		return runGuarded(ctx, g, event, handler)
	}
}

func runTwice(g *idempotency.Guard, handler engine.Handler[scenarios.Order]) engine.Handler[scenarios.Order] {
	return func(ctx context.Context, event engine.Event[scenarios.Order]) error {
		return runGuarded(ctx, g, event, func(ctx context.Context, event engine.Event[scenarios.Order]) error {
			if err := handler(ctx, event); err != nil {
				return err
			}
			return handler(ctx, event)
		})
	}
}

func acknowledgeInFlight(g *idempotency.Guard, handler engine.Handler[scenarios.Order]) engine.Handler[scenarios.Order] {
	return func(ctx context.Context, event engine.Event[scenarios.Order]) error {
		err := runGuarded(ctx, g, event, handler)
		if errors.Is(err, idempotency.ErrInFlight) {
			return nil
		}
		return err
	}
}

// lateSuccess reclaims the key after a failed execution, and stores a success.
func lateSuccess(g *idempotency.Guard, handler engine.Handler[scenarios.Order]) engine.Handler[scenarios.Order] {
	return func(ctx context.Context, event engine.Event[scenarios.Order]) error {
		failure := runGuarded(ctx, g, event, handler)
		if failure == nil {
			return nil
		}
		key := eventclaim.Key(event.ConsumerGroup, event.Topic, event.ID)
		if x, _, err := g.Begin(ctx, idempotency.Op{Key: key}); err == nil {
			_ = x.Complete(ctx, "", claims.Result{Kind: claims.Success})
		}
		return failure
	}
}

func runAnyway(g *idempotency.Guard, handler engine.Handler[scenarios.Order]) engine.Handler[scenarios.Order] {
	return func(ctx context.Context, event engine.Event[scenarios.Order]) error {
		err := runGuarded(ctx, g, event, handler)
		if errors.Is(err, idempotency.ErrUnavailable) {
			return handler(ctx, event)
		}
		return err
	}
}

// replyFirst returns before a background task stores the outcome.
func replyFirst(g *idempotency.Guard, handler engine.Handler[scenarios.Order]) engine.Handler[scenarios.Order] {
	return func(ctx context.Context, event engine.Event[scenarios.Order]) error {
		key := eventclaim.Key(event.ConsumerGroup, event.Topic, event.ID)
		x, stored, err := g.Begin(ctx, idempotency.Op{Key: key})
		if err != nil || stored != nil {
			return err
		}
		if err := handler(x.Context(), event); err != nil {
			_ = x.Release(ctx)
			return err
		}
		h := g.Config().Host
		h.Enter(func() {
			h.Go("complete", func() {
				h.GiveWay(func() { _ = x.Complete(ctx, "", claims.Result{Kind: claims.Success}) })
			})
		})
		return nil
	}
}

// execFunc executes a statement in place of tx.Exec.
type execFunc func(ctx context.Context, db pgport.DB, tx pgport.Tx, statement *pgport.Statement, args []any) (int64, error)

// replaceStatement returns a wrapper that executes one statement with run.
func replaceStatement(statement *pgport.Statement, run execFunc) func(pgport.DB) pgport.DB {
	return func(inner pgport.DB) pgport.DB { return &mutatedDB{inner, statement, run, false} }
}

// inOwnTransaction runs a statement in a separate transaction.
func inOwnTransaction(ctx context.Context, db pgport.DB, _ pgport.Tx, statement *pgport.Statement, args []any) (int64, error) {
	tx, err := db.Begin(ctx, "")
	if err != nil {
		return 0, err
	}
	rows, err := tx.Exec(ctx, statement, args...)
	if err != nil {
		return 0, errors.Join(err, tx.Rollback(ctx))
	}
	return rows, tx.Commit(ctx)
}

// ignoreRowCount reports that the claim inserted a row, whether or not it did.
func ignoreRowCount(ctx context.Context, _ pgport.DB, tx pgport.Tx, statement *pgport.Statement, args []any) (int64, error) {
	_, err := tx.Exec(ctx, statement, args...)
	return 1, err
}

// mutatedDB replaces one statement, or treats a COMMIT with an unknown outcome as successful.
type mutatedDB struct {
	pgport.DB
	statement           *pgport.Statement
	run                 execFunc
	ignoreUnknownCommit bool
}

func (d *mutatedDB) Begin(ctx context.Context, isolation pgport.Isolation) (pgport.Tx, error) {
	tx, err := d.DB.Begin(ctx, isolation)
	if err != nil {
		return nil, err
	}
	return &mutatedTx{tx, d}, nil
}

type mutatedTx struct {
	pgport.Tx
	db *mutatedDB
}

func (t *mutatedTx) Exec(ctx context.Context, statement *pgport.Statement, args ...any) (int64, error) {
	if statement == t.db.statement {
		return t.db.run(ctx, t.db.DB, t.Tx, statement, args)
	}
	return t.Tx.Exec(ctx, statement, args...)
}

func (t *mutatedTx) Commit(ctx context.Context) error {
	err := t.Tx.Commit(ctx)
	if t.db.ignoreUnknownCommit && errors.Is(err, pgport.ErrUnknownOutcome) {
		return nil
	}
	return err
}
