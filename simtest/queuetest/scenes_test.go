//go:build fencepost_integration

package queuetest_test

// The scenes, the checkup and the claims for production, each with a bug that it finds.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// basicClaims are those that need no change of an adapter.
var basicClaims = queuetest.Claims{Delivery: queuetest.AtLeastOnce, Recovery: poolClaims.Recovery, Fencing: true, OneNextAttempt: true}

func openPoolFor(claims queuetest.Claims, b bug) func(*simtest.World) queuetest.Queue {
	if claims.Delays {
		return openPool(b)
	}
	return withoutDelays(openPool(b))
}

func with(change func(*queuetest.Claims)) queuetest.Claims {
	claims := basicClaims
	change(&claims)
	return claims
}

// checking is only, but lets the checkup stop a worker. Crashes and SIGTERM still hit few places.
func checking(kind faults.Kind) simtest.Options {
	stops := []faults.Kind{faults.Crash, faults.Terminate}
	options := only(append(stops, kind)...)
	if !slices.Contains(stops, kind) {
		options.Exclude = []simtest.Exclusion{{Peer: "redis", Kinds: stops}}
	}
	return options
}

func TestCorrectPoolKeepsAndExercisesEveryClaim(t *testing.T) {
	long.Only(t)
	report := explore(t, tableOnly, poolClaims, openPool(none))
	mustPass(t, report)
	if notes := report.CrashTable.Notes(); report.Status != simtest.Passed || len(notes) > 0 || len(report.CrashTable.Claims) != 13 {
		t.Errorf("%s %q, with the claims %v and the notes %q", report.Status, report.Reasons, report.CrashTable.Claims, notes)
	}
}

func TestOtherDesignsAreNotAccused(t *testing.T) {
	long.Only(t)
	withSlots := with(func(c *queuetest.Claims) { c.Slots = poolSlots })
	for design, claims := range map[bug]queuetest.Claims{standsBy: withSlots, prefetches: withSlots, batches: basicClaims} {
		t.Run(string(design), func(t *testing.T) {
			mustPass(t, explore(t, only(faults.Crash, faults.Terminate), claims, openPoolFor(claims, design)))
		})
	}
}

func TestEachSceneFindsItsBug(t *testing.T) {
	drains := with(func(c *queuetest.Claims) { c.Drain = poolDrain })
	delays := with(func(c *queuetest.Claims) { c.Delays = true })
	slots := with(func(c *queuetest.Claims) { c.Slots = poolSlots })
	panics := slots
	panics.SurvivesPanics = true
	keeps := with(func(c *queuetest.Claims) {
		c.KeepsJobs = true
		c.OneNextAttempt = false
	})
	timesOut := with(func(c *queuetest.Claims) { c.CallTimeout = 5 * time.Second })
	for i, c := range []struct {
		bug                              bug
		claims                           queuetest.Claims
		kind                             faults.Kind
		invariant, window, column, label string
	}{
		{reapsOneOfMany, basicClaims, faults.Crash, queuetest.JobsEnd, "in a backlog", "crash", "LOST"},
		{reapsFirstPage, basicClaims, faults.Crash, queuetest.JobsEnd, "in a backlog", "no restart", "LATE"},
		{startTakesAll, basicClaims, faults.Crash, queuetest.OneNextAttempt, "in a backlog", "crash", "FORKED"},
		{fetcherDies, basicClaims, faults.LoseCall, queuetest.LaterJobsRun, "claimed", "lost request", "HALTED"},
		{reaperDies, basicClaims, faults.LoseCall, queuetest.JobsEnd, "at start-up", "lost request", "LOST"},
		{startIgnoresError, basicClaims, faults.LoseCall, queuetest.LaterJobsRun, "at start-up", "lost request", "HALTED"},
		{shutdownHangs, basicClaims, faults.Terminate, "no process deadlocks", "in the handler", "SIGTERM", "FAILS"},
		{waitsForEver, timesOut, faults.Stall, queuetest.LaterJobsRun, "claimed", "hung call", "HALTED"},
		{cancelsAtOnce, drains, faults.Terminate, queuetest.Drains, "in the handler", "SIGTERM", "ABORTED"},
		{recordsNoneAtStop, drains, faults.Terminate, queuetest.Drains, "in the handler", "SIGTERM", "ABORTED"},
		{panicLeaksSlot, panics, faults.SetClock, queuetest.HasItsSlots, "after a panic", "no fault", "UNFILLED"},
		{hasNoLimit, slots, faults.SetClock, queuetest.HasItsSlots, "in a backlog", "no fault", "CROWDED"},
		{dropsDelayed, delays, faults.SetClock, queuetest.JobsEnd, "while delayed", "no fault", "LOST"},
		{runsDelayedEarly, delays, faults.SetClock, queuetest.NotEarly, "while delayed", "no fault", "EARLY"},
		{renewalDrifts, keeps, faults.Latency, queuetest.KeepsJobs, "in a long job", "latency", "EVICTED"},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			long.MostCases(t, i)
			open := openPoolFor(c.claims, c.bug)
			options := only(c.kind)
			if c.label == "HALTED" || c.bug == reaperDies || c.bug == panicLeaksSlot {
				options = checking(c.kind)
			}
			report := explore(t, options, c.claims, open)
			wantLabel(t, report, c.window, c.column, c.label)
			replay := explore(t, simtest.Options{Plan: report.CrashTable.Cell(c.window, c.column).FullPlan}, c.claims, open)
			if len(replay.Failures) != 1 || replay.Failures[0].Violation.Property != c.invariant {
				t.Errorf("only %q may find it, but the cell's plan gives %v", c.invariant, replay.Failures)
			}
		})
	}
}

