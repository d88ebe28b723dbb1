// Package queue describes a service's queue: its collections, the steps of a job, and its lease.
// The description places the faults of a crash table. That of our engine is built in. Any other is
// proposed from what idle workers poll and from runs without faults, and the user may correct it.
package queue

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Description is never changed once it is shared. Steps are named by their injection points.
type Description struct {
	// Foreign says why the workers do not follow the protocol. It is empty if they do.
	Foreign string
	// HasLife says that runs without faults have shown the steps of a job.
	HasLife bool
	// Lease is the time that a foreign queue takes to hand a dead worker's job to another. It is an
	// assumption until it is measured.
	Lease time.Duration
	// MaxSkip is the longest skip of the clock that lets the routine writes of idle workers come in
	// time.
	MaxSkip time.Duration

	// Collections has all of the queue. Jobs is the one that a claim writes, and Locks has those
	// with a lock that is kept apart from its job.
	Collections, Locks []string
	Jobs               string
	// HeldLocks has those of Locks that a worker holds right after its claim.
	HeldLocks []string
	// FollowUps has the collections to which both the publisher and a worker add documents.
	FollowUps []string
	// Archives has the collections outside the queue that get a document with the ID of a deleted
	// job.
	Archives []string

	// Claims has the writes with which a worker takes a job. It is empty for workers that claim
	// nothing, such as the relay of an outbox.
	Claims []string
	// WritesBeforeHandler says that a worker updates the queue again between its claim and its
	// handler.
	WritesBeforeHandler bool
	// Starts has the first call or write of each handler, and LastEffect the last. A handler that
	// writes only to the queue's collections shows neither.
	Starts     []string
	LastEffect string
	// Ends has the writes to the queue that follow the handler.
	Ends []string
	// Begin, Heartbeat and Failure are known only in a built-in description: the step at which a
	// handler begins, the renewal of a lease, and the write that records an error.
	Begin, Heartbeat, Failure string

	// Attempts is the number of handlers that one event in each topic starts. It is 0 if they do
	// not show, or if their number varies.
	Attempts int
	// Takes is the longest time from a claim to the last end.
	Takes time.Duration
	// Posts says that the handlers post their events, and Watches that the workers wait on a change
	// stream.
	Posts, Watches bool
	// Results has each field of the queue, after its collection, that is written after the claim.
	// Final has those of the last end outside a lock, and Claimed those of the claim.
	Results, Final, Claimed map[string]bool

	// Given has the user's word.
	Given Corrections

	idle       []Poll          // what idle workers send again and again
	polls      map[string]bool // the commands that are repeated without effect
	background map[string]bool // the writes with which idle workers change something
	restless   []string        // the collections of those writes
	published  map[string]bool // the collections that the publisher writes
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
	}
}

// IsProtocol reports whether the description is the built-in one, so that the invariants apply.
func (d *Description) IsProtocol() bool { return d.Foreign == "" }

// WithLease returns a copy with a measured lease, unless the user has given one.
func (d Description) WithLease(measured time.Duration) *Description {
	d.Lease = cmp.Or(d.Given.lease, measured)
	return &d
}

// Has reports whether a collection is the queue's, and not the service's own.
func (d *Description) Has(collection string) bool {
	return slices.Contains(d.Collections, collection) || d.Given.isNamed(collection)
}

// HoldsJobs reports whether a collection has the jobs themselves. That is the one of the claim,
// unless the claim takes a lock.
func (d *Description) HoldsJobs(collection string) bool {
	if slices.Contains(d.Locks, d.Jobs) {
		return d.Has(collection) && d.published[collection]
	}
	return collection == d.Jobs
}

// IsLeftOut reports whether a whole collection is not compared. It holds no jobs, and the user has
// named it, or idle workers keep changing it.
func (d *Description) IsLeftOut(collection string) bool {
	if !d.HasLife || collection == d.Jobs {
		return false
	}
	if d.Given.isNamed(collection) && !d.published[collection] {
		return true
	}
	if entries, ok := d.Given.Bookkeeping(); ok {
		return slices.Contains(entries, collection)
	}
	return d.IsRestless(collection) && !d.published[collection]
}

// LeftOut lists those collections, as far as runs without faults write them.
func (d *Description) LeftOut() []string {
	return slices.DeleteFunc(slices.Clone(d.Collections), func(collection string) bool { return !d.IsLeftOut(collection) })
}

// IsRestless reports whether idle workers keep changing a collection.
func (d *Description) IsRestless(collection string) bool {
	return slices.Contains(d.restless, collection)
}

// Recurring lists the collections that have the publisher's jobs, and that idle workers keep
// changing too, as recurring jobs do.
func (d *Description) Recurring() []string {
	return slices.DeleteFunc(slices.Clone(d.restless), func(collection string) bool { return !d.published[collection] })
}

// IsClaim reports whether a step takes a job.
func (d *Description) IsClaim(name string) bool { return slices.Contains(d.Claims, name) }

// IsPoll reports whether workers repeat a command without effect.
func (d *Description) IsPoll(name string) bool { return d.polls[name] }

// Polls lists those commands.
func (d *Description) Polls() []string { return slices.Sorted(maps.Keys(d.polls)) }

// IsBackground reports whether idle workers change something with a write, such as a leader's
// lease.
func (d *Description) IsBackground(name string) bool { return d.background[name] }

// IsRoutine reports whether an idle worker sends the command too.
func (d *Description) IsRoutine(name string) bool { return d.polls[name] || d.background[name] }

// OnlyWatches reports whether the workers find their work through a change stream alone.
func (d *Description) OnlyWatches() bool {
	return len(d.idle) > 0 && !slices.ContainsFunc(d.idle, func(p Poll) bool { return p.Name != "" && !d.background[p.Name] })
}

// IsOfHandler reports whether a step is a call, a write outside the queue, or what the user has
// named as a handler's start.
func (d *Description) IsOfHandler(step *history.Step) bool {
	isOutside := step.Writes && step.Name != history.Commit && !d.Has(step.Collection)
	return isOutside || slices.Contains(d.Given.lists[keyHandler], step.Name)
}

// Life tells a job's steps in a line.
func (d *Description) Life() string {
	if len(d.Claims) == 0 {
		return "it is not claimed, so the table has a crash around each write and call. " +
			"If your queue has a claim, name it with --describe claim=COMMAND, or its collections with --queue"
	}
	parts := []string{"claimed by " + strings.Join(d.Claims, " or ")}
	if len(d.Starts) > 0 {
		parts = append(parts, "its handler begins with "+strings.Join(d.Starts, " or "))
	}
	if len(d.Ends) > 0 {
		parts = append(parts, "ended by "+strings.Join(d.Ends, ", then "))
	}
	return strings.Join(parts, "; ")
}

func withOnce(names []string, more ...string) []string {
	for _, name := range more {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
