// Package count has the bug that makes the tests of this module flaky. Each package beside it uses
// another library for its tests.
package count

import (
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Run calls a job on another goroutine. It should wait for that call, but does not. With LATE in
// the environment the job is always late, which gives the log of a failure.
func Run(job func()) {
	var running sync.WaitGroup
	var isLate atomic.Bool
	isLate.Store(os.Getenv("LATE") != "")
	running.Add(1)
	go func() {
		running.Done()
		if isLate.Load() {
			time.Sleep(time.Hour)
		}
		job()
	}()
	running.Wait()
}

// Jobs should return 1.
func Jobs() int {
	var done atomic.Int64
	Run(func() { done.Add(1) })
	return int(done.Load())
}
