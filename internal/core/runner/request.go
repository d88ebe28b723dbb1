package runner

// What a caller asks of one run.

import (
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// Request describes one run of a subject. With only a trial, it is a run of the search.
type Request struct {
	search.Trial
	Hooks search.Hooks
	// Rerun says that the run shrinks or explains a failure, so its output has been seen.
	Rerun bool
	// Uncounted leaves the run out of the report's totals.
	Uncounted bool
	// KeepGoing lets the run go on after a violation, whatever the options say. It ends at the
	// finding StopAt all the same, if that is set.
	KeepGoing bool
	StopAt    *finding.Violation
	// Patient extends the deadlines of the checks, to tell what is late from what is lost.
	Patient bool
	// WithoutJumps lets an application skip no idle time after its fault, as Patient does too.
	WithoutJumps bool
	// Limit replaces the limit of the options, unless it is zero.
	Limit time.Duration
	// Shift moves the wall clock of the whole world ahead.
	Shift time.Duration
	// Timetable, if set, delays the requests of an application.
	Timetable history.Timetable
	// Schedule, unless it is zero, is the seed for the order of goroutines and maps. The trial's
	// seed then gives only the random numbers.
	Schedule uint64
}

// Aside returns the request for a run that counts for nothing in the report.
func Aside(plan faults.Plan, seed uint64) Request {
	return Request{Trial: search.Trial{Plan: plan, Seed: seed}, Rerun: true, Uncounted: true}
}

// Longer returns the request for a patient run up to a limit. It goes on after a violation, since
// that would end it before its final checks.
func Longer(plan faults.Plan, seed uint64, limit time.Duration) Request {
	request := Aside(plan, seed)
	request.Patient = true
	request.KeepGoing = true
	request.Limit = limit
	return request
}

// PlanFlags returns the flags with which a test runs only the plan.
func PlanFlags(plan faults.Plan) (flags []string) {
	for line := range strings.Lines(plan.String()) {
		flags = append(flags, "-simtest.plan", strings.TrimSpace(line))
	}
	return flags
}
