// Package excuses has tests whose verdict at release 8bad2db9 was right.
package excuses

import (
	"context"
	"sync/atomic"
	"time"
)

// Fetch is correct.
func Fetch(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- nil }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Must panics in a function of its own.
func Must(err error) { must(err) }

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Alarm is correct too.
type Alarm struct{ Rings atomic.Bool }

// Set lets it ring for a second, after a second.
func (a *Alarm) Set() {
	time.AfterFunc(time.Second, func() { a.Rings.Store(true) })
	time.AfterFunc(2*time.Second, func() { a.Rings.Store(false) })
}
