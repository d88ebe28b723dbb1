package crashtable

// The findings of an application. Package outcome groups its runs, and this file picks the run that
// shows each group best.

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

const maxHeadline = 100

// addFindings takes every run that has an outcome, once for each of its outcomes.
func (t *Table) addFindings(runs []example) {
	var verdicts []*outcome.Verdict
	for _, run := range runs {
		verdicts = append(verdicts, run.ending)
	}
	groups := outcome.Group(verdicts)
	for _, group := range groups {
		f := t.findingOf(group, runs)
		isKnownToo := func(other *outcome.Finding) bool {
			return other.Status == outcome.Known && slices.Contains(other.Origins, group.Origins[0])
		}
		if !f.IsKnown && slices.ContainsFunc(groups, isKnownToo) {
			f.Note = "A known line covers this bug in other runs, but not with this cause or harm."
		}
		t.Findings = append(t.Findings, f)
	}
}

func (t *Table) findingOf(group *outcome.Finding, runs []example) Finding {
	plainest := slices.MinFunc(group.Sightings, func(a, b outcome.Sighting) int { return t.plainer(a, b, runs) })
	worst := slices.MaxFunc(append([]outcome.Sighting{plainest}, group.Sightings...), func(a, b outcome.Sighting) int { return extentOf(a) - extentOf(b) })
	run := runs[plainest.Index]
	shape := group.Origins[0].Shape
	f := Finding{
		Cell: Cell{
			Window: t.Cells[run.cell].Window, Fault: t.Cells[run.cell].Fault, Outcome: run.Outcome, Invariant: run.Invariant,
			What: run.What, Ending: run.ending.Line(), FullPlan: run.trial.Key(),
		},
		Crash: writeOf(plainest.Symptoms()), Name: outcome.NameOf(group.Origins), IsKnown: group.Status == outcome.Known,
		Harms: plainest.Harms(), Known: group.KnownLine(), Approved: group.ApproveLines(),
		example: run.ending, recordedAs: group.RecordedAs(),
		harm: window.Harm{Subjects: plainest.Outcome().Subjects(), Peer: plainest.Cause().Peer, IsLoss: shape == outcome.Stops || shape == outcome.Loses},
	}
	f.harm.IsUnrecorded = shape == outcome.Unrecorded
	f.harm.IsRace = shape == outcome.Races
	f.harm.During = plainest.Symptoms()[0].During
	f.Headline = headlineOf(group.Origins)
	f.Fix, f.FixURL = usualFix(group)
	if extentOf(worst) > extentOf(plainest) {
		f.Worst = worst.Harms()
	}
	if i := slices.IndexFunc(t.scenes, func(s Scene) bool { return s.Name == run.trial.Scene }); i >= 0 {
		f.Note = t.scenes[i].Note
	}
	isOtherWinner := func(s outcome.Sighting) bool { return shape == outcome.Races && !slices.Equal(s.Harms(), f.Harms) }
	if i := slices.IndexFunc(group.Sightings, isOtherWinner); i >= 0 && f.Worst == nil {
		f.Note = clip.To("In another run of this race, "+strings.Join(group.Sightings[i].Harms(), "; ")+".", 2*maxHeadline)
	}
	isSlow := func(c outcome.Cause) bool { return c.Kind == injection.SlowCall }
	if shape == outcome.Races && plainest.Cause() == outcome.NoFault && slices.ContainsFunc(run.ending.Causes, isSlow) {
		f.Note = strings.TrimSpace(f.Note + " A call was held for seconds, so the rival may have found a lock expired.")
	}
	for _, call := range f.Crash.Calls {
		f.harm.Code = append(f.harm.Code, call.At)
	}
	for _, d := range plainest.Outcome() {
		f.Diff = append(f.Diff, d.Diff...)
	}
	for _, cause := range group.Causes {
		f.Causes = append(f.Causes, cause.String())
	}
	plans, outcomes := map[string]bool{}, map[string]bool{}
	for _, s := range group.Sightings {
		plans[runs[s.Index].trial.Key()] = true
		outcomes[runs[s.Index].Subject] = true
		f.Cells = append(f.Cells, t.Cells[runs[s.Index].cell])
	}
	f.Plans = len(plans)
	f.Runs = len(plans)
	f.Others = len(outcomes) - 1
	return f
}