func TestHungCallBreaksNothingWithoutTheClaim(t *testing.T) {
	report := explore(t, checking(faults.Stall), basicClaims, openPoolFor(basicClaims, waitsForEver))
	mustPass(t, report)
	wantLabel(t, report, "claimed", "hung call", "halted")
}

func TestSceneThatFailsWithoutFaultsCostsOnlyItsRow(t *testing.T) {
	claims := with(func(c *queuetest.Claims) { c.Delays = true })
	report := explore(t, only(faults.LoseReply), claims, openPool(dropsDelayed))
	wantLabel(t, report, "while delayed", "lost reply", "not run")
	wantLabel(t, report, "claimed", "lost reply", "ok")
	mustContain(t, simtest.Describe(&report.Failures[0]), `This happens without any fault, with Options{Seed: 1, Plan: "scene delay"}`)
}

func TestShortHandlersLeaveSlotsUnchecked(t *testing.T) {
	claims := listClaims
	claims.Slots = 2
	claims.LongestJob = 2 * time.Second
	report := explore(t, only(faults.SetClock), claims, list{}.open)
	mustPass(t, report)
	mustContain(t, report.CrashTable.String(), "without any fault: unfilled", "not checked: Slots: 2", "raise LongestJob")
}

func TestFencingIsExercisedInSpiteOfLongestJob(t *testing.T) {
	claims := toyClaims
	claims.LongestJob = 2 * time.Second
	report := explore(t, only(faults.Freeze), claims, openToy(none, 4))
	mustPass(t, report)
	if text := report.CrashTable.String(); strings.Contains(text, "not checked: Fencing") {
		t.Error(text)
	}
	wantLabel(t, explore(t, only(faults.Freeze), claims, openToy(unfencedSuccess, 4)), "after the effect", "freeze", "UNFENCED")
}

func TestClaimThatNoRunExercisesIsNamedWithItsSetting(t *testing.T) {
	claims := toyClaims
	claims.MaxAttempts = 2
	report := explore(t, only(faults.Freeze), claims, openToy(none, 2))
	mustPass(t, report)
	notes := report.CrashTable.Notes()
	if len(notes) != 3 {
		t.Fatal(notes)
	}
	mustContain(t, notes[0], "not checked: Recovery of each worker alone", "its crash or SIGTERM")
	mustContain(t, notes[1], "not checked: Fencing", "which MaxAttempts: 2 prevents")
	mustContain(t, notes[2], "not checked: WellBehaved at the last SIGTERM")
}

func TestCellWithAnExcludedPlanIsPartial(t *testing.T) {
	options := only(faults.SetClock)
	options.Exclude = []simtest.Exclusion{{Process: "worker-2"}}
	report := explore(t, options, listClaims, list{}.open)
	wantLabel(t, report, "in the handler", "clock skew", "partial")
	wantLabel(t, report, "during enqueue", "clock skew", "ok")
}

