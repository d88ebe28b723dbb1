// Package flaky has a bug that makes its test fail now and then. ci.log is the output of such a
// run, and "simrun stress --from ci.log" finds the cause. The package is a module of its own, so
// that the test is not part of Fencepost's.
package flaky

import (
	"sync"
	"sync/atomic"
)

// Pool runs jobs concurrently, and counts them.
type Pool struct {
	running  sync.WaitGroup
	finished atomic.Int64
}

// Go starts a job.
func (p *Pool) Go(job func()) {
	p.running.Add(1)
	go func() {
		job()
		p.running.Done()
		p.finished.Add(1)
	}()
}

// Wait waits for all jobs, and returns how many have finished.
func (p *Pool) Wait() int64 {
	p.running.Wait()
	return p.finished.Load()
}
