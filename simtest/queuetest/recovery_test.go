//go:build fencepost_integration

package queuetest_test

// The row "during recovery", with a queue whose reaper first reads and then writes.

import (
	"context"
	"crypto/rand"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const (
	reapsInTwoSteps   bug = "removes an expired lease before it requeues the job"
	reapsByID         bug = "requeues a job whatever has become of it since the scan"
	reapsOnce         bug = "never resets the timer of its reaper"
	panicsIfCallHangs bug = "panics once a call has taken 20 s"
)

// A job is in the list "ready", or has its lease in "leases" and its token in "owners".
const (
	reapedClaim = `local id = redis.call('lpop', 'ready')
if id then redis.call('zadd', 'leases', redis.call('time')[1] + 6, id) redis.call('hset', 'owners', id, ARGV[1]) end
return id`
	reapedFinish = `if redis.call('hget', 'owners', ARGV[1]) ~= ARGV[2] then return 0 end
redis.call('zrem', 'leases', ARGV[1]) redis.call('hdel', 'owners', ARGV[1])
if ARGV[3] == '1' then redis.call('rpush', 'ready', ARGV[1]) end
return 1`
	reapedScan = `local id = redis.call('zrangebyscore', 'leases', 0, redis.call('time')[1], 'limit', 0, 1)[1]
return id and {id, redis.call('hget', 'owners', id)} or {}`
	reapedRequeue = `redis.call('zrem', 'leases', ARGV[1]) redis.call('hdel', 'owners', ARGV[1])
return redis.call('rpush', 'ready', ARGV[1])`
)

var reapedClaims = queuetest.Claims{
	Delivery: queuetest.AtLeastOnce, Recovery: 12 * time.Second, LongestJob: 4 * time.Second, OneNextAttempt: true,
}

func openReaped(b bug) func(*simtest.World) queuetest.Queue {
	return func(w *simtest.World) queuetest.Queue {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, ReadTimeout: -1}
		return queuetest.Queue{
			Enqueue: func(ctx context.Context, _ *simtest.Process, id string) error {
				db := redis.NewClient(new(options))
				defer db.Close()
				return db.RPush(ctx, "ready", id).Err()
			},
			Work: func(ctx context.Context, _ *simtest.Process, handle queuetest.Handler) error {
				db := redis.NewClient(new(options))
				go func() {
					if b == reapsOnce && pause(ctx, 15*time.Second) {
						reap(ctx, db, b)
						return
					}
					for pause(ctx, 2*time.Second) {
						reap(ctx, db, b)
					}
				}()
				for pause(ctx, time.Second) {
					runNext(ctx, db, b, handle)
				}
				return nil
			},
		}
	}
}

func runNext(ctx context.Context, db *redis.Client, b bug, handle queuetest.Handler) {
	if b == panicsIfCallHangs {
		defer time.AfterFunc(20*time.Second, func() { panic("a call hangs") }).Stop()
	}
	token := rand.Text()
	id, err := db.Eval(ctx, reapedClaim, nil, token).Text()
	if err != nil {
		return
	}
	failed := handle(ctx, id) != nil
	db.Eval(context.Background(), reapedFinish, nil, id, token, failed) // or else the lease expires
}

func reap(ctx context.Context, db *redis.Client, b bug) {
	expired, _ := db.Eval(ctx, reapedScan, nil).StringSlice()
	if len(expired) == 0 {
		return
	}
	id, token := expired[0], expired[1]
	switch b {
	case reapsInTwoSteps:
		if removed, _ := db.Eval(ctx, reapedFinish, nil, id, token, false).Bool(); removed {
			db.RPush(ctx, "ready", id)
		}
	case reapsByID:
		db.Eval(ctx, reapedRequeue, nil, id)
	default:
		db.Eval(ctx, reapedFinish, nil, id, token, true)
	}
}

func TestCorrectReaperPassesTheRowOfRecovery(t *testing.T) {
	long.Only(t)
	report := explore(t, tableOnly, reapedClaims, openReaped(none))
	mustPass(t, report)
	for _, column := range []string{"crash", "no restart", "SIGTERM", "freeze", "stalled call", "partition", "lost request", "lost reply"} {
		wantLabel(t, report, "during recovery", column, "ok")
	}
}

func TestRowOfRecoveryFindsTheBugsOfAReaper(t *testing.T) {
	for _, c := range []struct {
		bug                      bug
		kind                     faults.Kind
		invariant, column, label string
	}{
		{reapsInTwoSteps, faults.Crash, queuetest.JobsEnd, "crash", "LOST"},
		{reapsInTwoSteps, faults.LoseCall, queuetest.JobsEnd, "lost request", "LOST"},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			report := explore(t, only(faults.Crash, c.kind), reapedClaims, openReaped(c.bug))
			wantLabel(t, report, "during recovery", c.column, c.label)
			plan := report.CrashTable.Cell("during recovery", c.column).FullPlan
			replay := explore(t, simtest.Options{Plan: plan}, reapedClaims, openReaped(c.bug))
			if len(replay.Failures) != 1 || replay.Failures[0].Violation.Property != c.invariant {
				t.Errorf("only %q may find it, but the cell's plan gives %v", c.invariant, replay.Failures)
			}
		})
	}
}

// The queue does not keep NoOverlap in the other rows, so only the twins' cell tells them apart.
func TestLateWriteOfAReaperMeetsTheNextAttempt(t *testing.T) {
	claims := reapedClaims
	claims.NoOverlap = true
	for b, label := range map[bug]string{none: "ok", reapsByID: "OVERLAP"} {
		wantLabel(t, explore(t, only(faults.Crash, faults.Freeze), claims, openReaped(b)), "during recovery", "freeze", label)
	}
}

func TestReaperThatRunsOnlyOnceLosesALaterJob(t *testing.T) {
	wantLabel(t, explore(t, only(faults.Crash), reapedClaims, openReaped(reapsOnce)), "in the handler", "no restart", "LOST")
}

func TestRowOfRecoverySaysWhyItHasNoRuns(t *testing.T) {
	wantLabel(t, explore(t, only(faults.LoseCall), reapedClaims, openReaped(reapsInTwoSteps)), "during recovery", "lost request", "off")
	// Its one command claims a job, and takes it over too.
	wantLabel(t, explore(t, only(faults.Crash), toyClaims, openToy(none, 4)), "during recovery", "crash", "-")
	// The first crash alone loses the job.
	report := explore(t, only(faults.Crash), toyClaims, openToy(acknowledgesFirst, 4))
	wantLabel(t, report, "during recovery", "crash", "not run")
	mustContain(t, report.CrashTable.String(), "not checked: all claims during recovery")
}

func TestHungCallExcusesNoPanic(t *testing.T) {
	report := explore(t, only(faults.Stall), reapedClaims, openReaped(panicsIfCallHangs))
	wantLabel(t, report, "claimed", "hung call", "FAILS")
	if report.Status != simtest.Failed {
		t.Errorf("the status is %s", report.Status)
	}
}
