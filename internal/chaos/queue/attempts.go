package queue

// What a description reads from a trace: where attempts begin and end, and when a job changes
// hands.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// AttemptCounter tells the start of a handler from a call or a write that a handler repeats: each
// start needs a claim of its own. Any other write to the queue may be a takeover, so it counts as a
// claim if the process has none.
type AttemptCounter struct {
	claims  map[string]int // by process
	Started int
}

// Observe takes a step that is about to run, or a write that has run, and reports whether it starts
// a handler.
func (c *AttemptCounter) Observe(d *Description, process string, step *history.Step) (starts bool) {
	if c.claims == nil {
		c.claims = map[string]int{}
	}
	switch {
	case slices.Contains(d.Starts, step.Name):
		starts = c.claims[process] > 0
	case !step.Changes || d.background[step.Name] || !d.Has(step.Collection):
	case d.IsClaim(step.Name):
		c.claims[process]++
	default:
		c.claims[process] = max(1, c.claims[process])
	}
	if starts {
		c.claims[process]--
		c.Started++
	}
	return starts
}

func (d *Description) countAttempts(trace history.Trace) int {
	var counter AttemptCounter
	for _, step := range trace {
		if step.Process != history.Publisher && (step.Kind == history.Command || step.Kind == history.Call) {
			counter.Observe(d, step.Process, &step)
		}
	}
	return counter.Started
}

// Takeover returns the time from the first fault to the next claim or handler of another process,
// or zero.
func (d *Description) Takeover(trace history.Trace) time.Duration {
	fault := trace.FirstFault()
	if fault < 0 {
		return 0
	}
	for _, step := range trace[fault:] {
		takes := step.Kind == history.HandlerStart || (d.IsClaim(step.Name) && step.Changes && step.Kind == history.Command)
		isSameJob := step.ID == "" || !slices.ContainsFunc(trace[:fault], func(s history.Step) bool { return d.IsClaim(s.Name) && s.ID != "" }) ||
			slices.ContainsFunc(trace[:fault], func(s history.Step) bool { return s.ID == step.ID && s.IsBy(&trace[fault]) })
		if takes && !step.IsBy(&trace[fault]) && isSameJob && (step.Kind == history.Command || d.Attempts == 1) {
			return step.At - trace[fault].At
		}
	}
	return 0
}

// HasSharedEffect reports whether one kind of a handler's step has had an effect in two processes.
func (d *Description) HasSharedEffect(trace history.Trace) bool {
	madeBy := map[string]string{}
	for _, step := range d.Work(trace) {
		if !d.IsOfHandler(&step) || !step.Changes {
			continue
		}
		if other, ok := madeBy[step.Name]; ok && other != step.Process {
			return true
		}
		madeBy[step.Name] = step.Process
	}
	return false
}

// Reclaimed returns the time between the first two claims of one job. ok is false if no job was
// claimed twice.
func (d *Description) Reclaimed(trace history.Trace) (after time.Duration, ok bool) {
	claimedAt := map[string]time.Duration{}
	for _, step := range d.Work(trace) {
		if !d.IsClaim(step.Name) || step.ID == "" {
			continue
		}
		if first, ok := claimedAt[step.ID]; ok {
			return step.At - first, true
		}
		claimedAt[step.ID] = step.At
	}
	return 0, false
}

// HandlerSteps counts the calls and writes of handlers that have reached their receiver.
func (d *Description) HandlerSteps(trace history.Trace) (count int) {
	for _, step := range trace {
		isFailedPost := step.Name == history.HandlerCall && !step.Changes
		if step.Process != history.Publisher && d.IsOfHandler(&step) && !step.IsRejected && !isFailedPost {
			count++
		}
	}
	return count
}

// Progress reports whether a worker has begun a job, and whether the last change is a write to the
// queue that has followed a handler. It needs no life.
func (d *Description) Progress(trace history.Trace) (hasBegun, hasEnded bool) {
	hasHandled := false
	for _, step := range trace {
		if step.Process == history.Publisher || !step.Changes || step.Name == history.Commit || d.background[step.Name] {
			continue
		}
		hasBegun = true
		isOfQueue := step.Kind == history.Command && d.Has(step.Collection)
		hasEnded = isOfQueue && hasHandled
		hasHandled = hasHandled || !isOfQueue
	}
	return hasBegun, hasEnded
}