// onRedis adapts a queue that polls once a second.
func onRedis(enqueue func(context.Context, *redis.Client, string) error, poll func(context.Context, *redis.Client, queuetest.Handler)) func(*simtest.World) queuetest.Queue {
	return func(w *simtest.World) queuetest.Queue {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1}
		return queuetest.Queue{
			Enqueue: func(ctx context.Context, _ *simtest.Process, id string) error {
				db := redis.NewClient(new(options))
				defer db.Close()
				return enqueue(ctx, db, id)
			},
			Work: func(ctx context.Context, _ *simtest.Process, handle queuetest.Handler) error {
				for db := redis.NewClient(new(options)); pause(ctx, time.Second); {
					poll(ctx, db, handle)
				}
				return nil
			},
		}
	}
}

func push(ctx context.Context, db *redis.Client, id string) error {
	return db.RPush(ctx, "jobs", id).Err()
}

func TestHarmWithoutAFaultIsNotBlamedOnFaults(t *testing.T) {
	claimsNothing := func(ctx context.Context, db *redis.Client, handle queuetest.Handler) {
		for _, id := range db.LRange(ctx, "jobs", 0, 0).Val() {
			if handle(ctx, id) == nil {
				db.LRem(ctx, "jobs", 0, id)
			}
		}
	}
	claims := queuetest.Claims{Delivery: queuetest.AtLeastOnce, Recovery: 5 * time.Second, LongestJob: 2 * time.Second}
	report := explore(t, only(faults.LoseReply), claims, onRedis(push, claimsNothing))
	mustPass(t, report)
	wantLabel(t, report, "claimed", "no fault", "forked")
	wantLabel(t, report, "claimed", "lost reply", "same")
	mustContain(t, report.CrashTable.String(), "\nwithout any fault: forked, overlap, twice. For example, ")
}

func TestBestEffortMayLoseAJobOnlyToAFault(t *testing.T) {
	open := func(retries bool) func(*simtest.World) queuetest.Queue {
		return onRedis(push, func(ctx context.Context, db *redis.Client, handle queuetest.Handler) {
			if id := db.LPop(ctx, "jobs").Val(); id != "" && handle(ctx, id) != nil && retries {
				db.RPush(ctx, "jobs", id)
			}
		})
	}
	claims := queuetest.Claims{Delivery: queuetest.BestEffort, Recovery: 5 * time.Second}
	report := explore(t, tableOnly, claims, open(true))
	mustPass(t, report)
	wantLabel(t, report, "in the handler", "crash", "dropped")
	if report := explore(t, tableOnly, claims, open(false)); len(report.Failures) == 0 || report.Failures[0].Violation.Property != queuetest.JobsEnd {
		t.Errorf("a queue that never retries has %s", report.Status)
	}
}

func TestQueueThatAClockStepStopsFails(t *testing.T) {
	// It takes a job from the future for a corrupt one, and waits for an operator. Without the
	// checkup that looks like one dropped job after the other, which AtMostOnce allows.
	stamp := func(ctx context.Context, db *redis.Client, id string) error {
		return db.ZAdd(ctx, "jobs", redis.Z{Member: id, Score: float64(time.Now().Unix())}).Err()
	}
	open := onRedis(stamp, func(ctx context.Context, db *redis.Client, handle queuetest.Handler) {
		if db.ZCount(ctx, "jobs", "-inf", "+inf").Val() == 0 || db.Exists(ctx, "paused").Val() == 1 {
			return
		}
		for _, job := range db.ZPopMin(ctx, "jobs").Val() {
			if job.Score > float64(time.Now().Unix()) {
				db.Set(ctx, "paused", 1, 0)
			} else {
				_ = handle(ctx, job.Member.(string)) // there is no retry
			}
		}
	})
	report := explore(t, only(faults.SetClock), listClaims, open)
	wantLabel(t, report, "during enqueue", "clock skew", "LOST")
	withoutScene := simtest.Options{Plan: "set-clock process=producer point=time.1s span=30s"}
	if report := explore(t, withoutScene, listClaims, open); report.Status != simtest.Failed {
		t.Errorf("the plan without a scene has %s", report.Status)
	}
}

func TestWorkerThatTheAdapterLeavesIdleIsNotHalted(t *testing.T) {
	report := explore(t, only(faults.LoseCall, faults.SetClock), listClaims, func(w *simtest.World) queuetest.Queue {
		queue := list{retries: -1}.open(w)
		work := queue.Work
		queue.Work = func(ctx context.Context, p *simtest.Process, handle queuetest.Handler) error {
			if p.Name() == "worker-1" {
				return work(ctx, p, handle)
			}
			<-ctx.Done()
			return nil
		}
		return queue
	})
	mustPass(t, report)
}

