package idempotency

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
	"github.com/fencepost-sim/fencepost/engine/internal/attempt"
)

// Op describes an operation that must take effect once.
type Op struct {
	// Key identifies the operation. It is required.
	Key Key
	// Fingerprint detects reuse of the key for a different request. Leave it empty if there is
	// nothing to compare, or if it is not known yet.
	Fingerprint claims.Fingerprint
	// Remember keeps a record that the key was claimed until the guard's TTL expires, even if its
	// owner crashes or releases it. once.SagaStep sets it for actions.
	Remember bool
	// Detached keeps the function running when the caller cancels. Its context keeps the caller's
	// values, and is cancelled only when the claim ends. A client that disconnects has not undone a
	// payment in progress, and its retry gets the outcome.
	Detached bool
	// FailOpen claims the key even if the store fails its check, and so may lose data.
	// Config.FailOpen does the same for every operation.
	FailOpen bool
	// Retained keeps the record for Config.Retention, in place of Config.TTL.
	Retained bool
	// ReceiverKey, if set, is the Key that [ClaimFromContext] returns. It is for an operation that
	// is claimed under several keys, and must show its receivers only one.
	ReceiverKey Key
}

// Stored is the outcome of an earlier execution.
type Stored struct {
	Fingerprint claims.Fingerprint
	Result      claims.Result
}

// Execution is a held claim. The guard renews its lease until the owner calls Complete or Release;
// call exactly one of them.
type Execution struct {
	guard    *Guard
	claim    Claim
	takeover bool
	caller   context.Context // from Begin, then from Complete or Release without cancellation
	waiter   context.Context // of a caller for whom a long run is no cause for a report, or nil
	context  claimContext
	cancel   context.CancelCauseFunc

	receiverKey Key                // what ClaimFromContext returns in place of claim.Key, if set
	fingerprint claims.Fingerprint // the request's, later the one to store
	ttl         time.Duration
	remember    bool
	failOpen    bool
	result      claims.Result // to store
	response    claims.ClaimResult
	err         error // of the latest store call

	started     time.Duration // these four are readings of the host's monotonic clock
	deadline    time.Duration // this process must stop acting on the claim by then
	holdFrom    time.Duration // MaxHold counts from then
	nextRenewal time.Duration
	renewing    bool
	reported    bool // as running for longer than MaxHold
	lost        bool
	finished    bool
}

// The retry policy of Complete and Release. The backoff doubles after each attempt.
const (
	maxSettleAttempts = 3
	settleBackoff     = 50 * time.Millisecond
	// settleTimeout stops the retries, so that a call that hangs is not repeated while the caller
	// waits.
	settleTimeout = time.Second
)

// Begin claims the key. It returns one of three things: an Execution if the claim is granted, the
// Stored outcome of an earlier execution, or an error: an [*InFlightError], [ErrBodyMismatch],
// [ErrOutcomeUnknown], [ErrCompensated] or [ErrUnavailable].
//
// Begin is for writing adapters. Applications use once.Do.
func (g *Guard) Begin(ctx context.Context, op Op) (*Execution, *Stored, error) {
	if op.Key == "" {
		return nil, nil, &ConfigurationError{"Op.Key", op.Key, "a non-empty key"}
	}
	x := &Execution{
		guard: g, claim: Claim{Key: op.Key}, caller: ctx, fingerprint: op.Fingerprint, remember: op.Remember,
		failOpen: op.FailOpen, ttl: g.config.TTL, receiverKey: op.ReceiverKey,
	}
	if op.Detached { // even if the caller cancelled before the claim is sent
		x.caller = context.WithoutCancel(ctx)
	}
	if !g.capsHold && boundsItself(ctx, op) {
		x.waiter = ctx
	}
	if op.Retained {
		x.ttl = g.config.Retention
	}
	g.host.Enter(x.begin)
	switch {
	case x.err != nil:
		return nil, nil, x.err
	case x.response.State == claims.Replay:
		return nil, &Stored{x.response.Fingerprint, x.response.Result}, nil
	}
	return x, nil, nil
}

// boundsItself reports whether the caller has its own way to give up on a stuck function: it is an
// attempt of the engine, has a deadline, or serves a client that can disconnect.
func boundsItself(ctx context.Context, op Op) bool {
	_, isAttempt := attempt.LimitsOf(ctx)
	_, hasDeadline := ctx.Deadline()
	return isAttempt || hasDeadline || (op.Detached && ctx.Done() != nil)
}

