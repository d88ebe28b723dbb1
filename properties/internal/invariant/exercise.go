package invariant

import (
	"fmt"
	"slices"
	"strings"
)

// An invariant that met no case proves nothing. So each counts the cases that it judged, and those
// that it excused.

// Status is what a run showed about an invariant.
type Status string

// The statuses of a verdict.
const (
	Violated     Status = "violated"
	Held         Status = "held"          // in at least one case
	Excused      Status = "excused"       // in every case
	NotExercised Status = "not exercised" // the run had no case
)

// Count is how many cases an invariant judged in a run, and how many it excused.
type Count struct {
	Checked int `json:"checked"`
	Excused int `json:"excused"`
}

// Status tells an invariant that held from one that judged nothing.
func (v Verdict) Status() Status { return StatusOf(len(v.Violations) > 0, v.Checked, v.Excused) }

// StatusOf is the status for the given counts, of cases or of runs.
func StatusOf(violated bool, checked, excused int) Status {
	switch {
	case violated:
		return Violated
	case checked > 0:
		return Held
	case excused > 0:
		return Excused
	}
	return NotExercised
}

// Exercise is the part of a verdict that reports show beside the violations.
type Exercise struct {
	Status Status `json:"status,omitempty"`
	Count
	Excuses []string `json:"excuses,omitempty"`
}

// Exercise returns what the run checked.
func (v Verdict) Exercise() Exercise { return Exercise{v.Status(), v.Count, v.Excuses} }

// Vacuous reports whether the invariant judged no case.
func (e Exercise) Vacuous() bool { return e.Status == Excused || e.Status == NotExercised }

// String is as in "12 checked, 1 excused (stall)".
func (e Exercise) String() string {
	var parts []string
	if e.Checked > 0 {
		parts = append(parts, fmt.Sprintf("%d checked", e.Checked))
	}
	if e.Excused > 0 {
		parts = append(parts, fmt.Sprintf("%d excused (%s)", e.Excused, strings.Join(e.Excuses, ", ")))
	}
	if e.Status == NotExercised {
		return string(NotExercised)
	}
	return strings.Join(parts, ", ")
}

// checked counts a case that the current property judges.
func (s *State) checked() { s.verdict.Checked++ }

// excused counts a case as excused if the condition is true, and returns the condition.
func (s *State) excused(reason Excuse, condition bool) bool {
	if condition && s.verdict != nil {
		s.verdict.Excused++
		if !slices.Contains(s.verdict.Excuses, reason.Name) {
			s.verdict.Excuses = append(s.verdict.Excuses, reason.Name)
		}
	}
	return condition
}

// checkedUnless counts a case as excused or as checked, and reports whether it must be judged.
func (s *State) checkedUnless(reason Excuse, condition bool) bool {
	if !s.excused(reason, condition) {
		s.checked()
	}
	return !condition
}