// headlineOf has as many origins as fit.
func headlineOf(origins []outcome.Origin) string {
	headline := outcome.NameOf(origins)
	for kept := len(origins) - 1; kept > 0 && utf8.RuneCountInString(headline) > maxHeadline; kept-- {
		headline = fmt.Sprintf("%s, and %d more", outcome.NameOf(origins[:kept]), len(origins)-kept)
	}
	if utf8.RuneCountInString(headline) > maxHeadline {
		return clip.To(headline, maxHeadline-1)
	}
	return headline
}

// extentOf counts the tables and the outside calls that a run has harmed.
func extentOf(s outcome.Sighting) int {
	return len(slices.Compact(slices.Sorted(slices.Values(s.Outcome().Subjects()))))
}

// plainer prefers a run that shows no other bug, and that needs nothing to fail. Of the others, the
// earlier columns have the clearer windows, as that of a crash.
func (t *Table) plainer(a, b outcome.Sighting, runs []example) int {
	columns := len(t.Rows()[0])
	rank := func(s outcome.Sighting) []int {
		run := runs[s.Index]
		return []int{
			min(1, s.Others()), int(min(s.Cause().Kind, injection.SlowCall)), len(OwnOps(run.trial.Workload)), len(run.trial.Faults),
			run.cell % columns, -extentOf(s), run.cell,
		}
	}
	return slices.Compare(rank(a), rank(b))
}

// writeOf shows where a run without faults has the effect. A crash window takes its place, if the
// finding is traced and has one.
func writeOf(symptoms []outcome.Symptom) (w window.Window) {
	i := slices.IndexFunc(symptoms, func(s outcome.Symptom) bool { return len(s.Code) > 0 && s.Origin.Shape != outcome.Unrecorded })
	if i < 0 {
		return w
	}
	const callers = 3
	w.Title = "without a fault, that work is done at"
	text := "the call to " + symptoms[i].Origin.Effect
	for _, line := range symptoms[i].Code[:min(len(symptoms[i].Code), callers)] {
		at := finding.Source{Path: line.Path, Line: line.Number}
		w.Calls = append(w.Calls, window.Call{At: at, Place: path.Base(path.Dir(line.Path)) + "/" + at.String(), Text: text})
		text = "its caller"
	}
	return w
}

const fixesPage = "https://github.com/fencepost-sim/fencepost/blob/main/docs/guide/fixes.md#"

// usualFix returns nothing unless the finding has a well-known shape.
func usualFix(f *outcome.Finding) (fix, url string) {
	o, cause := f.Origins[0], f.Causes[0]
	isOutside := state.HostOf(o.Effect) != ""
	switch {
	case cause.IsDeploy():
		return "two releases, of which the first reads both formats", fixesPage + "a-change-of-format"
	case o.Shape == outcome.Stops && o.Worker != "":
		return "a claim that expires, or one transaction", fixesPage + "a-claim-that-never-expires"
	case o.Shape == outcome.Stops:
		return "one transaction", fixesPage + "two-writes"
	case o.Shape == outcome.Resent:
		return "an idempotency key for the request", fixesPage + "a-repeated-request"
	case o.Shape == outcome.Races, o.Shape == outcome.Duplicates && cause == outcome.NoFault:
		return "check and write in one statement", fixesPage + "check-then-act"
	case o.Shape == outcome.Loses && isOutside:
		return "an outbox that tries until the call succeeds", fixesPage + "a-write-and-an-outside-call"
	case o.Shape == outcome.Duplicates && isOutside:
		return "an idempotency key that is the same in every attempt", fixesPage + "a-write-and-an-outside-call"
	case o.Shape == outcome.Duplicates:
		return "a unique key for the record", fixesPage + "a-repeated-request"
	}
	return "", ""
}
