package crashtable

// The link between a front end's driver and the world of one run.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

type (
	// Moment is a point of a run.
	Moment = history.Moment
	// Actor is one incarnation of a process.
	Actor = history.Actor
)

// Test is what a run has to know of its plan and of the user's test.
type Test struct {
	// Scene is that of the plan. It is empty for the fixed workload of the general search.
	Scene string
	// Workload has the operations of the scene Generated.
	Workload *faults.Workload
	// Patient extends every deadline. WithoutJumps skips no idle time after the fault.
	Patient, WithoutJumps bool
	// HasFaults says that the plan has some.
	HasFaults bool
	// Timetable is set in the run of a history.Experiment.
	Timetable history.Timetable
	// EndsEarly ends the run with its workload, without a checkup.
	EndsEarly bool
	// MayStop reports whether the options allow the shutdown and the loss of a worker.
	MayStop func(worker string) bool
	// HasOwnChecks reports whether the adapter has added invariants, and HasOwnEnd whether it may
	// need the workers for longer than the table does.
	HasOwnChecks, HasOwnEnd func() bool
	// ServedTask returns the task whose call the current goroutine serves, or 0.
	ServedTask func() int
	// Exec adds a process that runs one of some programs. pick returns its index at each start, or
	// -1 to let the process exit at once.
	Exec func(name string, programs []Program, pick func() int)
	// Stores lists the servers of the world.
	Stores func() []state.Store
	// Storage has its disks.
	Storage *simdisk.Storage
	// Warn says what a pass does not vouch for. Refuse ends the test with an error that is no
	// finding.
	Warn   func(string)
	Refuse func(error)
}

// Run is one run of a subject. Its state and the driver's belong to no process, so the driver
// touches them only in the functions that it passes to Report, Inspect and Watch. Those never
// overlap. The other methods are for use inside them.
type Run struct {
	Subject Subject
	Test
	history.Facts
	// Harms lists what has gone wrong so far.
	Harms []Harm
	// FirstCheckup is when the workload has ended, or zero.
	FirstCheckup Moment
	// Closing says that the last checkup is over, so that new work counts for nothing. Finished
	// says that the whole run is, which no violation or limit has ended.
	Closing, Finished bool
	// Unjudged says that something has kept the run from getting a verdict.
	Unjudged bool
	// Omitted is set if the run has left out a part of its scene.
	Omitted Omission
	// Uncompared has the names of the data that the run has left and could not compare, by the
	// reason.
	Uncompared map[string][]string
	// Remark describes what may be a bug, but fails no test. The result has the first one.
	Remark string
	// Replies is what a driver wants to know of this run in those with faults.
	Replies history.Replies
	// Restart is set by the control run of a deploy.
	Restart history.Restart
	// OfExperiment is set by the run of a history.Experiment.
	OfExperiment outcome.Outcome
	// Staging says what a stall of the scene is for.
	Staging Staging
	// MaxHold, unless it is 0, is the longest stall that only lets a rival overtake.
	MaxHold time.Duration
	// Syncs is set by TraceSyncs.
	Syncs []history.Sync
	// TakesAssertion, if set, reports whether a failed assertion of a process is an outcome, and
	// not a violation.
	TakesAssertion func(process, message string) bool

	world *world.World
	start time.Time
	journalReader
	// judged counts the entries that the checkers of safety have seen.
	judged int
	// unraised has the violations that the world has yet to take.
	unraised []Harm
	// exercised has the invariants that the run could have violated.
	exercised map[string]bool
	// shorterSpan is the span of a follow-up, or 0.
	shorterSpan time.Duration
	// untried has the experiments that the verdict has lacked.
	untried []history.Experiment
	// writesBeforeClaim is that of history.Usual, for a workload without faults.
	writesBeforeClaim int
	// pastWrites has the results of writes.
	pastWrites map[time.Duration][]Moment
	// closed is when the workers have got their last SIGTERM, or 0.
	closed time.Duration
	// next is what the observer does after its step.
	next []action
	jumps
	hurries atomic.Bool
}

// Staging says that a stall is no fault of its own, since it only puts the workload in an order.
type Staging int

// The stagings.
const (
	Unstaged Staging = iota
	// ForRival holds a call while a rival runs. If that makes it fail, it is a fault after all.
	ForRival
	// ForHangUp holds a call while the client hangs up, which may make it fail.
	ForHangUp
)

// NewRun returns the run of a world that has begun at start.
func NewRun(subject Subject, test Test, usual history.Usual, w *world.World, start time.Time) *Run {
	rules := subject.Rules
	rules.Aimed = test.IsScripted()
	if test.Patient {
		rules.Patience = rules.LongWait()
	}
	r := &Run{
		Subject: subject, Test: test, Facts: history.Facts{History: &history.History{}, Rules: rules, Usual: usual},
		world: w, start: start, journalReader: newJournalReader(), exercised: map[string]bool{},
	}
	r.Writes = r.writes
	r.pastWrites = map[time.Duration][]Moment{}
	return r
}

// Start is the wall clock at the beginning of the run.
func (r *Run) Start() time.Time { return r.start }

