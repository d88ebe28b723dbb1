package history

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// Run is what one trial has shown.
type Run struct {
	Trace Trace
	Data  Data
	// Visits has the injection points that the workers have reached, also by their polls.
	Visits []Visit
	// Settled is false if the workers have not finished in time.
	Settled bool
	// Lasted is the real time that the run has taken.
	Lasted time.Duration
	// Slow is the longest stall of the machine, if there was a significant one.
	Slow time.Duration
	// Lease is that of the workers. It is an assumption until they have shown one.
	Lease time.Duration
	// Watches says that a worker waits on a change stream.
	Watches bool
	// Unreached says why the trial has not had its fault or its hazard, and Absent why the queue
	// has no window for it.
	Unreached, Absent string
	// HasRival says that another worker had the job of a frozen one when that was thawed.
	HasRival bool
	// Recovery is the time from the first fault until the workers' last write or call.
	Recovery time.Duration
	// Probed names the last worker that was offered a job of its own after the trial. If it has
	// left that job, Idled says for how long, and Probe has the steps.
	Probed string
	Idled  time.Duration
	Probe  Trace
}

// HasStalled reports whether the machine has stalled for long enough to cost a lease.
func (r *Run) HasStalled() bool { return r.Slow > r.Lease/2 }

// Data is what a trial has left in the service's stores, and at its providers.
type Data struct {
	// Records has those that the publisher or a job has written, and Calls the effects of the jobs.
	Records []Record
	Calls   []state.Record
	// Start and Lasted bound the times that the records may have been written at.
	Start  time.Time
	Lasted time.Duration
	// Unlisted names the collections and calls that could not be listed.
	Unlisted []string
	// OfRecovery names the sources of elements that only a fault has led the queue to write.
	OfRecovery []string
	// Due says how far a date of a job lies in the future, by its collection and field. That of a
	// TTL index is left out.
	Due map[string]time.Duration
	// Relations says which calls have repeated an earlier one, or its key.
	Relations []outbound.Relation
}

// Record is a document, or whatever else a store keeps under a key.
type Record struct {
	RecordID
	// Fields has the JSON of each top-level field, and Dates the fields that have a date.
	Fields map[string]string
	Dates  map[string]time.Time
	// IsOfLoad says that the publisher or a job has created it.
	IsOfLoad bool
	// IsElement says that it has no fields of its own, as a counter or an item of a list.
	IsElement bool
	// Stored is the store's own encoding, from which it can restore the record.
	Stored []byte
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
