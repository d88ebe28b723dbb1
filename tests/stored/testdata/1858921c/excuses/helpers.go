package excuses

import (
	"sync/atomic"
	"testing"
	"time"
)

// Within is a helper for tests, in a file that is no test file.
func Within(t testing.TB, limit time.Duration, work func()) {
	var done atomic.Bool
	time.AfterFunc(limit, func() {
		if !done.Load() {
			panic(t.Name() + " takes too long")
		}
	})
	work()
	done.Store(true)
}
