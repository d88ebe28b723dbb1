package crashtable

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Who waits for what, when a request gets no answer.

// Waits has a sentence for each wait for a mutex or for a lock of a store, and for each handler
// that is stuck. It has none for a long poll. timeout is the client's.
func (r *Run) Waits(timeout time.Duration) (lines []string) {
	add := func(line string) {
		line = timeline.Printable(line)
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	for _, worker := range r.Subject.workers() {
		if !r.IsAlive(r.Current(worker)) {
			continue
		}
		for _, wait := range r.world.Process(worker).Instance().OS().LongWaits(timeout) {
			add(describeWait(worker, wait))
		}
	}
	const maxOfWorkers = 3 // the rest usually queue behind these
	lines = lines[:min(len(lines), maxOfWorkers)]
	for _, store := range r.Stores() {
		if store.Waits == nil {
			continue
		}
		for _, line := range store.Waits() {
			add(line)
		}
	}
	return lines
}

func describeWait(worker string, wait simos.LongWait) string {
	text := worker + " waits at " + placeOf(wait.Stack)
	if wait.IsForPool {
		return text + " for a connection from its pool"
	}
	if wait.LockedAt == nil {
		return text + ", long after its client has given up"
	}
	text += " for the mutex that was locked at " + placeOf(wait.LockedAt)
	if wait.HolderStack == nil {
		return text + ", whose holder has returned"
	}
	return text + ", whose holder waits at " + placeOf(wait.HolderStack)
}

func placeOf(stack []uintptr) string {
	lines := finding.UserLines(stack)
	if len(lines) == 0 {
		return "a line of a library"
	}
	return lines[0].String()
}
