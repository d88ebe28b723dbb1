package simtest

// What AtMostOne lets pass.

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
)

// excuses counts runs by invariant. Runs add to it concurrently.
type excuses struct {
	mutex sync.Mutex
	runs  map[string]int
}

func (e *excuses) add(invariants []string) {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	for _, invariant := range invariants {
		if e.runs == nil {
			e.runs = map[string]int{}
		}
		e.runs[invariant]++
	}
}

func (e *excuses) counts() map[string]int {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	return maps.Clone(e.runs)
}

func (r *Report) logExcused(t testing.TB) {
	t.Helper()
	for _, invariant := range slices.Sorted(maps.Keys(r.Excused)) {
		text := fmt.Sprintf("excused in %d runs: %q had a second holder that was frozen or had just thawed. No lock prevents that, "+
			"but such a holder can still write: let the resource report each write's fencing token to World.NeverFalling",
			r.Excused[invariant], invariant)
		t.Log(text)
	}
}
