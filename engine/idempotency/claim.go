package idempotency

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// Op is what must happen once.
type Op struct {
	Key Key
	// Fingerprint tells requests that misuse one key apart; empty if there is nothing to compare,
	// or not yet.
	Fingerprint claims.Fingerprint
	// Remember until the guard's TTL is over that the key was claimed, also if its owner dies or
	// releases it. See once.SagaStep.
	Remember bool
	// Detached lets the function go on when its caller gives up: its context keeps the caller's
	// values, and ends with the claim. A client that leaves has not undone the payment that is
	// under way, and the retry gets its outcome.
	Detached bool
	// FailOpen claims also in a store that may forget. Config.FailOpen says so for all.
	FailOpen bool
}

// Stored is the outcome of an earlier execution.
type Stored struct {
	Fingerprint claims.Fingerprint
	Result      claims.Result
}

// Execution is a claim in the hands of its owner. The guard renews its lease until Complete or
// Release, one of which must be called once.
type Execution struct {
	guard    *Guard
	claim    Claim
	takeover bool
	caller   context.Context // of Begin, then of Complete or Release, without its end
	context  claimContext
	cancel   context.CancelCauseFunc

	fingerprint claims.Fingerprint // of the request, then to store
	remember    bool
	failOpen    bool
	result      claims.Result // to store
	found       claims.ClaimResult
	err         error // of the last step

	begun    time.Duration // on the host's monotonic clock, as all below
	deadline time.Duration // until when this process may act on the claim
	next     time.Duration // when to renew
	renewing bool
	lost     bool
	finished bool
}

// Attempts at storing an outcome, and the pause after the first of them; it doubles.
const (
	outcomeTries = 3
	outcomePause = 50 * time.Millisecond
	// patience is after how long the caller gets its answer although the outcome is not stored: a
	// call that hangs is not repeated while somebody waits.
	patience = time.Second
)

// Begin claims the key. It returns an execution, or the outcome of an earlier one, or an error that
// tells why neither: an *InFlightError, ErrBodyMismatch, ErrOutcomeUnknown, ErrCompensated, or
// ErrUnavailable.
//
// It is for adapters; Do and its siblings call it for everybody else.
func (g *Guard) Begin(ctx context.Context, op Op) (*Execution, *Stored, error) {
	if op.Key == "" {
		return nil, nil, &ConfigurationError{"Op.Key", op.Key, "a non-empty key"}
	}
	if op.Detached { // also from a caller who has gone before the claim is sent
		ctx = context.WithoutCancel(ctx)
	}
	x := &Execution{guard: g, claim: Claim{Key: op.Key}, caller: ctx, fingerprint: op.Fingerprint, remember: op.Remember, failOpen: op.FailOpen}
	g.host.Enter(x.begin)
	switch {
	case x.err != nil:
		return nil, nil, x.err
	case x.found.State == claims.Replay:
		return nil, &Stored{x.found.Fingerprint, x.found.Result}, nil
	}
	return x, nil, nil
}

// begin claims the key, and holds it or sets err.
func (x *Execution) begin() {
	g := x.guard
	if x.err = g.admit(x.caller, (g.config.FailOpen || x.failOpen) && !x.remember); x.err != nil {
		return
	}
	x.claim.Token = g.newToken()
	x.begun = g.host.Monotonic()
	g.call(x.sendClaim)
	x.checkAnswer()
	if x.err != nil {
		if x.caller.Err() == nil { // a caller who has gone is no outage
			g.stats.Unavailable++
		}
		x.giveBack(0)
		x.err = unavailable(x.err)
		return
	}
	switch x.found.State {
	case claims.Claimed, claims.Takeover:
		x.claim.Fence, x.takeover = x.found.Fence, x.found.State == claims.Takeover
		x.hold()
	case claims.Replay:
		g.stats.Replayed++
	case claims.InFlight:
		x.expectAgain()
		g.stats.InFlight++
		// a clock that jumped back would make it hours
		x.err = &InFlightError{RetryAfter: min(x.found.LeaseLeft, g.config.Lease)}
	case claims.Mismatch: // perhaps in flight
		x.expectAgain()
		g.stats.Mismatched++
		x.err = ErrBodyMismatch
	case claims.Pinned:
		x.err = ErrOutcomeUnknown
	case claims.Tombstoned:
		x.err = ErrCompensated
	default:
		x.err = fmt.Errorf("%w: the store returned the unknown claim state %d", ErrUnavailable, x.found.State)
	}
}

func (x *Execution) sendClaim() {
	config := &x.guard.config
	x.found, x.err = config.Store.Claim(x.caller, x.claim.Key, claims.ClaimRequest{
		Token: x.claim.Token, Lease: config.Lease, TTL: config.TTL, Fingerprint: x.fingerprint,
		Pin: config.Stale == Pin, Remember: x.remember,
	})
}

// checkAnswer refuses a claim that was granted so long ago, because the answer or this process
// stood still, that somebody else may have taken it over.
func (x *Execution) checkAnswer() {
	if x.err != nil || (x.found.State != claims.Claimed && x.found.State != claims.Takeover) {
		return
	}
	if now := x.guard.host.Monotonic(); now >= x.guard.deadline(x.begun) {
		x.err = fmt.Errorf("the claim was granted after %v, when its lease of %v had expired or was about to", now-x.begun, x.guard.config.Lease)
	}
}

type claimKey struct{}

// claimContext is the context of a guarded function: it carries the execution.
type claimContext struct {
	context.Context
	execution *Execution
}

// Value implements context.Context.
func (c *claimContext) Value(key any) any {
	if key == (claimKey{}) {
		return c.execution
	}
	return c.Context.Value(key)
}

