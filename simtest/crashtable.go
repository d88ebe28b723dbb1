package simtest

// The world of a crash table, as packages queuetest and locktest build it.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

type (
	// CrashTable says what each kind of fault has led to in each window of a job queue, a lock or a
	// service. Cell(window, fault) finds one cell, and String formats them all. Its fields are:
	//
	//	Title     string        // what was tested
	//	Cells     []CrashCell   // row by row
	//	Claims    []CrashClaim
	//	Found     []CrashCell   // what only the search after the table has found
	//	Reference []string      // what an application does without faults
	//	Endings   []CrashEnding // how else it has ended
	//	Findings  []CrashFinding // the bugs behind those, each once
	//	Page      string        // the file of its HTML page, if one was written
	CrashTable = crashtable.Table
	// CrashCell is one cell of a [CrashTable]. Label is its text, and Broken reports whether it
	// fails the test. Its main fields are:
	//
	//	Window, Fault string        // its row and its column
	//	Plans, Runs   int           // how many plans it has, and how many of them have a verdict
	//	Outcome, What string        // the worst outcome, such as "lost", and a line about it
	//	Invariant     string        // what that violates; empty if the claims allow it
	//	Accepted      bool          // Options.Accept covers the violation
	//	Recovery      time.Duration // how long the work waited after the fault
	//	FullPlan      string        // the plan of the worst run, for Options.Plan
	CrashCell = crashtable.Cell
	// CrashClaim is an entry of a [CrashTable]'s Claims. Unchecked is empty if a run has exercised
	// the claim, and otherwise says what that needs.
	CrashClaim = crashtable.TableClaim
	// CrashEnding is an entry of a [CrashTable]'s Endings: an outcome of package servicetest under
	// one cause. Its main fields are:
	//
	//	Difference, Cause string // what differs, and why
	//	Line              string // both, for Service.Approved or the file
	//	Diff              string // the values that differ
	//	Approved, Known   bool   // with neither, it fails the test
	//	Plan              string // the smallest that leads to it
	CrashEnding = crashtable.Ending
	// CrashFinding is an entry of a [CrashTable]'s Findings: one bug of an application, with all
	// the outcomes that it has. Its main fields are:
	//
	//	Name, Headline string   // its origin, and the same in at most 100 characters
	//	Severity       string   // its class: what the client was told, which ranks it
	//	IsMinor        bool     // findings of that class seldom need a fix
	//	Harms, Causes  []string // the differences of its plainest run, and the causes of all runs
	//	Known          string   // the lines that record it as a bug, in Service.Known or the file
	//	Approved       []string // say that it is harmless, in Service.Approved or the file
	//	IsKnown        bool     // without it, the finding fails the test
	//	FullPlan       string   // the plainest plan that shows it
	CrashFinding = crashtable.Finding
)

const failsWithoutFaults = "there is no crash table, since the %s fails without any fault. " +
	"Check the adapter and the claims first, also LongestJob or LongestHold if leases are not renewed: " +
	"the timeline shows what was called, and how long it took"

// tableRun is the part of a World that belongs to a crash table.
type tableRun struct {
	run     *crashtable.Run // nil in any other world
	scene   string          // of the plan
	options Options
	patient bool
	// withoutJumps and timetable are those of crashtable.Test.
	withoutJumps bool
	timetable    history.Timetable
	usual        *history.Usual
}

// CrashTable is where packages queuetest and locktest attach. Tests cannot call it, since its
// argument is internal. So are the members of that argument and of its result, which may change.
func (w *World) CrashTable(subject crashtable.Subject) *crashtable.Run {
	if w.stores.kernel == nil {
		w.refuse(errors.New("a crash table needs the deterministic runtime. " + notSimulated()))
	}
	if w.table.usual == nil { // an application knows its scenes only afterwards
		w.refuse(&crashtable.NeedsUsual{Learn: subject.Learn, Prepare: subject.Prepare, SceneOf: subject.SceneOf})
	}
	if w.table.scene != "" && !subject.HasScene(w.table.scene) {
		w.refuse(&unknownScene{w.table.scene, subject.SceneNames(), subject.Learn != nil})
	}
	test := w.tableTest()
	if test.Scene == crashtable.Generated {
		w.choices().Ops = crashtable.OwnOps(w.given) // for the shrinker
	}
	w.table.run = crashtable.NewRun(subject, test, *w.table.usual, w.core, w.start)
	w.otherInvariants++
	w.lease = cmp.Or(w.lease, subject.Rules.Recovery)
	// The table's observer ends every run, so the limit only has to stay out of its way.
	w.autoLimit = max(defaultLimit, 100*subject.Rules.Recovery) + subject.MayIdle
	return w.table.run
}

