// Package queue describes a service's queue: its collections, the steps of a job, its lease, and
// what its idle workers do. The description names the rows of a crash table and places its
// controls. Every step gets its faults whatever the description takes it for.
//
// That of our engine is built in. Any other is proposed from runs without faults, and the user may
// correct it.
package queue

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Description is never changed once it is shared. Steps are named by their injection points.
type Description struct {
	// Foreign says why the workers do not follow the protocol. It is empty if they do.
	Foreign string
	// IsRelayed says that the queue is on Redis or PostgreSQL. See relayed.go.
	IsRelayed bool
	// Idle is what the workers do without a job.
	Idle Idle
	// Life has the steps of a job without faults, apart from those of the protocol. HasLife says
	// that a run has shown them, and Takes is the time from the first to the last.
	Life    history.Trace
	HasLife bool
	Takes   time.Duration
	// Renewal is the period of a step among those that keeps renewing the job's lease, or zero.
	Renewal time.Duration
	// Lease is the time that a foreign queue takes to hand a dead worker's job to another. It is an
	// assumption until HasLease is set. Takeover is what a run has measured, or zero.
	Lease, Takeover time.Duration
	HasLease        bool
	// MaxSkip is the longest skip of the clock that lets the routine writes of idle workers come in
	// time. NeedsSmallSkips says that a handler sleeps so often that long skips would stretch it.
	MaxSkip         time.Duration
	NeedsSmallSkips bool

	// Collections has all of the queue. Jobs is the one in which a job ends, and Locks has those
	// with a lock that is kept apart from its job.
	Collections, Locks []string
	Jobs               string
	// Tallies has the sources to which a claim adds for good, and that the user has not placed. No
	// control can tell a log of attempts from the service's data there.
	Tallies []string
	// Statistics has the sources that a timer writes after each job. See statistics.go.
	Statistics []string

	// Claims has the writes with which a worker takes a job. It is empty for workers that claim
	// nothing, such as the relay of an outbox.
	Claims []string
	// Starts has the first effect of a handler: a call, or a write outside the queue. LastEffect is
	// the last one.
	Starts     []string
	LastEffect string
	// Ends has the writes to the queue that follow the handler, and Finish is the last write to
	// Jobs.
	Ends   []string
	Finish string
	// Begin, Heartbeat and Failure are known only in a built-in description: the step at which a
	// handler begins, the renewal of a lease, and the write that records an error.
	Begin, Heartbeat, Failure string

	// Attempts is the number of handlers that one event in each topic starts.
	Attempts int
	// Posts says that the handlers post their events, and Watches that the workers wait on a change
	// stream.
	Posts, Watches bool
	// Claimed has the fields that the claim writes, Final those of Finish, and Results those of
	// every step but the claim. Each field follows its collection.
	Claimed, Final, Results map[string]bool
	// Marks has the fields of the queue to which workers write another value in each run, apart
	// from dates. That may be the worker's name, which some jobs of a batch then share by chance.
	Marks map[string]bool

	// Given has the user's word.
	Given Corrections

	idle      []Poll          // what idle workers send again and again
	polls     map[string]bool // the commands that are repeated without effect
	polled    []string        // the collections of those
	published map[string]bool // the collections that the publisher writes
	// publications counts the records that it creates for one job.
	publications int
	// The following are set if IsRelayed is. structures has the sources of the queue that hold no
	// data of the service, and linked the other sources that the queue's steps write. elements has
	// the sources whose records are elements.
	structures, linked, elements map[string]bool
}

// AssumedLease stands in for a service's lease until it has shown one.
const AssumedLease = 2 * time.Second

// Protocol returns the description of our engine, and of every worker that writes its documents.
// Package enginejournal knows its collections.
func Protocol() *Description {
	return &Description{
		Claims: []string{string(protocol.AttemptClaim), string(protocol.OrderClaim)},
		Ends:   []string{string(protocol.AttemptSucceed), string(protocol.DeliverySucceed)},
		Begin:  protocol.HandlerStart, Heartbeat: string(protocol.AttemptHeartbeat), Failure: string(protocol.AttemptFail),
		MaxSkip: MaxSkip,
	}
}

