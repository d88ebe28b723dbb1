// Package calltimeout gives up calls to a store that would otherwise wait for ever, as they do
// behind a stuck proxy. It is for the adapters of drivers, which run on Go's own clock.
//
// It cancels a call's context, and sets no deadline. MongoDB's driver would let a deadline replace
// the client's shorter timeout, retry until it, and have the server abort a slow commit.
package calltimeout

import (
	"context"
	"fmt"
	"time"
)

// Default outlasts a wait for the transaction of a dead worker, which MongoDB aborts after 60 to
// 90 s.
const Default = 2 * time.Minute

// ErrNoAnswer replaces the error of a call that was given up. Its outcome is unknown.
var ErrNoAnswer = fmt.Errorf("the store has not answered: %w", context.DeadlineExceeded)

// Run makes a call, and gives it up after the limit.
func Run(ctx context.Context, limit time.Duration, call func(context.Context) error) error {
	return RunWhile(ctx, limit, func(context.Context) bool { return false }, call)
}

// RunWhile is like Run, but grants the limit again each time that isWorking finds the store at work
// on the call. isWorking runs on another goroutine.
func RunWhile(ctx context.Context, limit time.Duration, isWorking func(context.Context) bool,
	call func(context.Context) error) error {
	if ctx.Value(exemptKey{}) != nil {
		return call(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(limit, func() {
		for isWorking(ctx) {
			select {
			case <-time.After(limit):
			case <-ctx.Done():
				return
			}
		}
		cancel(ErrNoAnswer)
	})
	defer timer.Stop()
	err := call(ctx)
	if err != nil && context.Cause(ctx) == ErrNoAnswer {
		return ErrNoAnswer
	}
	return err
}

type exemptKey struct{}

// Exempt returns a context whose calls are never given up.
func Exempt(ctx context.Context) context.Context { return context.WithValue(ctx, exemptKey{}, true) }
