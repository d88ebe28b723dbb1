package player

// A round is a part of a run that can be checked on its own. It ends when all events that were
// published in it have settled.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/enginejournal"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/sim"
)

// Round is what a round has shown. Outside a trial, its Data only names the service's collections
// as unlisted.
type Round struct {
	history.Run
	Events int
	Faults []faults.Fault
	// Journal is nil if a trial has not run at all.
	Journal *journal.Journal
	// HandlersVisible says that the journal has all handlers of a service.
	HandlersVisible bool
	// Unknown counts the commands on the protocol's collections that were not recognized, by name
	// and collection.
	Unknown map[string]int
	// Foreign says that the workers do not follow the protocol, so that no invariant applies.
	Foreign bool
	// TriedFairness says that one topic has kept failing. Starved describes how it has kept the
	// others waiting, if it has.
	TriedFairness bool
	Starved       string
}

// transactionTime is how long MongoDB may keep a dead worker's transaction, by default: its
// lifetime, and the period of the task that aborts it.
const transactionTime = 90 * time.Second

// RecoveryLimit is how long events may take to settle.
func (r *Run) RecoveryLimit() time.Duration {
	limit := rig.SettleTime + 10*r.Lease()
	if r.usesTransactions.Load() {
		limit += transactionTime
	}
	return limit
}

// AwaitLoad waits for the first event. The publisher may start slowly, or exit without publishing.
func (r *Run) AwaitLoad() error {
	_, err := r.Wait(StartTime, func() bool { return r.Journal.Events() > 0 || r.Publisher().IsDone() })
	return err
}

// AwaitSettled waits until everything is published and has settled, all running workers are ready,
// and no fault is active. It reports whether that happened in time. A service may be slower than
// the publisher, so it may take longer while its backlog shrinks.
func (r *Run) AwaitSettled(timeout time.Duration, isPublished func() bool) (settled bool, err error) {
	isComplete := func() bool {
		running, _ := r.RunningWorkers()
		return isPublished() && !slices.ContainsFunc(running, func(p *Process) bool { return !p.IsReady() })
	}
	return r.Settle(timeout, rig.Backlog{
		Size: r.Journal.Unsettled, IsComplete: isComplete, CatchUp: r.catchUp, MayBeSlow: !r.options.Service.IsBuiltIn(),
	})
}

// Drain stops the publisher, and waits until its events have settled.
func (r *Run) Drain(timeout time.Duration) (settled bool, err error) {
	r.Publisher().Terminate(true)
	return r.AwaitSettled(timeout, func() bool { return r.Publisher().Running() == nil })
}

// catchUp waits until the journal has every write that was acknowledged before the call. It waits
// in real time, since the clock cannot see that the change stream is behind.
func (r *Run) catchUp() error {
	if r.IsForeign() {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(r.Context, rig.SettleTime,
		rig.Inconclusive(fmt.Errorf("the change stream is more than %v behind", rig.SettleTime)))
	defer cancel()
	marks := r.Journal.Marks()
	if _, err := r.Database.Collection(enginejournal.MarkCollection).InsertOne(ctx, bson.D{}); err != nil {
		return cmp.Or(context.Cause(r.Context), rig.Inconclusive(err))
	}
	for r.Journal.Marks() == marks && !r.IsForeign() {
		if err := cmp.Or(r.TakeError(), context.Cause(ctx)); err != nil {
			return err
		}
		rig.Sleep(ctx, time.Millisecond)
	}
	return nil
}

// EndRound ends the round, and starts another. The last round also stops the workers.
func (r *Run) EndRound(settled, isLast bool) (*Round, error) {
	reason := "everything has ended"
	if isLast {
		reason = sim.EndedClosed
		if !r.StopAll() {
			reason = sim.EndedCloseLimit
		}
	}
	round := &Round{Foreign: r.IsForeign()}
	finished, err := r.nextRound(round, reason)
	if err != nil {
		return nil, err
	}
	round.Settled = settled
	round.Slow = r.LongestStall()
	round.Lease = r.Lease()
	round.Faults = finished.Faults
	round.Unknown = finished.Unknown
	round.Data.Unlisted = r.WrittenSources()
	var names []string
	for _, program := range r.Programs {
		names = append(names, program.Name)
	}
	start := journal.Start{Clock: r.Began.Add(r.Skew).UnixMilli(), Slack: r.Lease() / 10}
	isBuiltIn := r.options.Service.IsBuiltIn()
	round.Journal, round.HandlersVisible = r.Journal.Journal(finished, names, start, !isBuiltIn && !round.Foreign)
	round.HandlersVisible = round.HandlersVisible || isBuiltIn
	return round, nil
}

// ForgetVisits drops the injection points that the round has reached so far.
func (r *Run) ForgetVisits() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.visits = nil
}

// nextRound moves what belongs to the round that ends into its result. The proxies block meanwhile.
func (r *Run) nextRound(result *Round, reason string) (*enginejournal.Round, error) {
	r.busy.Lock()
	defer r.busy.Unlock()
	if err := r.catchUp(); err != nil {
		return nil, err
	}
	var running []*enginejournal.Actor
	for _, program := range r.Programs {
		if p := ProcessOf(program); p != nil {
			running = append(running, p.actor)
		}
	}
	result.Events = r.Journal.Events()
	r.mu.Lock()
	result.Visits = r.visits
	r.visits = nil
	clear(r.posts)
	r.mu.Unlock()
	return r.Journal.NextRound(running, reason), nil
}
