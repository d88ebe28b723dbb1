package executor

import (
	"context"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

const (
	// maxBatch bounds the documents that one command claims or completes.
	maxBatch = 256
	// batchDelay is the longest that a batch waits for earlier ones. It is short, so that a slow or
	// hung command delays only the workers in it.
	batchDelay = 5 * time.Millisecond
)

// batcher merges concurrent requests of workers into one command, like a group commit. The first
// worker of a batch sends it, and the others wait for the result.
type batcher[R any] struct {
	open     *batch[R] // the batch that still accepts requests
	inFlight int
	drained  host.Signal // inFlight became zero
}

type batch[R any] struct {
	requests []R
	done     bool
	signal   host.Signal
	wanted   int // the size at which to signal full, or zero
	full     host.Signal
}

// do adds the request to a batch, and returns once that batch's send has returned or panicked. busy
// means that other workers may be about to join. linger, if not nil, can keep a new batch open for
// longer.
func (b *batcher[R]) do(p *process.Process, request R, busy bool, linger func(), send func([]R)) {
	if joined := b.open; joined != nil && p.Sizes.HasRoom(sizes.WorkerBatch, maxBatch, len(joined.requests)) {
		joined.requests = append(joined.requests, request)
		if len(joined.requests) == joined.wanted {
			joined.full.Broadcast()
		}
		for !joined.done {
			joined.signal.Wait(context.Background(), -1)
		}
		return
	}
	own := &batch[R]{requests: []R{request}, signal: p.Host.NewSignal()}
	b.gather(p, own, busy, linger)
	b.inFlight++
	defer func() {
		own.done = true
		own.signal.Broadcast()
		b.inFlight--
		if b.inFlight == 0 {
			b.drained.Broadcast()
		}
	}()
	send(own.requests)
}

// gather keeps the batch open while others are in flight, and then while yielding makes it grow.
func (b *batcher[R]) gather(p *process.Process, own *batch[R], busy bool, linger func()) {
	if b.drained == nil {
		b.drained = p.Host.NewSignal()
	}
	b.open = own
	if b.inFlight > 0 {
		b.drained.Wait(context.Background(), min(batchDelay, p.LockTimeout/100))
	}
	if linger != nil {
		linger()
	}
	for size := 0; busy && size < len(own.requests); {
		size = len(own.requests)
		_ = p.Host.Sleep(p.Context, 0)
	}
	if b.open == own {
		b.open = nil
	}
}

// awaitSize waits until the open batch has a number of requests, for at most limit.
func (b *batcher[R]) awaitSize(p *process.Process, size int, limit time.Duration) {
	if own := b.open; own != nil && len(own.requests) < size {
		own.wanted, own.full = size, p.Host.NewSignal()
		own.full.Wait(p.UntilClosing, limit)
	}
}
