package idempotency_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/idempotency/idemtest"
	"github.com/fencepost-sim/fencepost/engine/idempotency/once"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
	"github.com/fencepost-sim/fencepost/internal/testutil/testguard"
)

// transcript is a store that logs each call with its time. Tokens are numbered in order of
// appearance.
type transcript struct {
	idemtest.Failing
	memory *idemtest.Memory
	slow   map[idemtest.Step]time.Duration // how long a step takes

	mu     sync.Mutex
	start  time.Time
	text   bytes.Buffer
	tokens []claims.Token
}

func (d *transcript) logf(format string, values ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, value := range values {
		if token, ok := value.(claims.Token); ok {
			if !slices.Contains(d.tokens, token) {
				d.tokens = append(d.tokens, token)
			}
			values[i] = fmt.Sprint("#", slices.Index(d.tokens, token)+1)
		}
	}
	fmt.Fprintf(&d.text, "%9s  %s\n", time.Since(d.start).Truncate(time.Millisecond), fmt.Sprintf(format, values...))
}

func (d *transcript) Claim(ctx context.Context, key claims.Key, r claims.ClaimRequest) (claims.ClaimResult, error) {
	d.logf("claim %s %v, lease %v, ttl %v, fingerprint %q, pin %t, remember %t", key, r.Token, r.Lease,
		r.TTL, r.Fingerprint, r.Pin, r.Remember)
	time.Sleep(d.slow[idemtest.StepClaim])
	return d.Failing.Claim(ctx, key, r)
}

func (d *transcript) Extend(ctx context.Context, claim claims.Claim, lease time.Duration) error {
	d.logf("extend %v by %v", claim.Token, lease)
	time.Sleep(d.slow[idemtest.StepExtend])
	return d.Failing.Extend(ctx, claim, lease)
}

func (d *transcript) Complete(
	ctx context.Context, claim claims.Claim, fingerprint claims.Fingerprint, result claims.Result, ttl time.Duration,
) error {
	d.logf("complete %v, fingerprint %q, result %s, ttl %v", claim.Token, fingerprint, result.Payload, ttl)
	return d.Failing.Complete(ctx, claim, fingerprint, result, ttl)
}

func (d *transcript) Release(ctx context.Context, claim claims.Claim) error {
	d.logf("release %s %v", claim.Key, claim.Token)
	time.Sleep(d.slow[idemtest.StepRelease])
	return d.Failing.Release(ctx, claim)
}

func (d *transcript) Sweep(ctx context.Context, cursor claims.Cursor, limit int) (claims.SweepPage, error) {
	d.logf("sweep %d after %q", limit, cursor)
	time.Sleep(d.slow[idemtest.StepSweep])
	return d.Failing.Sweep(ctx, cursor, limit)
}

func (d *transcript) SweepTurn(ctx context.Context, r claims.SweepRequest) (claims.SweepTurn, error) {
	d.logf("turn %v, lease %v, save %t, finish %t, cursor %q", r.Token, r.Lease, r.Save, r.Finish, r.Cursor)
	return d.Failing.SweepTurn(ctx, r)
}

// loggingHost logs the start of each task.
type loggingHost struct {
	host.Host
	transcript *transcript
}

func (h loggingHost) Go(name string, task func()) {
	h.transcript.logf("begins: %s", name)
	h.Host.Go(name, task)
}

// scenario is the fixture of one entry in scenarios.
type scenario struct {
	*testing.T
	*transcript
	guard *idempotency.Guard
}

// call runs the function under the guard, and logs the result.
func (c *scenario) call(function func(context.Context) (int, error)) {
	c.callFor(c.Context(), op, function)
}

func (c *scenario) callFor(ctx context.Context, op idempotency.Op, function func(context.Context) (int, error)) {
	value, outcome, err := once.Do(ctx, c.guard, op, once.JSON[int](), function)
	time.Sleep(time.Microsecond) // let simultaneous background tasks log first
	c.logf("the caller gets %d, %v; stored %t, %v; replayed %t, takeover %t", value, err, outcome.Stored,
		outcome.StoreError, outcome.Replayed, outcome.Takeover)
}

