package engine

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/host"
)

const (
	// largestBatch bounds the documents that one command claims or completes.
	largestBatch = 256
	// batchDelay is the longest that a batch waits for earlier ones. It is short, so that a slow or
	// hung command holds up only the workers in it.
	batchDelay = 5 * time.Millisecond
)

// batcher merges concurrent requests of workers into one command, like a group commit. The first
// worker of a batch sends it, and the others wait for the result.
type batcher[R any] struct {
	open     *batch[R] // that still takes requests
	inFlight int
	landed   host.Signal // inFlight became zero
}

type batch[R any] struct {
	requests []R
	done     bool
	signal   host.Signal
}

// do returns after some worker's send has handled the request, or has panicked. busy says that
// other workers may be about to join. linger, if not nil, can keep a new batch open for longer.
func (b *batcher[R]) do(c *core, request R, busy bool, linger func(), send func([]R)) {
	if joined := b.open; joined != nil && len(joined.requests) < largestBatch {
		joined.requests = append(joined.requests, request)
		for !joined.done {
			joined.signal.Wait(context.Background(), -1)
		}
		return
	}
	own := &batch[R]{requests: []R{request}, signal: c.host.NewSignal()}
	b.gather(c, own, busy, linger)
	b.inFlight++
	defer func() {
		own.done = true
		own.signal.Broadcast()
		if b.inFlight--; b.inFlight == 0 {
			b.landed.Broadcast()
		}
	}()
	send(own.requests)
}

// gather keeps the batch open while others are in flight, and then while yielding makes it grow.
func (b *batcher[R]) gather(c *core, own *batch[R], busy bool, linger func()) {
	if b.landed == nil {
		b.landed = c.host.NewSignal()
	}
	b.open = own
	if b.inFlight > 0 {
		b.landed.Wait(context.Background(), min(batchDelay, c.options.LockTimeout/100))
	}
	if linger != nil {
		linger()
	}
	for size := 0; busy && size < len(own.requests); {
		size = len(own.requests)
		_ = c.host.Sleep(c.context, 0)
	}
	if b.open == own {
		b.open = nil
	}
}

// drain waits until no batch is open or in flight, for at most limit.
func (b *batcher[R]) drain(c *core, limit time.Duration) {
	until := c.host.Monotonic() + limit
	for ; limit > 0 && (b.open != nil || b.inFlight > 0); limit = until - c.host.Monotonic() {
		b.landed.Wait(context.Background(), limit)
	}
}

// groupBy splits items by a key, in the order of first appearance.
func groupBy[T any, K comparable](items []T, key func(T) K) (groups [][]T) {
	index := map[K]int{} // looked up only
	for _, item := range items {
		i, known := index[key(item)]
		if !known {
			i, index[key(item)] = len(groups), len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], item)
	}
	return groups
}

// among matches the documents whose field has the value of one of the items.
func among[T any](field string, items []T, value func(T) string) bson.E {
	if len(items) == 1 {
		return is(field, value(items[0]))
	}
	return is(field, bson.D{is("$in", list(items, value))})
}
