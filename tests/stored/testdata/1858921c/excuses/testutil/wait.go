// Package testutil has helpers that do not import package testing.
package testutil

import (
	"sync/atomic"
	"time"
)

// Expect panics unless its result is set in time.
func Expect(limit time.Duration) *atomic.Bool {
	done := new(atomic.Bool)
	time.AfterFunc(limit, func() {
		if !done.Load() {
			panic("it has not happened")
		}
	})
	return done
}

// Await panics if the channel is not closed in time.
func Await(done chan struct{}, limit time.Duration) {
	select {
	case <-done:
	case <-time.After(limit):
		panic("it is not done")
	}
}