// IsScripted reports whether the plan names a fixed scene, whose driver begins its own checkup.
func (t Test) IsScripted() bool { return t.Scene != "" && t.Scene != Generated }

// Report adds a line to the timeline of the calling process, and calls update in the same step.
func (r *Run) Report(by Actor, text string, update func(Moment)) {
	r.world.Process(by.Process).Instance().Report(text, func() {
		update(r.advance(r.world.Now()))
		if len(r.Entries) > r.judged {
			r.checkSafety()
		}
	})
}

// Inspect calls read outside the calling process, and leaves no trace in the journal.
func (r *Run) Inspect(read func(Moment)) { simos.Detached(func() { read(r.Advance()) }) }

// Advance brings the facts up to the present moment, and returns that. Only a check of the world
// has to call it.
func (r *Run) Advance() Moment { return r.advance(time.Since(r.start)) }

func (r *Run) advance(now time.Duration) Moment {
	r.Now = now
	r.follow()
	return r.moment()
}

func (r *Run) moment() Moment { return Moment{Event: len(r.world.Journal().Events) - 1, Time: r.Now} }

// Record adds an entry at the present moment.
func (r *Run) Record(e history.Entry) {
	e.At = r.moment()
	r.History.Add(e)
}

// Offer records an entry of that kind, and returns its op.
func (r *Run) Offer(e history.Entry) *history.Op {
	if len(r.Ops) == 0 {
		r.countConnections()
	}
	e.Kind = history.Offer
	r.Record(e)
	return r.Ops[len(r.Ops)-1]
}

// Begin records an entry of that kind, and returns its hold.
func (r *Run) Begin(e history.Entry) *history.Hold {
	e.Kind = history.Begin
	r.Record(e)
	delete(r.streaks, e.Actor) // its calls have led somewhere
	return r.Holds[len(r.Holds)-1]
}

// End records the end of a hold.
func (r *Run) End(hold *history.Hold, result history.Result) {
	r.Record(history.Entry{Kind: history.End, Hold: hold.ID, Result: result, Span: r.Now - r.calledAt[hold.Actor]})
}

// BeginCheckup records that the workload and its faults are over.
func (r *Run) BeginCheckup() {
	r.Record(history.Entry{Kind: history.Checkup})
	if !r.FirstCheckup.IsSet() {
		r.FirstCheckup = r.Checkup
	}
}

// CancelCheckup calls off a checkup that a fault has disturbed.
func (r *Run) CancelCheckup() {
	if r.Checkup.IsSet() {
		r.Record(history.Entry{Kind: history.Checkup, Result: history.Cancelled})
	}
}

// Tick is the time until a driver's next step. It is off the usual periods, so that the workload
// does not run in step with the timers of the code under test. It may be called anywhere.
func (r *Run) Tick() time.Duration {
	tick := Tick(r.Subject.Rules.Recovery)
	if r.hurries.Load() {
		tick = HurriedTick
	}
	return max(tick, time.Duration(r.jumpsUntil.Load())-time.Since(r.start))
}

// HurriedTick lets a driver react within the time for which a call is held.
const HurriedTick = 47 * time.Millisecond

// Hurry chooses between HurriedTick and the usual one.
func (r *Run) Hurry(on bool) { r.hurries.Store(on) }

// Tick returns Run.Tick for a claimed time to recover.
func Tick(recovery time.Duration) time.Duration {
	return max(470*time.Millisecond, (recovery / 64).Round(time.Millisecond))
}

// Exercise says that the run has come into a situation in which it could violate an invariant.
func (r *Run) Exercise(invariant string) { r.exercised[invariant] = true }

// Sleep waits for a duration, or returns the error of ctx if that ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// IsAlive reports whether the incarnation has not died.
func (r *Run) IsAlive(a Actor) bool { return r.world.Process(a.Process).IsAlive(a.Life) }

// IsGone reports whether a process has ended, and will not restart.
func (r *Run) IsGone(process string) bool { return r.world.Process(process).IsGone() }

// Current returns the latest incarnation of a process.
func (r *Run) Current(process string) Actor {
	return Actor{Process: process, Life: r.world.Process(process).Incarnation()}
}

// WasHit reports whether a fault may have left a trace in the current incarnation of a worker.
func (r *Run) WasHit(worker string) bool { return r.HasTouched(r.Current(worker), r.Checkup.Time) }

// liveWorkers leaves out a process that has made no call: an adapter may leave one idle, if its
// queue allows only one consumer.
func (r *Run) liveWorkers() []string {
	return slices.DeleteFunc(r.Subject.workers(), func(worker string) bool { return r.IsGone(worker) || !r.calling[worker] })
}

// CheckWorkers is called once the world is built, if its user has named some of the workers.
func (r *Run) CheckWorkers() error {
	processes := r.world.Journal().Processes
	if slices.ContainsFunc(r.Subject.Workers, func(group []string) bool { return len(group) == 0 }) {
		return errors.New("a group of replicas is empty")
	}
	for _, worker := range r.Subject.workers() {
		if !slices.Contains(processes, worker) {
			return fmt.Errorf("there is no process %q; the world has %q", worker, processes)
		}
	}
	return nil
}
