package crashtable

// The findings of an application. Package outcome groups its runs, and this file picks the run that
// shows each group best.

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/window"
)

const maxHeadline = 100

// addFindings takes every run that has an outcome, once for each of its outcomes.
func (t *Table) addFindings(runs []example) {
	var verdicts []*outcome.Verdict
	for _, run := range runs {
		run.ending.Run = run.trial.Key()
		verdicts = append(verdicts, run.ending)
	}
	for _, group := range outcome.Group(verdicts) {
		t.noteFailedCall(group, runs)
		t.noteDemotion(group, runs)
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

// noteFailedCall joins the important findings that the failure of one call shows best, since one
// check of its error fixes them all. If every run counted, an outage would chain unrelated bugs.
func (t *Table) noteFailedCall(group *outcome.Finding, runs []example) {
	plainest := t.plainestOf(group, runs)
	call := runs[plainest.Index].call
	if call != (callKey{}) && plainest.Cause().IsFailureOfCall() && plainest.Lead().Severity.IsImportant() {
		plainest.AddSite(fmt.Sprintln("the failure of", call))
	}
}

func (t *Table) plainestOf(group *outcome.Finding, runs []example) outcome.Sighting {
	return slices.MinFunc(group.Sightings, func(a, b outcome.Sighting) int { return t.plainer(a, b, runs) })
}

func (t *Table) findingOf(group *outcome.Finding, runs []example) Finding {
	plainest := t.plainestOf(group, runs)
	worst := slices.MaxFunc(append([]outcome.Sighting{plainest}, group.Sightings...), func(a, b outcome.Sighting) int { return a.Extent() - b.Extent() })
	run := runs[plainest.Index]
	lead := plainest.Lead()
	shape := lead.Coarse.Shape
	f := Finding{
		Cell: Cell{
			Window: t.Cells[run.cell].Window, Fault: t.Cells[run.cell].Fault, Outcome: run.Outcome, Invariant: run.Invariant,
			What: run.What, Ending: run.ending.Line(), FullPlan: run.trial.Key(),
		},
		Crash: writeOf(plainest.Symptoms()), Name: outcome.NameOf(group.Origins), IsKnown: group.Status == outcome.Known,
		Harms: plainest.Harms(), Known: group.KnownLine(), Approved: group.ApproveLines(),
		Severity: lead.Severity.String(), IsMinor: !lead.Severity.IsImportant(), lead: lead, cause: plainest.Cause(),
		example: run.ending, recordedAs: group.RecordedAs(), checkedAs: lead.Origin.Name() + lead.Label(plainest.Cause()),
		harm: window.Harm{Subjects: plainest.Outcome().Subjects(), Peer: plainest.Cause().Peer, IsLoss: shape == outcome.Stops || shape == outcome.Loses},
	}
	if lead.Origin.Shape == outcome.Resent && len(lead.Code) > 0 { // the first write may be a log's
		f.Crash = writeOf([]outcome.Symptom{lead})
	}
	f.harm.IsUnrecorded = shape == outcome.Unrecorded
	f.harm.IsRace = lead.Origin.Shape == outcome.Races
	if f.harm.IsRace && !slices.Contains(f.harm.Subjects, lead.Origin.Effect) && shape != outcome.Races && run.ending.Outcome[lead.Of].Kind != outcome.AcceptedTwice {
		f.harm.Subjects = []string{lead.Origin.Effect}
		f.Diff = []string{"  but " + lead.Origin.Effect + " has the change of only one copy"}
	}
	f.harm.During = plainest.Symptoms()[0].During
	f.harm.Racers = run.ending.Racers
	f.Headline, f.others = headlineOf(lead, group)
	for _, s := range group.Sightings {
		// Another run may show another race of the same lines.
		if success, ok := s.SecondSuccess(lead.Origin.Step); ok && runs[s.Index].trial.Key() == f.FullPlan {
			f.Headline = clip.To(success.AcceptedTwice(), maxHeadline-1)
			f.checkedAs = success.Origin.Name() + success.Label(s.Cause())
			f.others = slices.DeleteFunc(slices.Clone(group.Origins), func(o outcome.Origin) bool { return o.Step == lead.Origin.Step })
		}
	}
	f.Fix = lead.Fix.Text
	f.FixURL = lead.Fix.URL
	if worst.Extent() > plainest.Extent() {
		f.Worst = worst.Harms()
	}
	var scene Scene
	if i := slices.IndexFunc(t.scenes, func(s Scene) bool { return s.Name == run.trial.Scene }); i >= 0 {
		scene = t.scenes[i]
	}
	f.Note = scene.Note
	isOtherWinner := func(s outcome.Sighting) bool { return shape == outcome.Races && !slices.Equal(s.Harms(), f.Harms) }
	if i := slices.IndexFunc(group.Sightings, isOtherWinner); i >= 0 && f.Worst == nil {
		f.Note = clip.To("In another run of this race, "+strings.Join(group.Sightings[i].Harms(), "; ")+".", 2*maxHeadline)
	}
	f.Note = strings.TrimSpace(scene.Timing + " " + f.Note)
	isSlow := func(c outcome.Cause) bool { return c.Kind == injection.SlowCall }
	if shape == outcome.Races && plainest.Cause() == outcome.NoFault && slices.ContainsFunc(run.ending.Causes, isSlow) {
		f.Note = strings.TrimSpace(f.Note + " A call was held for seconds, so the rival may have found a lock expired.")
	}
	if slices.ContainsFunc(run.trial.Faults, replacesConnections) {
		f.Note = strings.TrimSpace(f.Note + " " + lostSettings)
	}
	if slices.ContainsFunc(run.trial.Faults, demotes) {
		f.Headline = clip.To(f.Headline, maxHeadline-1-len(afterDemotion)) + afterDemotion
		f.Note = strings.TrimSpace(f.Note + " " + staysReadOnly)
	}
	if lead.Origin.Shape == outcome.Delayed {
		f.Note = adviceOnDelay + "."
	}
	for _, call := range f.Crash.Calls {
		f.harm.Code = append(f.harm.Code, call.At)
	}
	if len(f.Harms) > maxHarms+1 && !run.ending.Outcome[0].IsOfHang { // the text cuts the list
		plainest = plainest.FromOrigin()
		f.Harms = plainest.Harms()
	}
	isTold := map[int]bool{}
	for _, s := range plainest.Symptoms() {
		if !isTold[s.Of] {
			f.Diff = append(f.Diff, run.ending.Outcome[s.Of].Diff...)
		}
		isTold[s.Of] = true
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

// headlineOf names the lead's origin, with as many further effects of the same kind as fit.
func headlineOf(lead outcome.Symptom, group *outcome.Finding) (headline string, others []outcome.Origin) {
	isAlike := map[outcome.Origin]bool{}
	for _, sighting := range group.Sightings {
		for _, s := range sighting.Symptoms() {
			o := s.Origin
			o.Effect = lead.Origin.Effect
			isAlike[s.Origin] = isAlike[s.Origin] || (o == lead.Origin && s.IsUpdate == lead.IsUpdate && o.Shape != outcome.Unrecorded)
		}
	}
	joined := lead
	for _, o := range group.Origins {
		switch {
		case o == lead.Origin:
		case isAlike[o] && utf8.RuneCountInString(sentenceOf(joined)+", "+o.Effect) <= maxHeadline:
			joined.Origin.Effect += ", " + o.Effect
		default:
			others = append(others, o)
		}
	}
	return shortened(joined), others
}

// sentenceOf is the name of an origin, but does not say that a record is lost if it only lacks a
// change.
func sentenceOf(s outcome.Symptom) string {
	if s.IsUpdate {
		s.Origin.Effect = outcome.AWriteTo + s.Origin.Effect
	}
	return s.Origin.Name()
}

// shortened is sentenceOf in at most maxHeadline characters. The routes give way before the harm.
func shortened(s outcome.Symptom) string {
	const start, end = 6, 16
	text := sentenceOf(s)
	for _, route := range []string{s.Origin.Step, s.Origin.Rival} {
		letters := []rune(route)
		cut := min(utf8.RuneCountInString(text)-maxHeadline+1, len(letters)-start-end)
		if cut > 1 {
			text = strings.Replace(text, route, string(letters[:start])+"…"+string(letters[start+cut:]), 1)
		}
	}
	if utf8.RuneCountInString(text) > maxHeadline {
		return clip.To(text, maxHeadline-1)
	}
	return text
}

// plainer prefers the run that matters most, with its most ordinary cause. Of several it prefers
// one that shows no other bug.
func (t *Table) plainer(a, b outcome.Sighting, runs []example) int {
	columns := len(t.Rows()[0])
	rank := func(s outcome.Sighting) []int {
		run := runs[s.Index]
		// The hold of a call has a window, and a pause only a line.
		pause := slices.IndexFunc(run.trial.Faults, func(f faults.Fault) bool { return f.Kind == faults.Pause })
		return []int{
			pause, min(1, s.Others()), len(OwnOps(run.trial.Workload)), len(run.trial.Faults),
			run.cell % columns, -s.Extent(), run.cell,
		}
	}
	return cmp.Or(a.Compare(b), slices.Compare(rank(a), rank(b)))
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

// checkFix takes back the advice that the window contradicts.
func (f *Finding) checkFix() {
	hasNoCheck := f.lead.Fix == outcome.OneStatement && !f.Crash.ChecksThenActs
	hasAllWrites := f.lead.Fix == outcome.OneTransaction && f.Crash.LosesOnlyPacket
	if hasNoCheck || hasAllWrites {
		f.Fix = ""
		f.FixURL = ""
	}
}