// unknownScene is the error of a plan that does not fit its table.
type unknownScene struct {
	name  string
	known []string
	// isOfApplication says that the scenes follow from the code, so that a fix can remove one.
	isOfApplication bool
}

func (e *unknownScene) Error() string {
	return fmt.Sprintf("the plan has the scene %q, but this adapter and its claims have %q", e.name, e.known)
}

func (w *World) tableTest() crashtable.Test {
	return crashtable.Test{
		Scene: w.table.scene, Workload: w.given, Patient: w.table.patient, WithoutJumps: w.table.withoutJumps,
		HasFaults: len(w.faults) > 0, Timetable: w.table.timetable,
		// A limit that fits the fixed workload may leave no time for a checkup.
		EndsEarly:    0 < w.explicitLimit && w.explicitLimit < defaultLimit,
		MayStop:      w.table.options.mayStop,
		HasOwnChecks: func() bool { return len(w.always)+len(w.finalChecks)+w.otherInvariants > 1 }, // the table is one
		HasOwnEnd:    func() bool { return w.hasUntil || len(w.returned) > 1 || len(w.tallies) > 0 },
		Stores:       w.stores.all, Storage: w.storage, Warn: w.warn, Refuse: w.stores.Fail, Exec: w.execOneOf,
		ServedTask: func() int {
			if call := w.servedNow(); call != nil {
				return call.began.Task
			}
			return 0
		},
	}
}

// mayStop reports whether a table may stop a worker for good. That is like SIGTERM and like a crash
// without a restart, so it may not if the options exclude either, or accept what comes of it.
func (o Options) mayStop(worker string) bool {
	for _, kind := range []faults.Kind{faults.Terminate, faults.Crash} {
		accepts := func(f Finding) bool {
			return f.known().NeedsFault() && cmp.Or(f.Fault, kind) == kind && cmp.Or(f.Process, worker) == worker
		}
		if !o.mayHit(worker, kind) || slices.ContainsFunc(o.Accept, accepts) {
			return false
		}
	}
	return true
}

// mayHit reports whether the options allow a kind of fault somewhere in a process.
func (o Options) mayHit(process string, kind faults.Kind) bool {
	excludes := func(e Exclusion) bool {
		return e.Peer == "" && e.Process == process && (len(e.Kinds) == 0 || slices.Contains(e.Kinds, kind))
	}
	return o.allows(kind) && !slices.ContainsFunc(o.Exclude, excludes)
}

// tableTakesAssertion reports whether a failed assertion of the calling process is an outcome.
func (w *World) tableTakesAssertion(message string) bool {
	run := w.table.run
	return run != nil && run.TakesAssertion != nil && run.TakesAssertion((*Process)(nil).Name(), message)
}

// checkTable raises what the table's checkers have found.
func (w *World) checkTable() {
	if w.table.run == nil {
		return
	}
	harms := w.table.run.TakeViolations()
	for i, harm := range harms {
		v := finding.Violation{Property: harm.Invariant, What: harm.Text(), Subject: harm.Subject, Overdue: harm.Overdue()}
		if harm.IsEnding() && i < len(harms)-1 { // only the last of a run's outcomes ends it
			w.record(v)
			continue
		}
		w.raise(v)
	}
}

// endTable tells the table's run of every violation, accepted ones too. It removes those from the
// outcome that a hung call explains, or the mere restart of a deploy.
func (w *World) endTable(outcome *finding.Outcome) {
	violations := outcome.Violations
	for _, entry := range slices.Sorted(maps.Keys(w.accepted.met)) {
		violations = slices.Concat(violations, w.accepted.met[entry])
	}
	hangs := w.table.run.HangsWithoutTimeout() && w.table.run.Subject.Learn == nil
	excused := func(v finding.Violation) bool { return (hangs && mayNeedProgress(v)) || w.table.run.IsOfRestart(v) }
	for _, v := range violations {
		w.table.run.AddForeign(crashtable.Claim(!excused(v), v.PlainName()), v.Headline())
	}
	outcome.Violations = slices.DeleteFunc(outcome.Violations, excused)
}

// mayNeedProgress reports whether correct code can violate an invariant while one of its calls
// hangs. Any check of the user may count on a deadline, so only a panic or a race is a sure bug.
func mayNeedProgress(v finding.Violation) bool { return v.Property != noPanic && v.Property != noRace }
