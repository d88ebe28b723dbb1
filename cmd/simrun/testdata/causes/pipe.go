package causes

import (
	"sync"
	"sync/atomic"
)

// Relay is correct: it promises to count each event, but not when.
func Relay(events <-chan int, count *atomic.Int32) {
	for range events {
		count.Add(1)
	}
}

// Await is correct too: it waits for a job that runs in the background.
func Await(job func()) {
	done := make(chan struct{})
	go func() {
		job()
		close(done)
	}()
	<-done
}

// Pipe loses its data if that and Close arrive in the middle of a Read.
type Pipe struct {
	mutex  sync.Mutex
	data   []int
	closed atomic.Bool
}

// WriteAndClose ends the pipe with a value.
func (p *Pipe) WriteAndClose(value int) {
	p.mutex.Lock()
	p.data = append(p.data, value)
	p.mutex.Unlock()
	p.closed.Store(true)
}

// Read returns the data so far, and whether there will be more.
func (p *Pipe) Read() (data []int, more bool) {
	p.mutex.Lock()
	data, p.data = p.data, nil
	p.mutex.Unlock()
	return data, len(data) > 0 || !p.closed.Load() // the buffer was empty
}