// begin claims the key and starts renewing it, or sets x.err.
func (x *Execution) begin() {
	g := x.guard
	x.err = g.admit(x.caller, (g.config.FailOpen || x.failOpen) && !x.remember)
	if x.err != nil {
		return
	}
	x.claim.Token = g.newToken()
	x.started = g.host.Monotonic()
	g.trackedCall(x.sendClaim)
	x.rejectLateGrant()
	if x.err != nil {
		if x.caller.Err() == nil { // cancellation is not an outage
			g.stats.Unavailable++
		}
		x.queueRelease(0)
		x.err = unavailable(x.err)
		return
	}
	switch x.response.State {
	case claims.Claimed, claims.Takeover:
		x.claim.Fence, x.takeover = x.response.Fence, x.response.State == claims.Takeover
		x.startRenewing()
	case claims.Replay:
		g.stats.Replayed++
	case claims.InFlight:
		x.releaseDuplicateClaim()
		g.stats.InFlight++
		// Cap it: after a backward clock jump it could be hours.
		x.err = &InFlightError{RetryAfter: min(x.response.LeaseLeft, g.config.Lease)}
	case claims.Mismatch: // the key may also be in flight
		x.releaseDuplicateClaim()
		g.stats.Mismatched++
		x.err = ErrBodyMismatch
	case claims.Pinned:
		x.err = ErrOutcomeUnknown
	case claims.Tombstoned:
		x.err = ErrCompensated
	default:
		x.err = fmt.Errorf("%w: the store returned the unknown claim state %d", ErrUnavailable, x.response.State)
	}
}

func (x *Execution) sendClaim() {
	config := &x.guard.config
	x.response, x.err = config.Store.Claim(x.caller, x.claim.Key, claims.ClaimRequest{
		Token: x.claim.Token, Lease: config.Lease, TTL: x.ttl, Fingerprint: x.fingerprint,
		Pin: config.Stale == Pin, Remember: x.remember,
	})
}

// rejectLateGrant fails a granted claim whose lease may already have been taken over, because the
// reply was delayed or this process was paused.
func (x *Execution) rejectLateGrant() {
	if x.err != nil || (x.response.State != claims.Claimed && x.response.State != claims.Takeover) {
		return
	}
	if now := x.guard.host.Monotonic(); now >= x.guard.deadline(x.started) {
		x.err = fmt.Errorf("the claim was granted after %v, when its lease of %v had expired or was about to",
			now-x.started, x.guard.config.Lease)
	}
}

type claimKey struct{}

// claimContext is the context of a guarded function. It carries the execution.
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

// ClaimFromContext returns the claim that a guarded function runs under. Pass its Key, as an
// idempotency key, or its Fence, as a fencing token, to the receiver of a side effect.
func ClaimFromContext(ctx context.Context) (Claim, bool) {
	x, ok := ctx.Value(claimKey{}).(*Execution)
	if !ok {
		return Claim{}, false
	}
	claim := x.claim
	claim.Key = cmp.Or(x.receiverKey, claim.Key)
	return claim, true
}

// startRenewing registers the claim for renewal. The lease counts from before the request was sent.
func (x *Execution) startRenewing() {
	g := x.guard
	x.deadline, x.nextRenewal = g.deadline(x.started), x.started+g.config.Lease/renewalsPerLease
	x.holdFrom = x.started
	x.context.execution = x
	x.context.Context, x.cancel = context.WithCancelCause(x.caller)
	g.stats.Claimed++
	if x.takeover {
		g.stats.TakenOver++
	}
	g.held = append(g.held, x)
	switch {
	case !g.renewerRunning:
		g.renewerRunning = true
		g.host.Go("idempotency watch", g.runRenewer)
	case g.host.Monotonic()-x.started > g.config.Lease/10: // the renewer could sleep past this lease
		g.changed.Broadcast()
	}
}

// Context returns the context for the guarded function. It carries the claim, and is cancelled with
// cause [ErrLostClaim] before another process can take the claim over.
func (x *Execution) Context() context.Context { return &x.context }

// Claim returns the claim that the store granted.
func (x *Execution) Claim() Claim { return x.claim }