// claimAsOther claims the key for another process, with a short lease.
func (c *scenario) claimAsOther() {
	c.Helper()
	found, err := c.memory.Claim(c.Context(), op.Key, claims.ClaimRequest{Token: claims.Token{1}, Lease: 10 * time.Second, TTL: time.Hour})
	if err != nil || (found.State != claims.Claimed && found.State != claims.Takeover) {
		c.Errorf("the other process: %+v, %v", found, err)
	}
}

// after returns a function that sleeps, and then returns err.
func after(span time.Duration, err error) func(context.Context) (int, error) {
	return func(context.Context) (int, error) {
		time.Sleep(span)
		return 1, err
	}
}

func always(steps ...idemtest.Step) map[idemtest.Step]idemtest.Failure {
	failures := map[idemtest.Step]idemtest.Failure{}
	for _, step := range steps {
		failures[step] = idemtest.LoseRequest
	}
	return failures
}

var (
	succeeds, fails = after(0, nil), after(0, io.ErrUnexpectedEOF)
	pinned          = idempotency.Config{Stale: idempotency.Pin, MaxHold: time.Minute}
)

// scenarios script the interactions of a guard and its store. The golden file has their names.
var scenarios = []struct {
	name   string
	config idempotency.Config
	always map[idemtest.Step]idemtest.Failure
	run    func(c *scenario)
}{
	{"the store takes no outcome", idempotency.Config{MaxHold: 20 * time.Second}, always(idemtest.StepComplete), func(c *scenario) {
		c.call(succeeds)
		time.Sleep(time.Minute)
	}},
	{"the store takes no outcome, and the guard is shut down", idempotency.Config{Lease: 3 * time.Second},
		always(idemtest.StepComplete), func(c *scenario) {
			c.call(succeeds)
		}},
	{"the store has lost the claim when the outcome comes late", idempotency.Config{}, always(idemtest.StepComplete), func(c *scenario) {
		c.callFor(c.Context(), idempotency.Op{Key: op.Key, Fingerprint: op.Fingerprint, Remember: true}, succeeds)
		c.memory.Flush()
		c.Recover()
		time.Sleep(time.Minute)
	}},
	{"somebody who has taken over dies before the outcome comes", idempotency.Config{}, always(idemtest.StepComplete), func(c *scenario) {
		c.call(succeeds)
		time.Sleep(30 * time.Second)
		c.claimAsOther()
		c.Recover()
		time.Sleep(time.Minute)
	}},
	{"the claim is somebody else's when the function returns", idempotency.Config{}, nil, func(c *scenario) {
		c.call(func(context.Context) (int, error) {
			c.memory.Flush()
			c.claimAsOther()
			return 1, nil
		})
		time.Sleep(time.Minute)
	}},
	{"the claim is somebody else's when a heartbeat comes, and when the function returns", idempotency.Config{}, nil, func(c *scenario) {
		c.call(func(ctx context.Context) (int, error) {
			c.memory.Flush()
			c.claimAsOther()
			<-ctx.Done()
			c.claimAsOther()
			return 1, nil
		})
		time.Sleep(time.Minute)
	}},
	{"the store has lost the claim, and the answer to the next one is lost", idempotency.Config{}, nil, func(c *scenario) {
		c.Script = map[idemtest.Step][]idemtest.Failure{
			idemtest.StepClaim:    {idemtest.None, idemtest.LoseReply},
			idemtest.StepComplete: {idemtest.LoseRequest, idemtest.LoseRequest, idemtest.LoseRequest},
		}
		c.call(succeeds)
		c.memory.Flush()
		time.Sleep(time.Minute)
	}},
	{"somebody has died", idempotency.Config{}, nil, func(c *scenario) {
		c.claimAsOther()
		c.call(succeeds)
		time.Sleep(10 * time.Second)
		c.call(succeeds)
		c.call(succeeds)
	}},
	{"a function calls another one, and goes on", idempotency.Config{}, nil, func(c *scenario) {
		c.call(func(ctx context.Context) (int, error) {
			c.callFor(ctx, idempotency.Op{Key: "another", Fingerprint: op.Fingerprint}, succeeds)
			return after(time.Minute, nil)(ctx)
		})
	}},
	{"the caller has gone when the function fails", idempotency.Config{}, nil, func(c *scenario) {
		ctx, cancel := context.WithCancel(c.Context())
		c.callFor(ctx, op, func(ctx context.Context) (int, error) {
			cancel()
			return fails(ctx)
		})
	}},
	{"the fingerprint is known at the end", idempotency.Config{}, nil, func(c *scenario) {
		x, _, err := c.guard.Begin(c.Context(), idempotency.Op{Key: op.Key})
		if err != nil {
			c.Fatal(err)
		}
		c.logf("completed: %v", x.Complete(c.Context(), "c1:late", claims.Result{Kind: claims.Success, Payload: []byte("1")}))
	}},
	{"the store does not give a pinned key free", pinned, always(idemtest.StepRelease), func(c *scenario) {
		x, _, err := c.guard.Begin(c.Context(), op)
		if err != nil {
			c.Fatal(err)
		}
		c.logf("released: %v", x.Release(c.Context()))
		time.Sleep(2 * time.Minute)
	}},
	{"the store gives a pinned key free after a while", pinned, nil, func(c *scenario) {
		c.Script = map[idemtest.Step][]idemtest.Failure{
			idemtest.StepRelease: {idemtest.LoseRequest, idemtest.LoseRequest, idemtest.LoseRequest},
		}
		c.call(fails)
		time.Sleep(time.Minute)
	}},
	{"a pinned key is somebody else's when it can be given free", pinned, always(idemtest.StepRelease), func(c *scenario) {
		c.call(fails)
		c.memory.Flush()
		c.claimAsOther()
		c.Recover()
		time.Sleep(time.Minute)
	}},
	{"a pinned key is somebody else's when the function fails", pinned, nil, func(c *scenario) {
		c.call(func(ctx context.Context) (int, error) {
			c.memory.Flush()
			c.claimAsOther()
			return fails(ctx)
		})
		time.Sleep(time.Minute)
	}},
	{"a pinned key is given free", pinned, nil, func(c *scenario) {
		c.call(fails)
		time.Sleep(time.Minute)
	}},
	{"a pinned key is given free after more than a lease", pinned, nil, func(c *scenario) {
		c.call(after(31*time.Second, io.ErrUnexpectedEOF))
		time.Sleep(time.Minute)
	}},
	{"a claim is not answered", idempotency.Config{}, always(idemtest.StepClaim), func(c *scenario) {
		c.call(succeeds)
		time.Sleep(time.Minute)
	}},
	{"claims are not answered one after the other", idempotency.Config{}, always(idemtest.StepClaim), func(c *scenario) {
		for n, pause := range []time.Duration{4 * time.Second, time.Minute, time.Minute} {
			c.callFor(c.Context(), idempotency.Op{Key: claims.Key(fmt.Sprint("key ", n))}, succeeds)
			time.Sleep(pause)
		}
	}},
	{"nothing is answered", idempotency.Config{}, always(idemtest.StepClaim, idemtest.StepRelease), func(c *scenario) {
		c.call(succeeds)
		time.Sleep(5 * time.Minute)
	}},
	{"claims are not answered, and to give a key back takes long", idempotency.Config{}, always(idemtest.StepClaim), func(c *scenario) {
		c.slow = map[idemtest.Step]time.Duration{idemtest.StepRelease: 12 * time.Second}
		for n := range 4 {
			c.callFor(c.Context(), idempotency.Op{Key: claims.Key(fmt.Sprint("key ", n))}, succeeds)
		}
		time.Sleep(5 * time.Minute)
	}},
	{"a claim is not answered, and the guard is shut down", idempotency.Config{}, always(idemtest.StepClaim), func(c *scenario) {
		c.call(succeeds)
		time.Sleep(time.Second)
	}},
	{"nothing is answered, and the guard is shut down", idempotency.Config{},
		always(idemtest.StepClaim, idemtest.StepRelease), func(c *scenario) {
			c.call(succeeds)
			time.Sleep(time.Second)
		}},
	{"the store falls silent while a pinned key is given back again and again", pinned, always(idemtest.StepClaim), func(c *scenario) {
		c.Script = map[idemtest.Step][]idemtest.Failure{idemtest.StepRelease: {
			idemtest.None, idemtest.None, idemtest.None, idemtest.None, idemtest.None, idemtest.LoseRequest,
		}}
		c.call(succeeds)
		time.Sleep(2 * time.Minute)
	}},
	{"the guard is shut down while a key is being given back", idempotency.Config{}, always(idemtest.StepClaim), func(c *scenario) {
		c.slow = map[idemtest.Step]time.Duration{idemtest.StepRelease: 2 * time.Second}
		c.call(succeeds)
		time.Sleep(time.Second)
	}},
	{"one of two pinned keys is given back when the guard is shut down", pinned, nil, func(c *scenario) {
		c.Script = map[idemtest.Step][]idemtest.Failure{
			idemtest.StepClaim:   {idemtest.LoseReply, idemtest.LoseReply},
			idemtest.StepRelease: {idemtest.LoseRequest, idemtest.None, idemtest.LoseRequest},
		}
		for n := range 2 {
			c.callFor(c.Context(), idempotency.Op{Key: claims.Key(fmt.Sprint("key ", n))}, succeeds)
		}
	}},
	{"nothing is answered for a minute, and keys are pinned", idempotency.Config{Stale: idempotency.Pin},
		always(idemtest.StepClaim, idemtest.StepRelease), func(c *scenario) {
			time.AfterFunc(time.Minute, c.Recover)
			c.call(succeeds)
			time.Sleep(5 * time.Minute)
		}},
	{"nothing is answered, and keys are pinned", pinned, always(idemtest.StepClaim, idemtest.StepRelease), func(c *scenario) {
		c.call(succeeds)
		time.Sleep(5 * time.Minute)
	}},
	{"a claim is not answered, and the pinned key is somebody else's", pinned, always(idemtest.StepClaim), func(c *scenario) {
		c.claimAsOther()
		c.call(succeeds)
		time.Sleep(5 * time.Minute)
	}},
	{"a claim is under way when the guard is shut down, and its key is in flight", idempotency.Config{}, nil, func(c *scenario) {
		c.claimAsOther()
		c.slow = map[idemtest.Step]time.Duration{idemtest.StepClaim: 5 * time.Second}
		go func() { _, _, _ = c.guard.Begin(c.Context(), op) }()
	}},
	{"an execution is abandoned while the guard is shut down", idempotency.Config{}, nil, func(c *scenario) {
		x, _, err := c.guard.Begin(c.Context(), op)
		if err != nil {
			c.Fatal(err)
		}
		time.AfterFunc(time.Second, x.Abandon)
	}},
	{"the function does not return", pinned, nil, func(c *scenario) {
		c.call(after(2*time.Minute, nil))
	}},
	{"heartbeats are not answered", idempotency.Config{}, always(idemtest.StepExtend), func(c *scenario) {
		c.call(func(ctx context.Context) (int, error) {
			<-ctx.Done()
			return 1, nil
		})
	}},
	{"the function returns while a heartbeat is under way, and its outcome is lost once", idempotency.Config{}, nil, func(c *scenario) {
		c.slow = map[idemtest.Step]time.Duration{idemtest.StepExtend: 3 * time.Second}
		c.Script = map[idemtest.Step][]idemtest.Failure{idemtest.StepComplete: {idemtest.LoseRequest}}
		c.call(after(11*time.Second, nil))
	}},
	{"the function returns while a heartbeat hangs for as long as a lease", idempotency.Config{}, nil, func(c *scenario) {
		c.slow = map[idemtest.Step]time.Duration{idemtest.StepExtend: 30 * time.Second}
		c.call(after(11*time.Second, nil))
	}},
	{"the sweeper is started twice, and its passes are cut short", sweeper, nil, func(c *scenario) {
		c.holdFiveKeys()
		if err := c.guard.Start(c.Context()); err != nil {
			c.Error(err)
		}
		time.Sleep(2*time.Minute + time.Second)
	}},
	{"the sweeper's turn passes to somebody else", sweeper, nil, func(c *scenario) {
		c.holdFiveKeys()
		c.slow = map[idemtest.Step]time.Duration{idemtest.StepSweep: 31 * time.Second}
		time.AfterFunc(30*time.Second, func() {
			if turn, err := c.memory.SweepTurn(c.Context(), claims.SweepRequest{
				Token: claims.Token{1}, Lease: time.Hour,
			}); err != nil || !turn.Held {
				c.Errorf("the other sweeper: %+v, %v", turn, err)
			}
		})
		c.logf("swept: %v", c.guard.Sweep(c.Context()))
	}},
	{"the sweeper cannot give its turn back", sweeper, nil, func(c *scenario) {
		c.Script = map[idemtest.Step][]idemtest.Failure{idemtest.StepSweepTurn: {idemtest.None, idemtest.LoseRequest}}
		c.logf("swept: %v", c.guard.Sweep(c.Context()))
	}},
}

