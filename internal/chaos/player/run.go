// Package player injects the simulator's faults into the processes of a rig: SIGKILL and SIGSTOP at
// named steps, lost and delayed messages, and step-downs of the primary.
//
// The processes need no instrumentation. Every command of the engine names its step in its comment.
// A command without one, such as Pulse's, is recognized by what it does, and one outside the
// protocol is named by its kind. Those names, and those of outside calls, are the injection points.
//
// A [Run] keeps the journal, and gives no verdict. Its [Director] adds what a kind of run needs:
// package bench the trials of a crash table, and package storm random faults.
package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/enginejournal"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Options configures a run.
type Options struct {
	rig.Options
	// Self is the command that starts a built-in worker: a program that calls builtin.Work.
	Self    []string
	Service *Service
	// Workload is that of the built-in worker.
	Workload scenarios.Workload
	// Names, if set, is shared with the other runs of the service.
	Names *mongocmd.Names
	// Relay is needed with Stores.
	Relay Relay
	// HasTrials says that the publisher runs once for each load, and that the service's data is
	// compared.
	HasTrials bool
	// Say, if set, receives a line for each fault as it is injected.
	Say io.Writer
	// Hint, if set, gets a likely reason why a worker takes long to start.
	Hint func(string)
}

// Director takes part in what the processes do. Its methods are called concurrently.
type Director interface {
	// Queue returns what is known of the queue.
	Queue() *queue.Description
	// Jobs returns how often the publisher sends each event, or zero for without end.
	Jobs() int
	// Around runs a command or a call. It may hold it, or give it a fault instead.
	Around(ctx context.Context, op *Op, perform func() Outcome) Outcome
	// Script says what the handler does that has posted an event.
	Script(event PostedEvent) rows.Script
	// Send sends a command and records its step, to which it may add what the command has changed.
	Send(p *Process, step *history.Step, send func())
	// Compares decides whether a call is a step of a job. If not, it only gets its answer.
	// mayCount is false for a read, and for a call of the publisher or one that the user ignores.
	Compares(p *Process, step *history.Step, call *provider.Call, mayCount bool) bool
	// Record gets each step as it happens.
	Record(p *Process, step history.Step)
}

// Op is a command or a call that is about to run. Running it completes its step.
type Op struct {
	Process *Process
	Step    *history.Step
	// Exchange is nil but for MongoDB.
	Exchange *rig.Exchange
}

// Run is a rig with its workers and its publisher.
type Run struct {
	*rig.Rig
	Journal *enginejournal.Recorder
	// Faults waits for injection points, and Drops for notifications.
	Faults, Drops FaultQueue

	options   Options
	director  Director
	publisher *rig.Program
	upgrades  []atomic.Int64 // by worker; see Upgrade
	workers   atomic.Int64   // see LimitWorkers
	started   int            // the workers that StartWorkers has started

	busy  sync.RWMutex // read-held during recorded operations; write-held between rounds
	sayMu sync.Mutex

	isSettingUp      atomic.Bool
	handlerCalls     atomic.Int64
	usesTransactions atomic.Bool
	hasLongPolls     atomic.Bool
	resumeTokens     sync.Map

	mu      sync.Mutex
	written map[string]bool  // the collections that a process has written, and the calls
	markers map[string]bool  // the collections with markers of package enginemongo
	visits  []history.Visit  // of this round
	posts   map[string]int64 // of a foreign worker's handler in this round, by event
}

// Start prepares a number of workers and a publisher, none of which runs yet. The run must be
// closed.
func Start(ctx context.Context, options Options, workers int, director Director) (*Run, error) {
	if s := options.Service; !s.IsBuiltIn() || options.HasTrials {
		options.Network = &rig.Network{
			Routes: &s.Routes, Settings: slices.Concat(s.Workers, []string{s.Publisher, s.Load, s.Setup}, os.Environ()),
			URIVariable: s.URIVariable, Unguarded: s.Unguarded,
		}
	}
	options.Names = cmp.Or(options.Names, &mongocmd.Names{})
	opened, err := rig.Open(ctx, options.Options)
	if err != nil {
		return nil, err
	}
	r := &Run{
		Rig: opened, Journal: enginejournal.New(opened.Now), options: options, director: director,
		upgrades: make([]atomic.Int64, workers), written: map[string]bool{}, markers: map[string]bool{}, posts: map[string]int64{},
	}
	r.Journal.SetForeign(director.Queue().Foreign)
	r.addPrograms(workers)
	r.LimitWorkers(workers)
	if err := r.followChanges(); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	r.Attach(r)
	return r, nil
}

func (r *Run) followChanges() error {
	if r.IsForeign() {
		return nil
	}
	stream, err := r.Database.Watch(r.Context, enginejournal.Changes)
	if err != nil {
		return fmt.Errorf("%w: %w", rig.ErrDatabase, err)
	}
	r.Go(func() {
		defer func() { _ = stream.Close(context.WithoutCancel(r.Context)) }()
		if err := r.Journal.Follow(r.Context, stream, r.Wake); err != nil {
			r.Fail(rig.Inconclusive(err))
		}
	})
	return nil
}

// IsForeign reports whether the workers have turned out not to follow the protocol.
func (r *Run) IsForeign() bool { return r.Journal.Foreign() != "" }

// HasLongPolls reports whether a process has waited on a cursor.
func (r *Run) HasLongPolls() bool { return r.hasLongPolls.Load() }

// Lease returns the configured lease, the longest that a service has taken, or that of a foreign
// queue.
func (r *Run) Lease() time.Duration {
	return cmp.Or(r.director.Queue().Lease, r.options.Workload.LockTimeout, r.Journal.Lease(), queue.AssumedLease)
}

// Stalled implements rig.Driver.
func (r *Run) Stalled(span time.Duration) {
	r.Journal.Emit(journal.Advanced, 0, &journal.Advance{Span: span, Ready: 1})
}

// IsOfQueue reports whether a collection is the queue's, and not the service's own.
func (r *Run) IsOfQueue(collection string) bool {
	if q := r.director.Queue(); !q.IsProtocol() {
		return q.Has(collection)
	}
	return r.Journal.Owns(collection)
}

// IsCompared is false for what the user ignores, and for what the invariants judge. A marker of
// package enginemongo counts the deliveries of its event, so it is not compared either.
func (r *Run) IsCompared(source string) bool {
	isOfProtocol := !r.IsForeign() && r.Journal.Owns(source)
	r.mu.Lock()
	defer r.mu.Unlock()
	return !isOfProtocol && !r.markers[source] && !r.options.Service.Ignored.Has(source)
}

// WrittenSources names the compared collections that a process has written, and the calls.
func (r *Run) WrittenSources() []string {
	r.mu.Lock()
	sources := slices.Sorted(maps.Keys(r.written))
	r.mu.Unlock()
	return slices.DeleteFunc(sources, func(source string) bool { return !r.IsCompared(source) })
}

func (r *Run) noteWritten(source string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written[source] = true
}

func (r *Run) say(process, what string) {
	if r.options.Say == nil {
		return
	}
	r.sayMu.Lock()
	defer r.sayMu.Unlock()
	fmt.Fprintf(r.options.Say, "%12s  %-10s  %s\n", journal.Clock(r.Now()), process, what)
}