// Takeover reports whether the claim was taken over from an execution whose lease expired. That
// execution may have had its effect.
func (x *Execution) Takeover() bool { return x.takeover }

// Complete stores the result, even if ctx is cancelled. A non-empty fingerprint replaces the
// claim's. If the claim is gone but the key is free, for example after a sweep, Complete claims the
// key again to store the result.
//
// [ErrLostClaim] means that another execution took the key over. Any other error means that several
// attempts to reach the store failed. The claim is then left to expire rather than released,
// because the work is done. In both cases the guard retries in the background for Config.MaxHold,
// unless another result is stored.
func (x *Execution) Complete(ctx context.Context, fingerprint claims.Fingerprint, result claims.Result) error {
	x.caller, x.result = context.WithoutCancel(ctx), result
	if fingerprint != "" {
		x.fingerprint = fingerprint
	}
	x.guard.host.Enter(x.complete)
	return x.err
}

func (x *Execution) complete() {
	x.guard.background++ // Shutdown must still wait after x leaves held
	defer x.guard.endBackgroundOp()
	stats := &x.guard.stats
	x.settle(x.sendComplete)
	retry := x.reclaimIfLost()
	switch {
	case x.err == nil:
		stats.Completed++
		return
	case errors.Is(x.err, ErrLostClaim):
		x.markLost()
	default:
		stats.Unstored++
		x.err = unavailable(x.err)
	}
	if retry {
		x.completeInBackground()
	}
}

func (x *Execution) sendComplete() { x.err = x.store() }

// Release frees the key so that a retry can run, even if ctx is cancelled. Call it after the
// guarded function has returned, if it did nothing that must not be repeated.
func (x *Execution) Release(ctx context.Context) error {
	x.caller = context.WithoutCancel(ctx)
	x.guard.host.Enter(x.release)
	return x.err
}

func (x *Execution) release() {
	x.guard.background++
	defer x.guard.endBackgroundOp()
	x.settle(x.sendRelease)
	if x.err == nil {
		x.guard.stats.Released++
	}
	switch {
	case x.err == nil:
		x.releaseDuplicateClaim()
	case x.guard.config.Stale == Pin && !errors.Is(x.err, ErrLostClaim):
		x.releaseInBackground()
	}
}

// Abandon stops renewing the claim and leaves it to expire. Defer it in case of a panic between the
// guarded function and Complete or Release: the work may be done, so the key must not be released.
// After Complete or Release it does nothing.
func (x *Execution) Abandon() {
	if !x.finished { // no lock needed: only the owner sets it
		x.guard.host.Enter(x.finish)
	}
}

func (x *Execution) sendRelease() { x.err = x.guard.config.Store.Release(x.caller, x.claim) }

// settle stops the heartbeat and sends the final step, Complete or Release, with retries. The token
// makes the step idempotent.
func (x *Execution) settle(step func()) {
	x.finish()
	backoff, start := settleBackoff, x.guard.host.Monotonic()
	for try := 1; ; try++ {
		x.guard.host.GiveWay(step)
		if x.err == nil || errors.Is(x.err, ErrLostClaim) || try == maxSettleAttempts ||
			x.guard.host.Monotonic()-start >= settleTimeout {
			break
		}
		_ = x.guard.host.Sleep(context.Background(), backoff)
		backoff *= 2
	}
	if x.err != nil {
		x.err = fmt.Errorf("key %s, fence %d: %w", x.claim.Key, x.claim.Fence, x.err)
		x.guard.report(x.err)
	}
}

// finish stops the heartbeat and waits for a renewal in progress, so that none follows the final
// step.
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

// MayRunUnguarded reports whether err, from Begin, is a store outage, during which a fail-open
// adapter may run its function without a claim. If so it increments Stats.Unguarded. An unreadable
// record, a guard that is shut down and a done ctx are not outages.
func (g *Guard) MayRunUnguarded(ctx context.Context, err error) (allowed bool) {
	_, unreadable := errors.AsType[*VersionError](err)
	if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrClosed) || unreadable || ctx.Err() != nil {
		return false
	}
	g.host.Enter(func() {
		allowed = !g.closing
		if allowed { // Shutdown would not wait for the function
			g.stats.Unguarded++
		}
	})
	return allowed
}
