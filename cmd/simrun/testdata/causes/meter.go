// Package causes has one bug in each type, for simrun stress to explain and to confirm.
package causes

import (
	"log"
	"sync"
	"sync/atomic"
	"time"
)

// Meter moves what is added into its total, once a millisecond.
type Meter struct {
	mutex          sync.Mutex
	pending, total int
	stop, stopped  chan struct{}
}

// NewMeter starts the goroutine that Close ends.
func NewMeter() *Meter {
	m := &Meter{stop: make(chan struct{}), stopped: make(chan struct{})}
	go func() {
		defer close(m.stopped)
		for tick := time.Tick(time.Millisecond); ; {
			select {
			case <-tick:
				m.flush()
			case <-m.stop:
				m.flush()
				return
			}
		}
	}()
	return m
}

// flush loses what is added between its critical sections.
func (m *Meter) flush() {
	m.mutex.Lock() // to read
	seen := m.pending
	m.mutex.Unlock()
	m.mutex.Lock() // to clear
	m.total, m.pending = m.total+seen, 0
	m.mutex.Unlock()
}

// Add counts one.
func (m *Meter) Add() {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	m.pending++
}

// Close returns the total.
func (m *Meter) Close() int {
	close(m.stop)
	<-m.stopped
	return m.total
}

// Lease is correct: it expires as it should.
type Lease struct {
	mutex sync.Mutex
	until time.Time
}

// NewLease returns one that is held for a while.
func NewLease(span time.Duration) *Lease { return &Lease{until: time.Now().Add(span)} }

// Held reports whether it has not expired.
func (l *Lease) Held() bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return time.Now().Before(l.until)
}

// Repeat is correct too. It runs a job once a second until stop is closed, and passes a panic on.
func Repeat(job func(), stop chan struct{}) {
	defer func() {
		if value := recover(); value != nil {
			panic(value)
		}
	}()
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Second):
			job()
		}
	}
}

// RepeatAndLog is Repeat, but it raises a job's panic again only when it has logged it.
func RepeatAndLog(job func(), stop chan struct{}) {
	var value any
	func() {
		defer func() { value = recover() }()
		Repeat(job, stop)
	}()
	if value != nil {
		log.Print(value)
		panic(value)
	}
}

// Either returns one of two results, and leaks a goroutine if both are ready in time.
func Either(a, b func() int) int {
	result, done := make(chan int), make(chan struct{})
	var taken atomic.Bool
	for _, compute := range []func() int{a, b} {
		go func() {
			if value := compute(); !taken.Load() {
				result <- value
			}
			<-done
		}()
	}
	defer close(done)
	defer taken.Store(true)
	return <-result
}
