// Package check decides the verdict of a crash table. [Judge] is a function of plain data, the
// [Evidence], so it is tested on written traces.
//
// A run must leave the data of the runs without faults (reference.go), and keep the three
// guarantees (guarantees.go). Only a control or the user excuses a difference (controls.go). What
// no run has checked is a gap, which fails the table like a finding, until the user accepts it
// (gaps.go).
package check

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/reports"
)

// Evidence is all that the runs of a table have shown.
type Evidence struct {
	Queue *queue.Description
	// References has one for each number of jobs. It is empty if the service has no data.
	References map[int]*Reference
	Results    []Result
	// Gaps has those that the runs themselves have met, such as an interruption.
	Gaps []Gap
	// IsPartial says that the user has selected some rows, and IsAlone that only one worker runs.
	IsPartial, IsAlone bool
	Known              *Known
}

// Result is a trial with its run.
type Result struct {
	Trial    rows.Trial
	Run      *history.Run
	Observed Observation
	// IsHidden says that the user has not selected the trial, but another one needs it.
	IsHidden bool
}

// Observation is what somebody who knows a queue's protocol has seen in a run.
type Observation struct {
	Checks []reports.Check
	// AtStake names the guarantees that those checks have put to the test.
	AtStake []string
	// Open says why the run has no answer, or is empty.
	Open string
}

// Verdict is the outcome of a table.
type Verdict struct {
	Rows       []Row
	Guarantees []Guarantee
	Gaps       []Gap
	// Compared names the collections and calls, and Bookkeeping the fields that were excused in
	// them.
	Compared, Bookkeeping []string
	// Assumptions lists what a pass takes for granted of the providers.
	Assumptions []string
}

// Row is the verdict on one run.
type Row struct {
	Result
	Findings []Finding
	// AtStake names the guarantees that the run has put to the test.
	AtStake []string
	// IsCompared says that its data was compared with the reference.
	IsCompared bool
	// Open says why the run has no answer, or is empty.
	Open string

	excused []string
}

// Finding is one way in which a run has failed.
type Finding struct {
	// Kind is a harm to the data such as Doubled, a guarantee, or the key of an observer's check.
	// Subject is the collection, the field or the call of a harm, and otherwise empty.
	Kind, Subject string
	What          string
	// Diff has the values that differ.
	Diff []string
	// Fix is the usual one, or empty if none fits.
	Fix string
	// Known is the user's line that accepts the finding, or empty.
	Known string
	// Check is set for the finding of an observer.
	Check *reports.Check
}

// Name is the same for the findings that have one cause.
func (f *Finding) Name() string {
	if f.Subject == "" {
		return f.Kind
	}
	return f.Kind + " in " + f.Subject
}

// Fails reports whether the run has a finding that is not known.
func (r *Row) Fails() bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Known == "" })
}

// HasRun is false for a trial that has no window, or could not begin.
func (r *Row) HasRun() bool { return len(r.Run.Trace) > 0 && r.Run.Absent == "" }

// Judge returns the verdict.
func Judge(e *Evidence) *Verdict {
	v, excuses := &Verdict{}, e.excuses()
	lenient := excuses.orPossible()
	// A queue that loses or doubles its retry spoils the controls. Its table fails anyway, and its
	// bookkeeping would only bury that finding.
	if slices.ContainsFunc(e.Results, func(r Result) bool { return !r.IsHidden && spoilsControls(e.judge(r, lenient)) }) {
		excuses = lenient
	}
	for _, result := range e.Results {
		if !result.IsHidden {
			row := e.judge(result, excuses)
			v.Rows = append(v.Rows, row)
			v.Bookkeeping = append(v.Bookkeeping, row.excused...)
		}
	}
	if want := e.References[1]; want != nil {
		v.Compared = want.compared
		v.Bookkeeping = append(v.Bookkeeping, want.claimed...)
	}
	slices.Sort(v.Bookkeeping)
	v.Bookkeeping = slices.Compact(v.Bookkeeping)
	v.Assumptions = assumptionsOf(v.Rows)
	for _, name := range []string{Convergence, Fencing, NextAttempt} {
		v.Guarantees = append(v.Guarantees, guaranteeOf(name, v.Rows))
	}
	v.Gaps = e.gaps(v)
	return v
}

// Preview judges one run before all controls are in. It has only the findings that no control has
// excused, or can excuse.
func Preview(e *Evidence, result Result) Row {
	return e.judge(result, e.excuses().orPossible())
}

func spoilsControls(row Row) bool {
	return slices.ContainsFunc(row.Findings, func(f Finding) bool { return f.Known == "" && (f.Kind == Convergence || f.Kind == NextAttempt) })
}

func (e *Evidence) judge(result Result, isExcused excuses) Row {
	trial, run, q := &result.Trial, result.Run, e.Queue
	row := Row{Result: result, Open: cmp.Or(result.Observed.Open, run.Unreached)}
	if !row.HasRun() {
		return row
	}
	isRefused := run.Trace.FirstRefusal() >= 0
	var harms []harm
	if want := e.References[trial.Jobs()]; want != nil && trial.IsComparable() && !mayGiveUp(trial, run.Trace, q) {
		if field := want.dueLater(run.Data); field != "" && run.Settled && !isRefused {
			row.Open = fmt.Sprintf("the job still waits: its %s is due in %v; shorten the queue's delays",
				field, run.Data.Due[field].Round(time.Second))
			return row
		}
		harms, row.excused = want.harmsOf(run.Data, isExcused)
		row.IsCompared = !isRefused
	}
	if isRefused {
		harms = harmsOfRefusal(run, q, harms)
	}
	row.addHarms(harms)
	e.checkGuarantees(&row, harms, isRefused)
	if q.IsRelayed && row.has(Convergence, "") { // the fields of a library's job only say that again
		row.Findings = slices.DeleteFunc(row.Findings, func(f Finding) bool { return IsWithin(f.Subject, q.Jobs) && f.Subject != "" })
	}
	for _, c := range result.Observed.Checks {
		if f, ok := FindingOf(c); ok && !(isRefused && slices.Contains(needSuccess, f.Kind)) {
			row.Findings = append(row.Findings, f)
		}
	}
	row.AtStake = append(row.AtStake, result.Observed.AtStake...)
	for i := range row.Findings {
		f := &row.Findings[i]
		f.Fix = cmp.Or(fixOf(f, &row, harms, q), f.Fix)
		f.Known = e.Known.Accepting(f.Name(), trial.Window(), trial.Step)
	}
	return row
}

// FindingOf returns the finding of an observer's check. ok is false if that has passed.
func FindingOf(c reports.Check) (f Finding, ok bool) {
	if len(c.Violations) == 0 {
		return f, false
	}
	kind := cmp.Or(c.ID, c.Name)
	return Finding{Kind: kind, What: c.Violations[0].What, Fix: fixes[kind], Check: &c}, true
}

// addHarms adds a finding for each kind of harm in each subject.
func (r *Row) addHarms(harms []harm) {
	for _, h := range harms {
		if !r.has(h.kind, h.subject) {
			r.Findings = append(r.Findings, Finding{Kind: h.kind, Subject: h.subject, What: h.line, Diff: h.diff})
		}
	}
}

func (r *Row) has(kind, subject string) bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Kind == kind && f.Subject == subject })
}
