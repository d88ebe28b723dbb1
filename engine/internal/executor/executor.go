// Package executor runs the workers. Each claims an attempt, renews its lease, runs its handler,
// and records the outcome.
//
//	executor.go    the worker's loop; package wakeup chooses its topic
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
// shortcut than without it, in the row of the benchmark in which it gains most. Each is from three
// to five interleaved rounds of bench/run.sh, with 1, 4 and 64 workers. Delete a shortcut that
// stops gaining. Workers do not claim ahead, since a crash would then use up the retries of events
// that never ran.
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
	hasMore  bool       // if it is ordered: deliveries may be pending behind its head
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
	e.hints.Join()
	failures := 0
	for {
		ticket, ok := e.hints.Take(e.pollerHints.Flush)
		if !ok {
			return
		}
		err := e.Supervise(func() error {
			x, err := e.acquire(owner, ticket)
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
		e.hints.Wake(e.topics.Topics...) // the work is still there
	}
}

// execute runs the attempt, and then those that follow it in an ordered topic.
func (e *Executor) execute(x *execution) (failures error) {
	defer e.hints.FreeSlots(x.topic, 1)
	for x != nil {
		err := x.run()
		next, nextErr := e.claimNext(x, err)
		x, failures = next, errors.Join(failures, err, nextErr)
	}
	return failures
}

// acquire leases one attempt, or returns nil. It tries each topic, and continues after an error.
func (e *Executor) acquire(owner string, ticket wakeup.Ticket) (x *execution, failures error) {
	if ticket.Offer != nil {
		return e.claimOffer(ticket.Offer, owner)
	}
	var batchErr error
	e.hints.Search(ticket, func(topic *subscription.Topic) wakeup.Claimed {
		var err error
		if topic.Unordered {
			x, err = e.claimUnordered(topic, owner)
		} else {
			x, err = e.claimOrdered(topic, owner)
		}
		if err == process.ErrReported {
			batchErr = err
		} else {
			failures = errors.Join(failures, err)
		}
		switch {
		case x != nil:
			return wakeup.Found
		case err != nil:
			return wakeup.Failed
		}
		return wakeup.Nothing
	})
	if x != nil {
		e.Report(failures) // now, not after the handler
		return x, nil
	}
	return nil, cmp.Or(failures, batchErr)
}
