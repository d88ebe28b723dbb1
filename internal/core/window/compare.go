package window

// Where a failing run leaves the way that it would have taken without its fault.

import (
	"cmp"
	"slices"
	"sync"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// reach is for how many effects after a fault the two runs are compared.
const reach = 4

// Finder finds the windows of one subject's failures, which often share their run without the
// fault. The zero value is ready, and safe for concurrent use.
type Finder struct {
	traces sync.Map // of func() (*Trace, error), by trial
}

type trial struct {
	plan string
	seed uint64
}

// Of runs a failure again, and returns its window.
func Of(f *finding.Failure) Window {
	if f.Subject == nil {
		return Window{}
	}
	failing, err := TraceOf(f.Subject, f.Outcome.Plan, f.Outcome.Seed)
	if err != nil || !failing.Outcome.Violates(f.Violation.Property) {
		return Window{}
	}
	return new(Finder).Find(f, failing, Harm{})
}

// Find returns the window of a failure, given its trace. Of several faults, the last one counts.
func (finder *Finder) Find(f *finding.Failure, failing *Trace, harm Harm) Window {
	fault, at, ok := lastFault(failing.Outcome.Journal, f.Violation.Step)
	if !ok {
		if len(f.Violation.Lines()) > 0 || f.Violation.Overdue { // it has a better line, or no race
			return Window{}
		}
		return failing.checkThenAct(harm.Racers)
	}
	plan := f.Outcome.Plan
	plan.Faults = slices.DeleteFunc(slices.Clone(plan.Faults), func(other faults.Fault) bool { return other == fault })
	usual, err := finder.trace(f.Subject, plan, f.Outcome.Seed)
	same := func(v finding.Violation) bool {
		return v.Property == f.Violation.Property && v.Subject == f.Violation.Subject
	}
	if err != nil || slices.ContainsFunc(usual.Outcome.Violations, same) {
		return Window{}
	}
	j := failing.Outcome.Journal
	w := compare(failing, usual, harm, hit{kind: fault.Kind, event: at, task: j.Events[at].Task, process: j.ProcessName(j.Events[at].Process)})
	// In a race, a program would only log that our hold has made a call slow.
	if !w.IsZero() && !injection.TraitsOf(fault.Kind).Has(injection.Kills) && !harm.IsRace {
		w.Logged = failing.loggedAfter(at, usual.Outcome.Journal.Output)
	}
	return w
}

func (finder *Finder) trace(subject finding.Subject, plan faults.Plan, seed uint64) (*Trace, error) {
	run := sync.OnceValues(func() (*Trace, error) { return TraceOf(subject, plan, seed) })
	once, _ := finder.traces.LoadOrStore(trial{plan.String(), seed}, run)
	return once.(func() (*Trace, error))()
}

// lastFault also returns the index of the event at which that fault has first fired.
func lastFault(j *journal.Journal, until int) (fault faults.Fault, at int, ok bool) {
	var seen []faults.Fault
	for i := 0; j != nil && i < len(j.Events) && j.Events[i].Step <= until; i++ {
		if next, fired := search.FaultOf(&j.Events[i]); fired && !slices.Contains(seen, next) {
			seen = append(seen, next)
			fault = next
			at = i
		}
	}
	return fault, at, len(seen) > 0
}

// fork is the point at which a goroutine has done something else because of a fault.
type fork struct {
	*Trace
	// pivot is the call that the fault has hit, or else the last effect before it. before and after
	// are the goroutine's steps, with the pivot among the latter.
	pivot         *step
	before, after []*step
	// done is the last effect that both runs have. missing is the next one of the run without the
	// fault. Either may be nil.
	done, missing *step
	// matters reports whether the loss of an effect can have led to the harm.
	matters func(*step) bool
	// exits says that the process has ended by itself because of the fault.
	exits bool
}

// hit is where a fault has fired. task is 0 if it has hit no call.
type hit struct {
	kind        faults.Kind
	event, task int
	process     string
}

func compare(failing, usual *Trace, harm Harm, at hit) Window {
	traits := injection.TraitsOf(at.kind)
	stopped := traits.Has(injection.Kills)
	held := traits.Has(injection.Holds)
	pivot := failing.hitAt(at)
	hitsCall := pivot != nil
	if !hitsCall && (stopped || held) {
		pivot = failing.effectBefore(at)
	}
	if pivot == nil {
		return Window{}
	}
	twin := first(usual.steps, func(s *step) bool { return s.Visit == pivot.Visit })
	if twin == nil {
		return Window{}
	}
	f := &fork{Trace: failing, pivot: pivot, matters: func(s *step) bool { return harm.needs(s, usual) }}
	f.exits = !stopped && failing.lives[pivot.Process] > usual.lives[pivot.Process]
	f.before, f.after = failing.around(pivot)
	_, wanted := usual.around(twin)
	f.follow(filter(wanted, changes))
	f.followOthers(usual, twin)
	if begins := failing.requestAfter(0, pivot.Process); f.done != nil && f.done.issued < begins && begins < pivot.issued {
		f.done = nil // it is of the start
	}
	if stopped {
		return f.stop()
	}
	if held {
		if race := f.race(at.event, harm); !race.IsZero() {
			return race
		}
		if race := f.raceOfRival(at.event, harm); !race.IsZero() {
			return race
		}
	}
	if failed := f.failedCall(wanted); failed != nil {
		if at.kind == faults.Refuse && f.failsElsewhere(failed) {
			return Window{}
		}
		return f.afterError(failed)
	}
	if held {
		return f.delay(hitsCall)
	}
	return Window{}
}

func (t *Trace) hitAt(at hit) *step {
	return last(t.steps, func(s *step) bool { return at.task != 0 && s.task == at.task && s.issued < at.event && !s.isReport() })
}

func (t *Trace) effectBefore(at hit) *step {
	return last(t.steps, func(s *step) bool {
		return s.Process == at.process && s.changes && s.applied < at.event && !s.isReport()
	})
}

// around returns the steps of a call's goroutine, with the reports of its process.
func (t *Trace) around(pivot *step) (before, after []*step) {
	ofProcess := filter(t.steps, func(s *step) bool { return s.Process == pivot.Process && s.life == pivot.life })
	// The work of a consumer begins with its first records.
	if fetch := first(ofProcess, func(s *step) bool { return s.fetches && s.applied < pivot.issued }); fetch != nil && pivot.isDelegated() {
		ofProcess = filter(ofProcess, func(s *step) bool { return s.issued > fetch.applied })
	}
	own := filter(ofProcess, func(s *step) bool { return s == pivot || s.isReport() || s.mayGoWith(pivot) })
	i := slices.Index(own, pivot)
	return t.sinceLastRequest(own[:i], pivot), own[i:]
}

// sinceLastRequest drops the steps with which a goroutine has served an earlier request, since a
// server may reuse it.
func (t *Trace) sinceLastRequest(before []*step, pivot *step) []*step {
	answer := last(before, func(s *step) bool { return s.Backend == faultspec.Network && status.MatchString(s.text) })
	if answer == nil || t.requestAfter(answer.issued, pivot.Process) > pivot.issued {
		return before
	}
	return before[slices.Index(before, answer)+1:]
}

// mayGoWith reports whether two calls of a process may be steps of one piece of work. Where the
// goroutine does not tell, only writes count, or polls and heartbeats would.
func (s *step) mayGoWith(pivot *step) bool {
	if s.isDelegated() || pivot.isDelegated() {
		return s.changes || s.Has(operation.Writes)
	}
	return s.goroutine == pivot.goroutine
}

// follow compares the effects from the pivot on.
func (f *fork) follow(wanted []*step) {
	f.done = last(f.before, changes)
	had := filter(f.after, changes)
	for i, want := range wanted[:min(len(wanted), reach)] {
		if i < len(had) && had[i].site() == want.site() {
			continue
		}
		if i > 0 {
			f.done = had[i-1]
		}
		if next := i + 1; next >= len(had) || had[next].site() != want.site() { // or it is only late
			f.missing = cmp.Or(first(wanted[i:], f.matters), want)
		}
		return
	}
}

// followOthers looks for an earlier effect that is lost, in whichever goroutine or process the run
// without the fault has it. The pivot's goroutine may have waited for that, or handed it on.
func (f *fork) followOthers(usual *Trace, twin *step) {
	const minPolls = 4
	isWork := func(s *step) bool {
		return s.changes && !s.isReport() && s.Backend != faultspec.Network && (len(s.lines) > 0 || s.isDelegated())
	}
	wanted, had := map[string]int{}, map[string]int{}
	for _, s := range filter(usual.steps, isWork) {
		wanted[s.site()]++
	}
	for _, s := range filter(f.steps, isWork) {
		had[s.site()]++
	}
	lost := first(usual.steps, func(s *step) bool {
		isRare := wanted[s.site()] < minPolls
		return s.issued > twin.issued && isWork(s) && isRare && had[s.site()] < wanted[s.site()] && f.matters(s) && !usual.servesLaterRequest(s, twin)
	})
	isOwn := lost != nil && lost.Process == twin.Process && lost.mayGoWith(twin)
	if lost == nil || isOwn || (f.missing != nil && f.missing.issued < lost.issued && f.matters(f.missing)) {
		return
	}
	if f.missing != nil && f.missing.isReport() { // a handler's end says more than what follows from it
		return
	}
	f.missing = lost
	f.done = nil
	isDone := func(s *step) bool {
		isOnTheWay := s.issued <= twin.issued || s.mayGoWith(twin) || f.matters(s)
		return s.issued < lost.issued && isWork(s) && wanted[s.site()] < minPolls && had[s.site()] > 0 && isOnTheWay
	}
	if prior := last(usual.steps, isDone); prior != nil {
		f.done = first(f.steps, func(s *step) bool { return isWork(s) && s.site() == prior.site() })
	}
}

// servesLaterRequest reports whether a step is for a request that another process has begun after a
// call. If that is lost, it is because the client has not gone on.
func (t *Trace) servesLaterRequest(s, call *step) bool {
	between := filter(t.steps, func(other *step) bool {
		return other.Backend == faultspec.Network && call.issued < other.issued && other.issued < s.issued
	})
	dial := last(between, func(d *step) bool { return d.Verb == "dial" && d.Peer == s.Process && d.Process != call.Process })
	return dial != nil && !slices.ContainsFunc(between, func(answer *step) bool {
		return answer.issued > dial.issued && answer.Process == s.Process && answer.Peer == dial.Process && !answer.isControlFrame()
	})
}

// failedCall returns the first call after the fault that has an error, before any further effect.
// An error that the goroutine has in the usual run too is not the fault's.
func (f *fork) failedCall(usual []*step) *step {
	fails := func(s *step) bool {
		isAlike := func(other *step) bool { return other.failure == s.failure && other.site() == s.site() }
		return s.failure != "" && !slices.ContainsFunc(usual, isAlike)
	}
	s := first(f.after, func(s *step) bool { return fails(s) || (s != f.pivot && s.changes && !s.isReport()) })
	if s == nil || !fails(s) {
		return nil
	}
	return s
}

// failsElsewhere reports whether the server has also refused other code, which may be to blame.
func (f *fork) failsElsewhere(refused *step) bool {
	return slices.ContainsFunc(f.steps, func(s *step) bool {
		return s.issued > refused.issued && s.Point == refused.Point && s.failure != "" && s.goroutine != refused.goroutine && s.site() != refused.site()
	})
}

// instead returns what the goroutine has done after a call, apart from trying that again in vain.
func (f *fork) instead(after *step) *step {
	return first(f.after, func(s *step) bool {
		isCleanUp := timeline.IsHandshake(s.Point) || s.isRollback() || s.Has(operation.Configures)
		return s.issued > after.issued && s.applied > 0 && !isCleanUp
	})
}

// origin returns the call that has led to done, if that is a report or nothing. Another goroutine
// may have made it, such as the one that fetches the jobs.
func (f *fork) origin() *step {
	if f.done != nil && !f.done.isReport() {
		return nil
	}
	until := cmp.Or(f.done, f.pivot).issued
	isEffect := func(s *step) bool {
		return s.Process == f.pivot.Process && s.life == f.pivot.life && s.changes && s.applied < until && !s.isReport()
	}
	return cmp.Or(last(slices.Concat(f.before, f.after), isEffect), last(f.steps, isEffect))
}
