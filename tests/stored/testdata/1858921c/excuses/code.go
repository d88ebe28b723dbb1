// Package excuses has bugs that neither an expired timer nor a gap of the simulation excuses, and
// correct code whose tests give up on it.
package excuses

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Resolver strands a worker if the caller gives up: nobody receives its answer.
type Resolver struct{ workers sync.WaitGroup }

// Resolve returns 0 if the context ends first.
func (r *Resolver) Resolve(ctx context.Context) int {
	answer := make(chan int)
	r.workers.Go(func() { answer <- 1 })
	select {
	case value := <-answer:
		return value
	case <-ctx.Done():
		return 0
	}
}

// ResolveWithin sets the deadline itself.
func (r *Resolver) ResolveWithin(limit time.Duration) int {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return r.Resolve(ctx)
}

// Close waits for the workers.
func (r *Resolver) Close() { r.workers.Wait() }

// Queue forgets to count a request off if its caller gives up.
type Queue struct{ open atomic.Int32 }

// Ask waits for a worker.
func (q *Queue) Ask(ctx context.Context) {
	q.open.Add(1)
	if Fetch(ctx) == nil {
		q.open.Add(-1)
	}
}

// Close checks the count.
func (q *Queue) Close() {
	if q.open.Load() != 0 {
		panic("requests are open")
	}
}

// Token can expire between a check and a use.
type Token struct{ expired, busy atomic.Bool }

// NewToken returns one that is valid for 40 ms.
func NewToken() *Token {
	t := &Token{}
	time.AfterFunc(40*time.Millisecond, func() {
		if t.busy.Load() {
			panic("the token expires in use")
		}
		t.expired.Store(true)
	})
	return t
}

// Spend does nothing with a token that has expired.
func (t *Token) Spend() {
	if !t.expired.Load() {
		t.charge()
	}
}

func (t *Token) charge() {
	if t.expired.Load() {
		panic("the token has expired")
	}
}

// Hold does not keep the token from expiring.
func (t *Token) Hold() {
	t.busy.Store(true)
	t.busy.Store(false)
}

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

// FetchWithin is correct too.
func FetchWithin(limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return Fetch(ctx)
}

// Must panics if there is an error.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}

// Watchdog panics unless it is stopped in time.
func Watchdog(limit time.Duration) *time.Timer {
	return time.AfterFunc(limit, func() { panic("it takes too long") })
}

// Winners counts the goroutines that have taken the only seat.
func Winners() int32 {
	var taken atomic.Int32
	var group sync.WaitGroup
	for range 2 {
		group.Go(func() {
			if taken.Load() == 0 {
				taken.Add(1)
			}
		})
	}
	group.Wait()
	return taken.Load()
}

// Notify calls back from a goroutine of its own, but not if that is late.
func Notify(callback func()) {
	go func() {
		if FetchWithin(20*time.Millisecond) == nil {
			callback()
		}
	}()
}
