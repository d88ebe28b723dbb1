package history

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Run is what one trial has shown.
type Run struct {
	Trace Trace
	Data  Data
	// Visits has the injection points that the workers have reached, also by their polls.
	Visits []Visit
	// Settled is false if the workers have not finished in time.
	Settled bool
	// Lasted is the real time that the run has taken. Age is how long its workers have been up in
	// the end, by their own clock.
	Lasted, Age time.Duration
	// Slow is the longest stall of the machine, if there was a significant one.
	Slow time.Duration
	// Lease is that of the workers. It is an assumption until they have shown one.
	Lease time.Duration
	// IsFirst says that the workers have had no earlier trial.
	IsFirst bool
	// Watches says that a worker waits on a change stream.
	Watches bool
	// Unreached says why the trial has not had its fault or its hazard, and Absent why the queue
	// has no window for it.
	Unreached, Absent string
	// Takeover is the time from the first fault until another worker had the job, and Recovery the
	// time until the workers' last write or call. Either is zero if that has not happened.
	Takeover, Recovery time.Duration
	// Probed names the last worker that was offered a job of its own after the trial. If it has
	// left that job, Idled says for how long, and Probe has the steps.
	Probed string
	Idled  time.Duration
	Probe  Trace
}

// HasStalled reports whether the machine has stalled for long enough to cost a lease.
func (r *Run) HasStalled() bool { return r.Slow > r.Lease/2 }

// Data is what a trial has left in the service's collections, and at its providers.
type Data struct {
	outcome.Listing
	// Sources names the collections and calls that are listed. Unlisted names the others: a
	// collection that is too large, and a call that the workers also make without a job.
	Sources, Unlisted []string
	// Due says how far a date lies in the future, by its collection and field. That of a TTL
	// index is left out.
	Due map[string]time.Duration
	// Relations says which calls have repeated an earlier one, or its key.
	Relations []outbound.Relation
}

// Visit is an injection point that a worker has reached.
type Visit struct {
	Point string
	// IsCommand is false for a step of a handler that posts its event.
	IsCommand bool
	// IsEffective is false for a write that has matched nothing, as most polls do.
	IsEffective, Writes bool
	// IsOwn holds for a call, and for a command outside the queue's collections.
	IsOwn bool
	// InTransaction holds for a write in a transaction.
	InTransaction bool
	// HasKey holds for a call that can conflict with a running request of its idempotency key.
	HasKey bool
}
