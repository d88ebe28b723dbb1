package reports

// The one way from the record of a failure to a report, whatever the subject was.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// ViolationOf describes a record, with the headline and the story that its subject has worded. Only
// simrun can call it, since a record is internal.
func ViolationOf(record runner.Record, headline, story string) Violation {
	v := record.Violation
	return Violation{
		What: headline, Story: story, Reproduce: record.Reproduce, Page: record.PageFile,
		Test: record.TestName, Invariant: v.Property, Message: redact.Text(v.What), Step: v.Step, Time: v.Time,
		Seed: &record.Seed, Plan: strings.FieldsFunc(record.Plan, func(r rune) bool { return r == '\n' }),
		Locations: foldersToRoot().locationsOf(record.Locations()), Window: windowCalls(record),
		Finding: record.Finding, Class: record.Class, IsMinor: record.IsMinor, found: &record.Cause, isWorded: true,
	}
}

func windowCalls(record runner.Record) (calls []WindowCall) {
	for _, c := range record.Window.Calls {
		call := WindowCall{Call: c.Text, Fate: c.Fate}
		if c.At.Line > 0 {
			call.Location = foldersToRoot().locationsOf([]finding.Source{c.At})[0]
		}
		calls = append(calls, call)
	}
	return calls
}

// report is what every format is written from. All its text is inert.
type report struct {
	Results []Result
	// Notes has the results that are only a note.
	Notes []Result
}

// reportOf leaves the results as they are.
func reportOf(results []Result) report {
	var r report
	for _, result := range deepCopy(results, func(text string) string { return inert.Text(redact.Known(text)) }) {
		if result.OnlyNote {
			r.Notes = append(r.Notes, result)
		} else {
			r.Results = append(r.Results, result)
		}
	}
	addCauses(r.Results)
	return r
}

// addCauses groups the violations of each result that have no ranked cause. Stress has ranked its
// own by more evidence, and named files after them, so these come last.
func addCauses(results []Result) {
	rank := 0
	for _, cause := range causesOf(results) {
		rank = max(rank, cause.Rank)
	}
	for i := range results {
		for _, group := range byCause(&results[i]) {
			rank++
			results[i].Causes = append(results[i].Causes, causeOf(group, rank))
		}
	}
}

func byCause(r *Result) [][]*Violation {
	var all []*Violation
	for i := range r.Checks {
		for k := range r.Checks[i].Violations {
			if v := &r.Checks[i].Violations[k]; v.Cause == 0 && v.found != nil {
				all = append(all, v)
			}
		}
	}
	return finding.ByCause(all, func(v *Violation) finding.Cause {
		cause := *v.found
		// The invariants that one run violates have one cause, unless they are known to have
		// several.
		cause.Keys = append(slices.Clip(cause.Keys), v.Test+"\n"+v.Reproduce+"\n"+strings.Join(v.Plan, "\n")+v.Finding)
		return cause
	})
}

// causeOf links violations to their cause. That has no story of its own, since each of them has.
func causeOf(group []*Violation, rank int) Cause {
	example := group[0]
	// The filter has not reached found, which is unexported.
	title := inert.Text(cmp.Or(example.found.Title, finding.NeedsNothing))
	verdict := inert.Text(example.found.Verdict())
	cause := Cause{
		Rank: rank, Fails: true, Title: title, Verdict: verdict,
		Reproduce: example.Reproduce, Page: example.Page,
	}
	for _, v := range group {
		v.Cause = rank
		v.causeTitle = cause.Title
		cause.Failures = append(cause.Failures, inert.Text(v.Test+": "+v.What))
	}
	return cause
}
