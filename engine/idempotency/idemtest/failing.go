package idemtest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// Step identifies a method of [claims.Store].
type Step string

// The methods of a store.
const (
	StepClaim     Step = "claim"
	StepExtend    Step = "extend"
	StepComplete  Step = "complete"
	StepRelease   Step = "release"
	StepTombstone Step = "tombstone"
	StepSweep     Step = "sweep"
	StepSweepTurn Step = "sweep turn"
)

// Failure is a way for a call to fail.
type Failure uint8

// The failures. The caller cannot tell them apart.
const (
	None        Failure = iota
	LoseRequest         // the call fails without being applied
	LoseReply           // the call is applied, and then fails
)

// ErrInjected is the error of every injected failure.
var ErrInjected = errors.New("idemtest: injected failure")

// Failing wraps a store and injects failures into its calls.
type Failing struct {
	Store claims.Store
	// Always fails every call of a step.
	Always map[Step]Failure
	// Script fails the next calls of a step, in order. Always applies once it is exhausted.
	Script map[Step][]Failure

	mu    sync.Mutex
	calls map[Step]int
}

var _ claims.Store = (*Failing)(nil)

// Calls returns how often a step was called, including failed calls.
func (f *Failing) Calls(step Step) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls[step]
}

// Recover clears Always and Script.
func (f *Failing) Recover() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.Always, f.Script = nil, nil
}

func (f *Failing) next(step Step) Failure {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.calls == nil {
		f.calls = map[Step]int{}
	}
	f.calls[step]++
	if script := f.Script[step]; len(script) > 0 {
		f.Script[step] = script[1:]
		return script[0]
	}
	return f.Always[step]
}

func failing[T any](f *Failing, step Step, call func() (T, error)) (result T, err error) {
	switch f.next(step) {
	case LoseRequest:
		return result, ErrInjected
	case LoseReply:
		_, _ = call()
		return result, ErrInjected
	}
	return call()
}

func failingStep(f *Failing, step Step, call func() error) error {
	_, err := failing(f, step, func() (struct{}, error) { return struct{}{}, call() })
	return err
}

// Claim implements claims.Store.
func (f *Failing) Claim(ctx context.Context, key claims.Key, request claims.ClaimRequest) (claims.ClaimResult, error) {
	return failing(f, StepClaim, func() (claims.ClaimResult, error) { return f.Store.Claim(ctx, key, request) })
}

// Extend implements claims.Store.
func (f *Failing) Extend(ctx context.Context, claim claims.Claim, lease time.Duration) error {
	return failingStep(f, StepExtend, func() error { return f.Store.Extend(ctx, claim, lease) })
}

// Complete implements claims.Store.
func (f *Failing) Complete(
	ctx context.Context, claim claims.Claim, fingerprint claims.Fingerprint, result claims.Result, ttl time.Duration,
) error {
	return failingStep(f, StepComplete, func() error { return f.Store.Complete(ctx, claim, fingerprint, result, ttl) })
}

// Release implements claims.Store.
func (f *Failing) Release(ctx context.Context, claim claims.Claim) error {
	return failingStep(f, StepRelease, func() error { return f.Store.Release(ctx, claim) })
}

// Tombstone implements claims.Store.
func (f *Failing) Tombstone(ctx context.Context, key claims.Key, ttl time.Duration) (claims.TombstoneResult, error) {
	return failing(f, StepTombstone, func() (claims.TombstoneResult, error) { return f.Store.Tombstone(ctx, key, ttl) })
}

// Sweep implements claims.Store.
func (f *Failing) Sweep(ctx context.Context, cursor claims.Cursor, limit int) (claims.SweepPage, error) {
	return failing(f, StepSweep, func() (claims.SweepPage, error) { return f.Store.Sweep(ctx, cursor, limit) })
}

// SweepTurn implements claims.Store.
func (f *Failing) SweepTurn(ctx context.Context, request claims.SweepRequest) (claims.SweepTurn, error) {
	return failing(f, StepSweepTurn, func() (claims.SweepTurn, error) { return f.Store.SweepTurn(ctx, request) })
}