var sweeper = idempotency.Config{Sweeper: idempotency.SweeperConfig{
	Interval: time.Minute, IntervalJitterRatio: idempotency.NoJitter, BatchSize: 2, MaxBatchesPerPass: 2,
}}

// holdFiveKeys claims five keys for another process.
func (c *scenario) holdFiveKeys() {
	for n := range 5 {
		if _, err := c.memory.Claim(c.Context(), claims.Key(fmt.Sprint("key ", n)), claims.ClaimRequest{
			Token: claims.Token{1}, Lease: time.Hour, TTL: time.Hour,
		}); err != nil {
			c.Error(err)
		}
	}
}

// zeroCounters matches the fields of Stats that are zero.
var zeroCounters = regexp.MustCompile(`\w+:(0|\{\}) ?`)

// The golden file has every store call, reported error and counter. To regenerate it, run go test
// -run StoreCallsMatchGolden -update.
func TestStoreCallsMatchGolden(t *testing.T) {
	const file = "testdata/conversations.txt"
	var got bytes.Buffer
	for _, c := range scenarios {
		synctest.Test(t, func(t *testing.T) {
			memory := &idemtest.Memory{}
			c.config.DisableSweeper = c.config.Sweeper.Interval == 0
			d := &transcript{Failing: idemtest.Failing{Store: memory, Always: c.always}, memory: memory, start: time.Now()}
			c.config.Store, c.config.Host, c.config.OnError = d, loggingHost{testguard.Host(t), d}, func(err error) {
				d.logf("reported: %v", err)
			}
			g := open(t, c.config)
			c.run(&scenario{t, d, g})
			synctest.Wait() // order background work before the shutdown
			d.logf("shutdown")
			if err := g.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
			counted := fmt.Sprintf("%+v", g.Stats())
			for range 2 { // twice, for nested empty structs
				counted = zeroCounters.ReplaceAllString(counted, "")
			}
			d.logf("counted: %s", counted)
			fmt.Fprintf(&got, "%s:\n%s\n", c.name, &d.text)
		})
	}
	golden.Compare(t, file, got.String())
}
