package crashtable

// The link between a front end's judge and the world of one run.

import (
	"context"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Moment is a point of a run. Event is the index of the last event of the journal.
type Moment struct {
	Event int
	Time  time.Duration
}

// Actor is one incarnation of a process.
type Actor struct {
	Process string
	Life    int
}

// Test is what a run has to know of its plan and of the user's test.
type Test struct {
	// Scene is that of the plan. It is empty for the workload of the general search.
	Scene string
	// MayStop reports whether the options allow the shutdown and the loss of a worker.
	MayStop func(worker string) bool
	// HasOwnChecks reports whether the adapter has added invariants.
	HasOwnChecks func() bool
	// Unfair says that some worker never gets its turn in this scene, even without a fault.
	Unfair bool
}

// Run is one run of a subject. The judge's state belongs to no process, so the judge touches it
// only in the functions that it passes to Report, Inspect and Watch. Those never overlap. The other
// methods are for use inside them.
type Run struct {
	Subject
	Test
	// Harms lists what has gone wrong so far. Recovered is how long after the end of its faults the
	// work that they have hit went on.
	Harms     []Harm
	Recovered time.Duration
	// Finished says that the judge has seen the whole run, which no violation or limit has ended.
	Finished bool
	// Checkup is when the judge has begun its final check, which assumes that no fault follows.
	Checkup Moment
	// FoundUnfair is what a run without a fault leaves for the Test.Unfair of its scene.
	FoundUnfair bool

	world    *world.World
	start    time.Time
	patience time.Duration
	taken    int // harms
	hits     []Hit
	lives    map[string]int // by process
	read     int            // events
	// calling has the processes that have made a call. calledAt is when each incarnation has made
	// its last one, and diedAt when it has ended.
	calling          map[string]bool
	calledAt, diedAt map[Actor]time.Duration
	// inFlight has the calls that have not ended, oldest first.
	inFlight []*Call
	// written has the calls that may have changed something since Causes was last called.
	written []*Call
	// exercised has the invariants that the run could have violated.
	exercised map[string]bool
	// shorterSpan is the span of a follow-up, or 0.
	shorterSpan time.Duration
	// next is what the observer does after its step, or nil.
	next *action
}

// NewRun returns the run of a world that has begun at start. patience extends every deadline.
func NewRun(subject Subject, test Test, w *world.World, start time.Time, patience time.Duration) *Run {
	return &Run{
		Subject: subject, Test: test, world: w, start: start, patience: patience,
		lives: map[string]int{}, calling: map[string]bool{}, exercised: map[string]bool{},
		calledAt: map[Actor]time.Duration{}, diedAt: map[Actor]time.Duration{},
	}
}

// Report adds a line to the timeline of the calling process, and calls update in the same step.
func (r *Run) Report(by Actor, text string, update func(Moment)) {
	r.world.Process(by.Process).Instance().Report(text, func() {
		update(Moment{len(r.world.Journal().Events) - 1, r.world.Now()})
	})
}

// Inspect calls read outside the calling process, and leaves no trace in the journal.
func (r *Run) Inspect(read func(Moment)) { simos.Detached(func() { read(r.Now()) }) }

// Now returns the present moment.
func (r *Run) Now() Moment { return Moment{len(r.world.Journal().Events) - 1, time.Since(r.start)} }

// Tick is the interval at which a front end polls its judge. It is off the usual periods, so that
// the workload does not run in step with the timers of the code under test.
func (r *Run) Tick() time.Duration {
	return max(470*time.Millisecond, (r.Recovery / 64).Round(time.Millisecond))
}

// Watch is the main function of an observer. It calls step at each tick, until that returns true.
func (r *Run) Watch(ctx context.Context, by Actor, step func(Moment) (done bool)) error {
	for done := false; !done; {
		if err := Sleep(ctx, r.Tick()); err != nil {
			return err
		}
		var news []Harm
		var next *action
		r.Inspect(func(now Moment) {
			known := len(r.Harms)
			done = step(now)
			news = slices.Clone(r.Harms[known:])
			next = r.next
			r.next = nil
		})
		for _, harm := range news {
			r.Report(by, "▶ "+harm.What, func(Moment) {}) // invariants are checked after a report
		}
		if next != nil {
			r.Report(by, next.text, func(Moment) { next.apply() })
		}
	}
	r.Inspect(func(Moment) { r.Finished = true })
	return nil
}

// action is a change of the world, with its line in the timeline.
type action struct {
	text  string
	apply func()
}

// Retire makes the observer stop a worker for good. It reports false if the options forbid that.
func (r *Run) Retire(worker string) bool {
	if !r.MayStop(worker) {
		return false
	}
	r.WorksAlone()
	r.next = &action{"▶ stops " + worker + ", to see whether the other works alone", r.world.Process(worker).Retire}
	return true
}

// WorksAlone says that no other worker can hide the one that the checkup is for.
func (r *Run) WorksAlone() { r.Exercise(worksAlone) }

// Revive makes the observer start a worker again that it has stopped.
func (r *Run) Revive(worker string) {
	r.next = &action{"▶ starts " + worker + " again, as a rival", r.world.Process(worker).Revive}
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

// Add records a harm, unless the run has the same already.
func (r *Run) Add(harm Harm) {
	if r.HangsWithoutTimeout() {
		harm.Invariant = ""
	}
	same := func(h Harm) bool {
		return h.Outcome == harm.Outcome && h.Invariant == harm.Invariant && h.Subject == harm.Subject
	}
	if !slices.ContainsFunc(r.Harms, same) {
		r.Harms = append(r.Harms, harm)
	}
}

// AddForeign records, once the run is over, a violation that the judge has not raised. invariant is
// empty if the violation is excused.
func (r *Run) AddForeign(invariant, what string) {
	if invariant == "" || !slices.ContainsFunc(r.Harms, func(h Harm) bool { return h.Invariant == invariant }) {
		r.Harms = append(r.Harms, Harm{Outcome: Fails, Invariant: invariant, What: what})
	}
}

// HangsWithoutTimeout reports whether a call hangs for ever, and no timeout is claimed. The claims
// guarantee nothing for that case.
func (r *Run) HangsWithoutTimeout() bool { return r.CallTimeout == 0 && r.hangs() }

// TakeViolations returns the harms since the last call that break a claim.
func (r *Run) TakeViolations() []Harm {
	var broken []Harm
	for _, harm := range r.Harms[r.taken:] {
		if harm.Invariant == "" {
			continue
		}
		citation := journal.Citation{Error: harm.What}
		for _, moment := range harm.Evidence {
			citation.Events = append(citation.Events, moment.Event)
		}
		r.world.Journal().Citations = append(r.world.Journal().Citations, citation)
		broken = append(broken, harm)
	}
	r.taken = len(r.Harms)
	return broken
}

// thawGrace is how long a thawed process has to notice what it has lost. Nothing can stop a frozen
// process from holding a stale belief.
const thawGrace = time.Second

// IsAlive reports whether the incarnation has not died.
func (r *Run) IsAlive(a Actor) bool { return r.world.Process(a.Process).IsAlive(a.Life) }

// IsAwake reports whether the incarnation is alive, and neither frozen nor just thawed.
func (r *Run) IsAwake(a Actor) bool { return r.world.Process(a.Process).IsAwake(a.Life, thawGrace) }

// LiveWorkers lists the workers that run or will restart. A process that has made no call is no
// worker: an adapter may leave one idle, if its queue allows only one consumer.
func (r *Run) LiveWorkers() []string {
	r.follow()
	return slices.DeleteFunc(slices.Clone(r.Workers), func(worker string) bool {
		return r.IsGone(worker) || !r.calling[worker]
	})
}

// IsGone reports whether a process has ended, and will not restart.
func (r *Run) IsGone(process string) bool { return r.world.Process(process).IsGone() }

// Current returns the latest incarnation of a process.
func (r *Run) Current(process string) Actor {
	return Actor{process, r.world.Process(process).Incarnation()}
}

// DiedAt returns when an incarnation that is not alive has ended.
func (r *Run) DiedAt(a Actor) time.Duration {
	r.follow()
	return r.diedAt[a]
}

// SilentBeforeDeath returns for how long an incarnation that is not alive had made no call.
func (r *Run) SilentBeforeDeath(a Actor) time.Duration { return r.DiedAt(a) - r.calledAt[a] }

// Waited returns how long there has been no progress since a time, not counting the faults.
func (r *Run) Waited(since, now time.Duration) time.Duration { return now - max(since, r.Calm()) }

// IsQuiet reports whether the claimed time to recover has passed without progress.
func (r *Run) IsQuiet(since, now time.Duration) bool {
	return r.Waited(since, now) > r.Recovery+r.allowance()
}

// IsPatient reports whether this is a second run, whose deadlines are extended.
func (r *Run) IsPatient() bool { return r.patience > 0 }

// IsOverdue is IsQuiet for a deadline whose miss is harm. A longer second run extends it. So does a
// call that hangs, since the subject may have a timeout that it does not claim.
func (r *Run) IsOverdue(since, now time.Duration) bool {
	if r.HangsWithoutTimeout() && !r.IsQuiet(r.Calm()+r.outage(), now) {
		return false
	}
	return r.IsQuiet(since, now-r.patience)
}
