//go:build fencepost_integration

package queuetest_test

// The edges of the judge: few attempts, short claims, limits and accepted findings.

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/queuetest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

// list is a queue that pops each job once. Its zero value is correct.
type list struct {
	retries int // of the producer's client
	// stopsAll makes all workers give up for good once one of them has had an error.
	stopsAll bool
	// timeout, if set, ends each handler's context.
	timeout time.Duration
	// batches makes a worker pop until the list is empty, before it runs the jobs.
	batches bool
	// scripted makes the producer use another command.
	scripted bool
}

var listClaims = queuetest.Claims{Delivery: queuetest.AtMostOnce, Recovery: 5 * time.Second}

func (q list) open(w *simtest.World) queuetest.Queue {
	addr := simredis.New(w, simredis.Options{}).Addr()
	client := func(retries int) *redis.Client {
		return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: retries, ReadTimeout: time.Second})
	}
	return queuetest.Queue{
		Enqueue: func(ctx context.Context, _ *simtest.Process, id string) error {
			db := client(q.retries)
			defer db.Close()
			if q.scripted {
				return db.Eval(ctx, "return redis.call('rpush', 'jobs', ARGV[1])", nil, id).Err()
			}
			return db.RPush(ctx, "jobs", id).Err()
		},
		Work: func(ctx context.Context, _ *simtest.Process, handle queuetest.Handler) error {
			for db := client(-1); ctx.Err() == nil; time.Sleep(300 * time.Millisecond) {
				if q.stopsAll && db.Exists(ctx, "stopped").Val() == 1 {
					continue
				}
				ids, err := q.pop(ctx, db)
				if err != nil && err != redis.Nil {
					db.Set(ctx, "stopped", 1, 0)
				}
				for _, id := range ids {
					q.run(ctx, id, handle)
				}
			}
			return nil
		},
	}
}

func (q list) pop(ctx context.Context, db *redis.Client) ([]string, error) {
	var ids []string
	for len(ids) == 0 || q.batches {
		id, err := db.LPop(ctx, "jobs").Result()
		if err != nil {
			return ids, err
		}
		ids = append(ids, id)
	}
	return ids, nil
}

func (q list) run(ctx context.Context, id string, handle queuetest.Handler) {
	if q.timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, q.timeout)
		defer cancel()
	}
	_ = handle(ctx, id) // there is no retry
}

func wantLabel(t *testing.T, report *simtest.Report, window, column, label string) {
	t.Helper()
	if report.CrashTable == nil {
		mustPass(t, report)
	}
	if got := report.CrashTable.Cell(window, column).Label(); !strings.HasPrefix(got, label) {
		t.Errorf("%s, %s: want %q in the %s", window, column, label, report.CrashTable)
	}
}

// oneAttempt lists the ways to claim that a job gets a single attempt.
var oneAttempt = []queuetest.Claims{
	listClaims,
	{Delivery: queuetest.AtMostOnce, MaxAttempts: 1, Recovery: listClaims.Recovery},
	{Delivery: queuetest.AtLeastOnce, MaxAttempts: 1, Recovery: listClaims.Recovery},
}

func TestJobWhoseLastAttemptIsCutShortIsDropped(t *testing.T) {
	for _, claims := range oneAttempt {
		report := explore(t, only(faults.Crash), claims, list{}.open)
		mustPass(t, report)
		wantLabel(t, report, "in the handler", "crash", "dropped")
	}
}

func TestEmptyFetchDoesNotStandForTheClaim(t *testing.T) {
	wantLabel(t, explore(t, only(faults.LoseReply), listClaims, list{batches: true}.open), "claimed", "lost reply", "dropped")
}

func TestOldFaultDoesNotExcuseALaterJob(t *testing.T) {
	for _, claims := range oneAttempt {
		wantLabel(t, explore(t, only(faults.LoseCall), claims, list{stopsAll: true}.open), "claimed", "lost request", "HALTED")
	}
}

func TestQueueThatCancelsItsJobsFailsWithoutFaults(t *testing.T) {
	for _, claims := range oneAttempt {
		report := explore(t, only(faults.Crash), claims, list{timeout: 2 * time.Second}.open)
		if report.CrashTable != nil || len(report.Failures) == 0 || report.Failures[0].Violation.Property != queuetest.JobsEnd {
			t.Errorf("%+v: %s, with %v", claims, report.Status, report.Failures)
		}
	}
}

func TestRestartOfTheProducerDoesNotCountAsRecovery(t *testing.T) {
	claims := listClaims
	claims.Recovery = time.Second
	report := explore(t, only(faults.LoseCall, faults.LoseReply), claims, list{retries: -1}.open)
	mustPass(t, report)
	wantLabel(t, report, "during enqueue", "lost request", "ok")
}

func TestEnqueueThatALastingLatencyRepeatsIsExcused(t *testing.T) {
	repeated := false
	for seed := range uint64(10) {
		options := simtest.Options{Seed: seed + 1, Plan: "latency process=producer point=time.1s span=2s"}
		r := &recorder{TB: t}
		queuetest.Check(r, options, listClaims, list{retries: 9}.open)
		text := r.text.String()
		mustContain(t, text, "passed: ")
		repeated = repeated || strings.Count(text, "▶ starts") > strings.Count(text, "▶ enqueues")
	}
	if !repeated {
		t.Error("no client has repeated its command")
	}
}

func TestAcceptedPanicStaysInTheTable(t *testing.T) {
	for _, accepted := range []simtest.Finding{{Fault: faults.LoseCall}, {Message: "panics"}} {
		accepted.Invariant = "no process panics"
		accepted.Reason = "known"
		options := only(faults.LoseCall)
		options.Accept = []simtest.Finding{accepted}
		report := explore(t, options, toyClaims, openToy(panicsAtLostRequest, 4))
		mustPass(t, report)
		wantLabel(t, report, "after the effect", "lost request", "fails*")
	}
}

func TestLimitDoesNotTurnLostIntoLate(t *testing.T) {
	options := only(faults.Terminate)
	options.Limit = 5 * time.Minute
	r := &recorder{TB: t}
	queuetest.Check(r, options, toyClaims, openToy(dropsAtShutdown, 4))
	mustContain(t, r.text.String(), "LOST: job-1", "in the handler × SIGTERM", "\nnot late ")
}

func TestSummarySaysThatTheTableWentOn(t *testing.T) {
	r := &recorder{TB: t}
	queuetest.Check(r, only(faults.Crash), toyClaims, openToy(retriesInTwoSteps, 4))
	mustContain(t, r.text.String(), "failed: the crash table went on after each failure, for ")
}

func TestPlanThatNeverFiresIsNamedAndLeavesThePassWhole(t *testing.T) {
	var runs atomic.Int64
	report := explore(t, only(faults.LoseReply), listClaims, func(w *simtest.World) queuetest.Queue {
		const withoutFaults = 2 + 5 // the run without a scene, twice, and each scene
		return list{scripted: runs.Add(1) > withoutFaults}.open(w)
	})
	mustContain(t, report.CrashTable.String(), "never reached their injection point")
	if report.Status != simtest.Passed {
		t.Errorf("%s: %q", report.Status, report.Reasons)
	}
}
