package simos

import "time"

// event wakes every goroutine that waits for it.
type event struct{ next chan struct{} }

func (e *event) signal() {
	if e.next != nil {
		close(e.next)
		e.next = nil
	}
}

// wait returns at the next signal, or at a time that is not zero.
func (e *event) wait(k *Kernel, until time.Time) {
	if e.next == nil {
		e.next = make(chan struct{})
	}
	var timeout <-chan time.Time
	if !until.IsZero() {
		timeout = time.After(time.Until(until))
	}
	select {
	case <-e.next:
	case <-timeout:
	case <-k.never:
	}
}