func TestStopInTheCheckupIsNoDuplicate(t *testing.T) {
	// It records its jobs only every 4 s, and not at its stop. Until then they have a lease.
	const claim = `local now = redis.call('time')[1]
local id = redis.call('zrangebyscore', 'jobs', 0, now, 'limit', 0, 1)[1]
if id then redis.call('zadd', 'jobs', now + 8, id) end
return id`
	add := func(ctx context.Context, db *redis.Client, id string) error {
		return db.ZAdd(ctx, "jobs", redis.Z{Member: id}).Err()
	}
	open := onRedis(add, func(ctx context.Context, db *redis.Client, handle queuetest.Handler) {
		if id, err := db.Eval(ctx, claim, nil).Text(); err == nil && handle(ctx, id) == nil {
			time.AfterFunc(4*time.Second, func() { db.ZRem(ctx, "jobs", id) })
		}
	})
	claims := queuetest.Claims{Delivery: queuetest.AtLeastOnce, Recovery: 12 * time.Second, LongestJob: 2 * time.Second, OneNextAttempt: true}
	mustPass(t, explore(t, checking(faults.LoseReply), claims, open))
}

func TestWorkerWhoseStopHaltsTheOtherFailsWithoutAFault(t *testing.T) {
	open := func(w *simtest.World) queuetest.Queue {
		queue, stopped := list{}.open(w), false // stands for a message to all workers
		work := queue.Work
		queue.Work = func(ctx context.Context, p *simtest.Process, handle queuetest.Handler) error {
			defer func() { stopped = true }()
			return work(ctx, p, func(ctx context.Context, id string) error {
				if stopped {
					return nil
				}
				return handle(ctx, id)
			})
		}
		return queue
	}
	report := explore(t, checking(faults.SetClock), listClaims, open)
	wantLabel(t, report, "claimed", "no fault", "HALTED")
	wantLabel(t, report, "claimed", "clock skew", "same")
	mustPass(t, explore(t, only(faults.SetClock, faults.Crash), listClaims, open)) // SIGTERM is left out
}

func TestWorkerThatNoLongerRenewsMeetsItsRival(t *testing.T) {
	claims := toyClaims
	claims.OneNextAttempt = false
	wantLabel(t, explore(t, checking(faults.LoseCall), claims, openToy(renewerDies, 4)), "after the effect", "lost request", "OVERLAP")
}

func TestOwnChecksSeeTheJobsOfTheSequenceInEveryScene(t *testing.T) {
	mustPass(t, explore(t, only(faults.SetClock), toyClaims, func(w *simtest.World) queuetest.Queue {
		queue, failures := openToy(none, 4)(w), map[string]int{}
		work := queue.Work
		queue.Work = func(ctx context.Context, p *simtest.Process, handle queuetest.Handler) error {
			return work(ctx, p, func(ctx context.Context, id string) error {
				err := handle(ctx, id)
				if err != nil {
					failures[id]++
				}
				return err
			})
		}
		w.Finally("the second job fails once, and the third always", func() error {
			if failures["job-2"] != 1 || failures["job-3"] != 4 {
				return fmt.Errorf("the failures are %v", failures)
			}
			return nil
		})
		return queue
	}))
}

func TestUnknownSceneIsNamed(t *testing.T) {
	_, err := queuetest.Explore(simtest.Options{Plan: "scene delay"}, listClaims, list{}.open)
	if !errors.Is(err, simtest.ErrInvalid) {
		t.Fatal(err)
	}
	mustContain(t, err.Error(), `the scene "delay"`, `"backlog"`)
	_, err = simtest.Explore(simtest.Options{Plan: "scene backlog"}, func(*simtest.World) {})
	if !errors.Is(err, simtest.ErrInvalid) || !strings.Contains(err.Error(), "only for queuetest, locktest and servicetest") {
		t.Error(err)
	}
}

func TestFaultBeforeAClaimUsesUpNoAttempt(t *testing.T) {
	claims := toyClaims
	claims.MaxAttempts = 2
	options := only(faults.Crash, faults.LoseCall, faults.LoseReply)
	mustPass(t, explore(t, options, claims, openToy(none, 2)))
	wantLabel(t, explore(t, options, claims, openToy(retriesInTwoSteps, 2)), "after an error", "crash", "LOST")
}
