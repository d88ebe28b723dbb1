//go:build fencepost_integration

package locktest_test

// A lock whose client is shared by the goroutines of a process, with the bugs that need that, a
// late request or a slow network.

import (
	"context"
	"crypto/rand"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/locktest"
	"github.com/fencepost-sim/fencepost/simtest/simredis"
)

const (
	triesShareToken bug = "uses one token for all tries, and releases after each that fails"
	gateStaysShut   bug = "keeps the gate of its process if a waiter gives up"
	missesRelease   bug = "wakes a waiter at the gate only if that has waited for less than 5 s"
	renewalDrifts   bug = "renews by a period, but waits for that period after each reply"
	waitsForEver    bug = "has no timeout"
	givesUpForGood  bug = "stops trying after an error"
	opensOnce       bug = "never tries if its first call has failed"
)

var sharedClaims = locktest.Claims{Recovery: 12 * time.Second, Cancels: true, SharedClient: true, KeepsLock: true, CallTimeout: 5 * time.Second}

// gated lets one goroutine of its process talk to the server at a time.
type gated struct {
	db   *redis.Client
	bug  bug
	gate chan struct{}
	dead bool
}

func openGated(b bug, shared bool) func(*simtest.World) locktest.Lock {
	return func(w *simtest.World) locktest.Lock {
		options := redis.Options{Addr: simredis.New(w, simredis.Options{}).Addr(), MaxRetries: -1, ReadTimeout: 3 * time.Second, DisableIdentity: true}
		if b == waitsForEver {
			options.ReadTimeout = -1
		}
		connect := func() *gated { return &gated{db: redis.NewClient(new(options)), bug: b, gate: make(chan struct{}, 1)} }
		if !shared {
			return locktest.Lock{Hold: func(ctx context.Context, _ *simtest.Process, work locktest.Work) error {
				l := connect()
				defer l.db.Close()
				return l.hold(ctx, work)
			}}
		}
		return locktest.Lock{Open: func(ctx context.Context, _ *simtest.Process) (locktest.Client, error) {
			l := connect()
			err := l.db.Ping(ctx).Err()
			if b == opensOnce {
				l.dead = err != nil
				err = nil
			}
			return l.hold, err
		}}
	}
}

