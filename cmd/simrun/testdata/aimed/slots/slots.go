// Package slots has bugs in which a goroutine stops only at lines of a library.
package slots

import (
	"sync"

	"example.com/limiter"
)

// AfterMutex should be true, but its job unlocks before it counts as done.
func AfterMutex() bool {
	var mutex sync.Mutex
	done := make(chan struct{})
	mutex.Lock()
	limiter.Go(mutex.Unlock, done)
	mutex.Lock()
	return isClosed(done)
}

// AfterSlot is AfterMutex with the library's slot.
func AfterSlot(slot limiter.Slot) bool {
	leave := func() { slot.Leave() }
	done := make(chan struct{})
	slot.Enter()
	limiter.Go(leave, done)
	slot.Enter()
	return isClosed(done)
}

func isClosed(done chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}