// ClaimFromContext returns the claim under which the function with this context runs. Its Key, or
// its Fence, is for the receivers of side effects.
func ClaimFromContext(ctx context.Context) (Claim, bool) {
	x, ok := ctx.Value(claimKey{}).(*Execution)
	if !ok {
		return Claim{}, false
	}
	return x.claim, true
}

// hold begins to renew the claim. The lease is measured from the moment before it was asked for.
func (x *Execution) hold() {
	g := x.guard
	x.deadline, x.next = g.deadline(x.begun), x.begun+g.config.Lease/renewals
	x.context.execution = x
	x.context.Context, x.cancel = context.WithCancelCause(x.caller)
	g.stats.Claimed++
	if x.takeover {
		g.stats.TakenOver++
	}
	g.held = append(g.held, x)
	switch {
	case !g.watching:
		g.watching = true
		g.host.Go("idempotency watch", g.watch)
	case g.host.Monotonic()-x.begun > g.config.Lease/10: // it may sleep until the lease is over
		g.changed.Broadcast()
	}
}

// Context is for the guarded function. It carries the claim, and is cancelled with ErrLostClaim as
// its cause before somebody else can take the claim over.
func (x *Execution) Context() context.Context { return &x.context }

// Claim returns what the store confirmed.
func (x *Execution) Claim() Claim { return x.claim }

// Takeover tells whether an earlier execution died; it may have done its work.
func (x *Execution) Takeover() bool { return x.takeover }

// Complete stores the result, whatever became of ctx, under another fingerprint than that of the
// claim unless it is empty. If the claim is gone and nobody has the key, since a sweeper found it
// lapsed, the key is claimed anew for the result. On ErrLostClaim somebody else has taken the key
// over. On any other error the store did not answer several times; the claim is kept until its
// lease runs out, since what was done must not be given free. Unless another result is there, the
// guard goes on trying in the background for MaxHold.
func (x *Execution) Complete(ctx context.Context, fingerprint claims.Fingerprint, result claims.Result) error {
	x.caller, x.result = context.WithoutCancel(ctx), result
	if fingerprint != "" {
		x.fingerprint = fingerprint
	}
	x.guard.host.Enter(x.complete)
	return x.err
}

func (x *Execution) complete() {
	x.guard.late++ // once it is held no more
	defer x.guard.lateEnds()
	stats := &x.guard.stats
	x.settle(x.sendComplete)
	again := x.canBeStored()
	switch {
	case x.err == nil:
		stats.Completed++
		return
	case errors.Is(x.err, ErrLostClaim):
		x.lose()
	default:
		stats.Unstored++
		x.err = unavailable(x.err)
	}
	if again {
		x.storeLate()
	}
}

func (x *Execution) sendComplete() { x.err = x.store() }

// Release frees the key, since nothing happened that must not happen again, whatever became of ctx.
// It is called after the guarded function has returned.
func (x *Execution) Release(ctx context.Context) error {
	x.caller = context.WithoutCancel(ctx)
	x.guard.host.Enter(x.release)
	return x.err
}

func (x *Execution) release() {
	x.guard.late++
	defer x.guard.lateEnds()
	x.settle(x.sendRelease)
	if x.err == nil {
		x.guard.stats.Released++
	}
	switch {
	case x.err == nil:
		x.expectAgain()
	case x.guard.config.Stale == Pin && !errors.Is(x.err, ErrLostClaim):
		x.releaseLate()
	}
}

// Abandon ends an execution whose outcome nobody knows, because a part of the caller's panicked
// between the function and Complete or Release: what was done must not be given free, so the claim
// stays until its lease runs out, and is not renewed. After Complete or Release it does nothing.
func (x *Execution) Abandon() {
	if !x.finished { // only its owner sets it
		x.guard.host.Enter(x.finish)
	}
}

func (x *Execution) sendRelease() { x.err = x.guard.config.Store.Release(x.caller, x.claim) }

// settle ends the heartbeat and tries a last step a few times. It can be repeated, since it carries
// the token.
func (x *Execution) settle(step func()) {
	x.finish()
	pause, began := outcomePause, x.guard.host.Monotonic()
	for try := 1; ; try++ {
		x.guard.host.GiveWay(step)
		if x.err == nil || errors.Is(x.err, ErrLostClaim) || try == outcomeTries || x.guard.host.Monotonic()-began >= patience {
			break
		}
		_ = x.guard.host.Sleep(context.Background(), pause)
		pause *= 2
	}
	if x.err != nil {
		x.err = fmt.Errorf("key %s, fence %d: %w", x.claim.Key, x.claim.Fence, x.err)
		x.guard.report(x.err)
	}
}

// finish ends the heartbeat, and waits for a renewal that is under way: no step follows the last
// one.
func (x *Execution) finish() {
	g := x.guard
	x.finished = true
	for x.renewing {
		g.changed.Wait(context.Background(), -1)
	}
	if i := slices.Index(g.held, x); i >= 0 {
		g.held = slices.Delete(g.held, i, i+1)
	}
	x.cancel(nil)
	if g.closing {
		g.changed.Broadcast()
	}
}

// MayRunUnguarded decides, for adapters, whether a function may run without a claim after Begin has
// failed, and counts it if so: under FailOpen, during an outage of the store. A record that is
// there but unreadable, a guard that is shut down, and a caller who went away or whose time is up
// are no outage.
func (g *Guard) MayRunUnguarded(ctx context.Context, err error) (may bool) {
	var version *VersionError
	if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrClosed) || errors.As(err, &version) || ctx.Err() != nil {
		return false
	}
	g.host.Enter(func() {
		if may = !g.closing; may { // else nobody would wait for it
			g.stats.Unguarded++
		}
	})
	return may
}