// IsProtocol reports whether the description is the built-in one, so that the invariants apply.
func (d *Description) IsProtocol() bool { return d.Foreign == "" }

// WithLease returns a copy with a measured lease, unless the user has given one. That is zero if no
// worker has taken the job.
func (d Description) WithLease(measured time.Duration) *Description {
	const minLease = 500 * time.Millisecond // it keeps the waits above the noise of the machine
	d.Takeover = measured
	if measured > 0 {
		d.Lease = cmp.Or(d.Given.lease, max(minLease, measured).Round(100*time.Millisecond))
	}
	d.HasLease = true
	return &d
}

// Has reports whether a collection is the queue's, and not the service's own.
func (d *Description) Has(collection string) bool {
	return slices.Contains(d.Collections, collection) || d.Given.isNamed(collection)
}

// IsPublished reports whether the publisher writes a collection.
func (d *Description) IsPublished(collection string) bool { return d.published[collection] }

// IsLeftOut reports whether the user has named a whole collection as the queue's record of
// attempts.
func (d *Description) IsLeftOut(collection string) bool {
	entries, isGiven := d.Given.Bookkeeping()
	if slices.Contains(d.Statistics, collection) || (d.structures[collection] && (!isGiven || slices.Contains(entries, collection))) {
		return true
	}
	return collection != d.Jobs && !d.published[collection] && (d.Given.isNamed(collection) || slices.Contains(entries, collection))
}

// LeftOut lists those collections, as far as runs without faults write them.
func (d *Description) LeftOut() []string {
	return slices.DeleteFunc(slices.Clone(d.Collections), func(collection string) bool { return !d.IsLeftOut(collection) })
}

// IsClaim reports whether a step takes a job.
func (d *Description) IsClaim(name string) bool { return slices.Contains(d.Claims, name) }

// IsTakeover reports whether a worker's step can show that it has taken another's job. A queue on
// Redis or PostgreSQL has further steps before that, such as marking a job as stalled.
func (d *Description) IsTakeover(step *history.Step) bool {
	return !d.IsRelayed || d.IsClaim(step.Name) || (d.Life.CountOf(step.Name) > 0 && d.IsEffect(step))
}

// IsPoll reports whether workers repeat a command without effect.
func (d *Description) IsPoll(name string) bool { return d.polls[name] }

// Polls lists those commands.
func (d *Description) Polls() []string { return slices.Sorted(maps.Keys(d.polls)) }

// OnlyWatches reports whether the workers find their work through a change stream alone.
func (d *Description) OnlyWatches() bool { return d.Watches && len(d.polls) == 0 && !d.IsProtocol() }

// IsEffect reports whether a step is a call, a write outside the queue, or what the user has named
// as a handler's start.
func (d *Description) IsEffect(step *history.Step) bool {
	isOutside := step.Writes && step.Name != history.Commit && !d.Has(step.Collection)
	return isOutside || slices.Contains(d.Given.lists[keyHandler], step.Name) || slices.Contains(d.Starts, step.Name)
}

// Renews reports whether a step has changed what the claim has set, and is neither that claim nor a
// part of the job's end.
func (d *Description) Renews(step *history.Step) bool {
	if d.IsClaim(step.Name) || slices.Contains(d.Ends, step.Name) {
		return false
	}
	return len(step.Changed) == 1 && slices.ContainsFunc(step.Changed[0].Fields, func(field string) bool {
		return d.Claimed[step.Changed[0].Source+"."+field]
	})
}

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
		starts = c.claims[process] > 0 || len(d.Claims) == 0
	case !step.Changes || !d.Has(step.Collection):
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

func withOnce(names []string, more ...string) []string {
	for _, name := range more {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