func pause(ctx context.Context, d time.Duration) (completed bool) {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

func (l *gated) hold(ctx context.Context, work locktest.Work) error {
	arrived := time.Now()
	select {
	case l.gate <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	if l.bug == missesRelease && time.Since(arrived) > 5*time.Second {
		<-l.gate
		<-ctx.Done()
		return ctx.Err()
	}
	token, expires, ok := l.acquire(ctx)
	if ok || l.bug != gateStaysShut {
		defer func() { <-l.gate }()
	}
	if !ok {
		return ctx.Err()
	}
	held, cancel := context.WithCancel(ctx)
	if time.Until(expires) > margin {
		go l.renew(held, cancel, token, expires)
		work(held, 0)
	}
	cancel()
	l.release(token)
	return nil
}

// margin is how long before its lease a holder's context ends.
const margin = 500 * time.Millisecond

func (l *gated) acquire(ctx context.Context) (token string, expires time.Time, ok bool) {
	for {
		if token == "" || l.bug != triesShareToken {
			token = rand.Text()
		}
		if !l.dead {
			expires = time.Now().Add(lease)
			got, err := l.db.SetNX(ctx, "lock", token, lease).Result()
			if got {
				return token, expires, true
			}
			l.dead = err != nil && l.bug == givesUpForGood
			l.release(token) // the reply may have been lost
		}
		if !pause(ctx, time.Second) {
			return "", expires, false
		}
	}
}

func (l *gated) renew(held context.Context, cancel func(), token string, expires time.Time) {
	const period = 2 * time.Second
	expiry := time.AfterFunc(time.Until(expires)-margin, cancel)
	defer expiry.Stop()
	for pause(held, period) {
		next := time.Now().Add(lease)
		if l.bug == renewalDrifts {
			next = expires.Add(period)
		}
		switch err := l.db.Eval(held, fenced+`return redis.call('pexpire', 'lock', ARGV[2])`, nil, token, time.Until(next).Milliseconds()).Err(); err {
		case nil:
			expires = next
			expiry.Reset(time.Until(expires) - margin)
		case redis.Nil:
			cancel()
		}
	}
}

func (l *gated) release(token string) {
	l.db.Eval(context.Background(), fenced+`return redis.call('del', 'lock')`, nil, token) // or else it expires
}

func exploreGated(t *testing.T, options simtest.Options, claims locktest.Claims, b bug) *simtest.Report {
	t.Helper()
	report, err := locktest.Explore(options, claims, openGated(b, claims.SharedClient))
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func TestCorrectSharedLockKeepsAndExercisesEveryClaim(t *testing.T) {
	long.Only(t)
	report := exploreGated(t, simtest.Options{Runs: 5}, sharedClaims, none)
	for _, failure := range report.Failures[:min(1, len(report.Failures))] {
		t.Fatal(simtest.Describe(&failure))
	}
	if notes := report.CrashTable.Notes(); len(notes) > 0 {
		t.Error(notes)
	}
}

func TestEachSceneFindsItsBug(t *testing.T) {
	onlyRecovery := locktest.Claims{Recovery: sharedClaims.Recovery}
	shares := onlyRecovery
	shares.SharedClient = true
	keeps := onlyRecovery
	keeps.KeepsLock = true
	timesOut := onlyRecovery
	timesOut.CallTimeout = sharedClaims.CallTimeout
	for i, c := range []struct {
		bug                              bug
		claims                           locktest.Claims
		invariant, window, column, label string
	}{
		{triesShareToken, onlyRecovery, locktest.OneHolder, "during acquire", "stalled call", "OVERLAP"},
		{gateStaysShut, shares, locktest.BecomesFree, "while giving up", "no fault", "HALTED"},
		{missesRelease, shares, locktest.BecomesFree, "within a process", "no fault", "HALTED"},
		{givesUpForGood, shares, locktest.BecomesFree, "during acquire", "lost request", "HALTED"},
		{givesUpForGood, onlyRecovery, locktest.BecomesFree, "during acquire", "lost request", "HALTED"},
		{opensOnce, shares, locktest.BecomesFree, "at start-up", "lost request", "HALTED"},
		{renewalDrifts, keeps, locktest.KeepsLock, "in a long hold", "latency", "EVICTED"},
		{waitsForEver, timesOut, locktest.BecomesFree, "during acquire", "hung call", "HALTED"},
	} {
		t.Run(string(c.bug), func(t *testing.T) {
			long.MostCases(t, i)
			table := exploreGated(t, tableOnly, c.claims, c.bug).CrashTable
			cell := table.Cell(c.window, c.column)
			if !strings.HasPrefix(cell.Label(), c.label) {
				t.Fatalf("want %s, got %+v in the %s", c.label, cell, table)
			}
			replay := exploreGated(t, simtest.Options{Plan: cell.FullPlan}, c.claims, c.bug)
			if len(replay.Failures) != 1 || replay.Failures[0].Violation.Property != c.invariant {
				t.Errorf("only %q may find it, but the cell's plan gives %v", c.invariant, replay.Failures)
			}
		})
	}
}

func TestHungCallBreaksNothingWithoutTheClaim(t *testing.T) {
	report := exploreGated(t, tableOnly, locktest.Claims{Recovery: sharedClaims.Recovery}, waitsForEver)
	if label := report.CrashTable.Cell("during acquire", "hung call").Label(); report.Status != simtest.Passed || label != "halted" {
		t.Errorf("%s %q, with the cell %q", report.Status, report.Reasons, label)
	}
}
