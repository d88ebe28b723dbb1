// Package executor runs the workers. Each claims an attempt, renews its lease, runs its handler,
// and records the outcome.
//
//	executor.go    the worker's loop, and the choice of a topic
//	claim.go       what all claims share, and the fast path's claim
//	unordered.go   batched claims
//	ordered.go     claims under the ordering lease; prefetch.go speeds up a backlog
//	execution.go   the handler; heartbeat.go renews its lease, and watchdog.go cancels it
//	state.go       the states of an execution; outcome.go decides what a handler's result means
//	complete.go    writes that outcome; success.go a success; completer.go ends deliveries in batches
//
// # Shortcuts
//
// The protocol needs one claim, one outcome and one end of the delivery for each event. The rest
// saves round trips. Each line says how many times higher the throughput of a backlog is with the
// shortcut than without it, in the row of the benchmark in which it gains most. docs/figures.md has
// the method. Delete a shortcut that stops gaining.
//
// In an unordered topic:
//
//	claimBatch            2.8  64 workers share the commands that claim.
//	succeedWithOthers     2.1  They share the command that records their successes.
//	the completer         2.0  No worker waits for the end of its delivery.
//	succeedInBackground   2.0  A single worker claims while its last success is being written.
//	gather's yield        1.6  Four workers that become free together join one batch.
//	gather's wait, linger 1.3  A fleet's batches do not fragment. Each of the two gains under a
//	                           tenth while the other is there.
//
// In an ordered topic:
//
//	claimNext             4.4  The ordering lease is acquired once for many events.
//	the prefetch window   2.6  Deliveries and events are read for many events at once.
//	handOff               1.7  One durable write records a success and claims the next attempt.
//
// Two are for a process without a backlog. The fast path starts an isolated event in 0.6 times the
// time. The peek of claimOrdered spares a topic without a head the two writes of its lease.
package executor

import (
	"cmp"
	"errors"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/maintenance"
	"github.com/fencepost-sim/fencepost/engine/internal/poller"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
)

// Executor is the state that the workers of a process share.
type Executor struct {
	*process.Process
	topics      *subscription.Registry
	leases      *lease.Manager
	maintenance *maintenance.Maintenance
	poller      *poller.Poller
	hints       *wakeup.Workers
	pollerHints *wakeup.Poller

	states    map[*subscription.Topic]*topicState
	successes batcher[*execution]
	completer completer

	handlers, stuckHandlers int  // how many are running
	hasSuspect              bool // a worker has an attempt that may kill the process

	backgroundCount int // successes that are being recorded in the background
	backgroundEnded host.Signal
}

// topicState is the per-topic state that only workers use.
type topicState struct {
	claims   claimQueue // if it is unordered
	prefetch prefetch   // if it is ordered
}

// New returns an executor for the registry's topics.
func New(topics *subscription.Registry, leases *lease.Manager, m *maintenance.Maintenance, p *poller.Poller,
	pollerHints *wakeup.Poller) *Executor {
	return &Executor{
		Process: topics.Process, topics: topics, leases: leases, maintenance: m, poller: p,
		hints: leases.WorkerHints, pollerHints: pollerHints, states: map[*subscription.Topic]*topicState{},
	}
}

func (e *Executor) stateOf(topic *subscription.Topic) *topicState {
	if e.states[topic] == nil {
		e.states[topic] = &topicState{}
	}
	return e.states[topic]
}

// Work is one worker. It runs attempts until the process closes.
func (e *Executor) Work() {
	owner := lifecycle.NewOwner(e.Host.NewID())
	failures := 0
	for !e.Closing || e.hints.HasOffers() {
		if !e.hints.HasTickets() {
			e.pollerHints.Flush()
		}
		ticket, ok := e.hints.Take()
		if !ok {
			continue
		}
		err := e.Supervise(func() error {
			x, err := e.acquire(owner, ticket)
			e.hints.Done(ticket, x != nil)
			if x == nil {
				return err
			}
			return e.execute(x)
		})
		failures++
		if err == nil || errors.Is(err, process.ErrLeaseLost) {
			failures = 0
			continue
		}
		e.BackOff(failures)
		e.hints.Wake() // the work is still there
	}
}

// execute runs the attempt, and then those that follow it in an ordered topic.
func (e *Executor) execute(x *execution) (failures error) {
	defer e.freeSlot(x.topic)
	for x != nil {
		err := x.run()
		next, nextErr := e.claimNext(x, err)
		x, failures = next, errors.Join(failures, err, nextErr)
	}
	return failures
}

func (e *Executor) freeSlot(topic *subscription.Topic) {
	topic.Running--
	e.hints.SlotFreed(topic)
}

// acquire leases one attempt, or returns nil. It tries each topic, and continues after an error.
func (e *Executor) acquire(owner string, ticket wakeup.Ticket) (*execution, error) {
	if ticket.Offer != nil {
		return e.claimOffer(ticket.Offer, owner)
	}
	topics := e.topics.Rotated(&e.topics.WorkerRotation)
	if likely := slices.Index(topics, ticket.Topic); likely > 0 && e.hints.Prefers(ticket) {
		topics[0], topics[likely] = topics[likely], topics[0]
	}
	slices.SortStableFunc(topics, func(a, b *subscription.Topic) int { return e.priority(a) - e.priority(b) })
	var failures, batchErr error
	for _, topic := range topics {
		if e.priority(topic) == skipped {
			continue
		}
		if topic.Running >= topic.MaxConcurrency {
			topic.Hints.PassedOver = true
			continue
		}
		x, err := e.claimInSlot(topic, owner, ticket)
		if err == process.ErrReported {
			err, batchErr = nil, err
		}
		failures = errors.Join(failures, err)
		if x == nil {
			continue
		}
		e.hints.FoundIn(topic)
		if failures != nil {
			e.Report(failures) // now, not after the handler
			e.hints.Wake()     // for the topics that failed
		}
		return x, nil
	}
	return nil, cmp.Or(failures, batchErr)
}

// claimInSlot takes a slot of the topic, and keeps it only if there is an attempt to run.
func (e *Executor) claimInSlot(topic *subscription.Topic, owner string, ticket wakeup.Ticket) (x *execution, err error) {
	topic.Running++ // before the first command yields the turn
	defer func() {  // also if the store panics
		if x != nil {
			return
		}
		topic.Running--
		if e.hints.WokenSince(ticket) {
			e.hints.SlotFreed(topic)
		}
	}()
	version := e.hints.Version(topic)
	if topic.Unordered {
		x, err = e.claimUnordered(topic, owner)
	} else {
		x, err = e.claimOrdered(topic, owner)
	}
	topic.Hints.EmptyAt = 0
	if x == nil && err == nil {
		e.hints.MarkEmpty(topic, version, len(e.topics.Topics))
	}
	return x, err
}

// The order in which a free worker tries topics.
const (
	unserved = iota // may have work, and has no worker
	served
	skipped
)

func (e *Executor) priority(topic *subscription.Topic) int {
	switch {
	case e.hints.SeemsEmpty(topic) || topic.Paused:
		return skipped
	case topic.Running > 0:
		return served
	}
	return unserved
}
