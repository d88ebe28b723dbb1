package crashtable

// A table that takes long still answers. It prints its findings as they come, and ends before the
// panic of -timeout would lose them.

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

func (t *Filler) hasTimedOut(plans []Plan) bool {
	return t.Budget.IsCutOff() && slices.ContainsFunc(plans, func(plan Plan) bool {
		result := t.results[plan.Key()]
		return result.isListed && result.verdict == nil && !result.missed
	})
}

// announceReference lets the user see a wrong request at once, and not after the whole table.
func (t *Filler) announceReference() {
	if len(t.Subject.Reference) > 0 && testing.Testing() && testing.Verbose() {
		t.Print(strings.Join(t.Subject.Reference, "\n"))
	}
}

// newsAfter is the time for which a table prints no finding, since its report may follow at once.
// That of an application never does.
const newsAfter = 5 * time.Second

// tableNews has a line for the first run with each kind of harm.
type tableNews struct {
	began time.Time
	known []Harm
	// places has those of an application's findings.
	places []outcome.Origin
	// told has the findings so far, and held the lines that are yet to be printed.
	told, held []string
	// noted has the origins that Filler.Found has been told.
	noted []outcome.Origin
}

// add takes the verdict of a run that has failed.
func (n *tableNews) add(v *Verdict, seed uint64) {
	if v.Harm.ending != nil {
		n.addOrigins(v.Harm.ending)
		return
	}
	if v.Harm.Outcome == "" || slices.ContainsFunc(n.known, v.Harm.IsLike) {
		return
	}
	n.known = append(n.known, v.Harm)
	line := clip.ToTerminal("found: " + timeline.Printable(clip.FirstLine(v.Harm.What)))
	if !slices.Contains(n.told, line) { // two outcomes may differ only in what is clipped
		n.told = append(n.told, line)
		n.held = append(n.held, line, "  "+flagsOf(v.Trial, seed))
	}
}

// flagsOf returns those that replay a run.
func flagsOf(trial Trial, seed uint64) string {
	return shell.Join(append([]string{fmt.Sprint("-simtest.seed=", seed)}, runner.PlanFlags(trial.Plan())...)...)
}

// addOrigins names the first bug of an application and the first important ones, with a line of
// code. They are not ranked yet, so a long list would bury the result.
func (n *tableNews) addOrigins(v *outcome.Verdict) {
	for i, s := range v.Symptoms {
		isNews := len(n.places) == 0 || (s.IsUrgent() && len(n.places) < maxBlocks)
		if v.StatusOf(i) != outcome.NotApproved || !isNews || slices.Contains(n.places, s.Origin.Place()) {
			continue
		}
		n.places = append(n.places, s.Origin.Place())
		line := "found: " + shortened(s)
		if write := writeOf([]outcome.Symptom{s}); !write.IsZero() {
			line += ", at " + write.Calls[0].Place
		}
		n.held = append(n.held, line)
	}
}

// newOrigins returns a line for each bug of an application that no earlier run has shown.
func (n *tableNews) newOrigins(v *Verdict, seed uint64) (lines []string) {
	ending := v.Harm.ending
	if ending == nil {
		return nil
	}
	for i, s := range ending.Symptoms {
		if ending.StatusOf(i) == outcome.NotApproved && !slices.Contains(n.noted, s.Origin.Place()) {
			n.noted = append(n.noted, s.Origin.Place())
			lines = append(lines, "found: "+shortened(s)+"\n  "+flagsOf(v.Trial, seed))
		}
	}
	return lines
}

// due returns the lines to print now.
func (n *tableNews) due(now time.Time) []string {
	if now.Sub(n.began) < newsAfter && len(n.places) == 0 {
		return nil
	}
	lines := n.held
	n.held = nil
	return lines
}

// announcing returns the function that records the failures of a run. That waits in a queue, so
// it must not refer to the run's world.
func (t *Filler) announcing(trial Trial, failures []finding.Failure) func() bool {
	return func() bool {
		verdict := t.results[trial.Key()].verdict
		if verdict != nil {
			t.selection.note(verdict, len(failures) > 0)
		}
		if verdict != nil && len(failures) > 0 && t.selection.endedAt == "" && t.selection.Finding == "" { // or else the report follows now
			t.news.add(verdict, t.Seed)
		}
		if verdict != nil && len(failures) > 0 && t.Found != nil {
			t.Found(t.news.newOrigins(verdict, t.Seed)...)
		}
		t.showProgress()
		for _, line := range t.news.due(time.Now()) {
			t.Print(line)
		}
		return t.Record(failures)
	}
}

// AnnounceIfCutOff prints a table at once, since what the test logs is lost if it times out after
// all. An application has named its first findings already, which its table would bury.
func (t *Filler) AnnounceIfCutOff() {
	if t.Table != nil && !t.Table.IsOfApplication() && (t.Failed || t.TimedOut) && t.Budget.IsCutOff() {
		t.Print("-timeout is near, so here is the " + t.Table.String())
	}
}
