package host

import "sync"

// turn is the lock that a host's running task holds. It is FIFO, so a task that yields in a loop
// cannot starve the others. (A sync.Mutex lets a running goroutine overtake waiting ones.)
//
// The inner mutex is held only for a few instructions. Waiters block on a channel, which
// testing/synctest treats as durably blocked; a contended sync.Mutex would stop its clock.
type turn struct {
	mu          sync.Mutex
	held        bool
	first, last *waiter
}

// waiter is an entry in the queue for the turn.
type waiter struct {
	granted chan struct{} // closed when this waiter holds the turn
	next    *waiter
}

// enqueue adds a waiter. The caller must await granted, since the turn is handed over regardless.
func (t *turn) enqueue() *waiter {
	p := &waiter{granted: make(chan struct{})}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !t.held:
		t.held = true
		close(p.granted)
	case t.last == nil:
		t.first, t.last = p, p
	default:
		t.last.next = p
		t.last = p
	}
	return p
}

func (t *turn) acquire() {
	t.mu.Lock()
	if !t.held { // fast path: no queue entry
		t.held = true
		t.mu.Unlock()
		return
	}
	t.mu.Unlock()
	<-t.enqueue().granted
}

// release hands the turn to the oldest waiter, or frees it. It panics if the turn is free: that bug
// in the caller would let two tasks run at once.
func (t *turn) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.held {
		panic("host: the turn was given away by somebody who did not hold it")
	}
	p := t.first
	if p == nil {
		t.held = false
		return
	}
	t.first = p.next
	if t.first == nil {
		t.last = nil
	}
	close(p.granted)
}
