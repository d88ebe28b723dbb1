package crashtable

// The different ways in which the runs of an application have ended.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Ending is one way in which runs have ended otherwise than those without faults, with one cause.
type Ending struct {
	// Line identifies it, as the file of approved outcomes has it: Difference, " when: " and Cause.
	Line       string `json:"line"`
	Difference string `json:"difference,omitempty"`
	Cause      string `json:"cause,omitempty"`
	// What is Difference in at most 160 characters. Diff has a line for each value that differs.
	What string `json:"what"`
	Diff string `json:"diff,omitempty"`
	// Outcome is its word in the cells.
	Outcome string `json:"outcome"`
	// Approved says that it is harmless, and Known that it is a recorded bug. Either passes.
	Approved bool `json:"approved,omitempty"`
	Known    bool `json:"known,omitempty"`
	Runs     int  `json:"runs"`
	// Plan is the smallest that leads to it, Window and Fault name the cell of that plan, and
	// Reproduce is the command that prints its timeline.
	Plan      string `json:"plan"`
	Window    string `json:"window"`
	Fault     string `json:"fault"`
	Reproduce string `json:"reproduce,omitempty"`
	// DoesNotReplay says that a second run of Plan has ended in another way.
	DoesNotReplay bool `json:"does_not_replay,omitempty"`

	verdict *outcome.Verdict
}

func (e Ending) fails() bool { return !e.Approved && !e.Known }

func (e Ending) isTolerated() bool {
	needsLine := func(d outcome.Difference) bool { return d.Tolerated == "" }
	return e.Approved && e.verdict != nil && !slices.ContainsFunc(e.verdict.Outcome, needsLine)
}

// example is an outcome of one run, with the index of its cell.
type example struct {
	Harm
	trial Trial
	cell  int
	call  callKey
}

// AddEndings takes the verdicts of each cell. It lists the most ordinary cause first, and within a
// cause the missing and doubled effects.
func (t *Table) AddEndings(byCell [][]Verdict) {
	var examples []example
	for cell, verdicts := range byCell {
		for _, v := range verdicts {
			for _, harm := range v.harms {
				if harm.ending != nil {
					examples = append(examples, example{harm, v.Trial, cell, v.call})
				}
			}
		}
	}
	columns := len(t.Rows()[0])
	slices.SortStableFunc(examples, func(a, b example) int {
		return cmp.Or(len(a.ending.Outcome)-len(b.ending.Outcome), cmp.Compare(b.ending.Status, a.ending.Status),
			len(a.trial.Faults)-len(b.trial.Faults), len(OwnOps(a.trial.Workload))-len(OwnOps(b.trial.Workload)), a.cell%columns-b.cell%columns)
	})
	t.addFindings(examples)
	var list outcome.List
	for _, e := range examples {
		if known := t.ending(e.ending.Line()); known != nil {
			known.Runs++
		} else if list.Add(e.ending) {
			t.Endings = append(t.Endings, newEnding(e.Harm, e.trial, t.Cells[e.cell]))
		}
	}
	slices.SortStableFunc(t.Endings, func(a, b Ending) int {
		return cmp.Or(cmp.Compare(a.verdict.Cause().Kind, b.verdict.Cause().Kind),
			outcome.Worse(a.verdict.Outcome, b.verdict.Outcome), strings.Compare(a.Line, b.Line))
	})
}

// ending returns the one with a line, or nil.
func (t *Table) ending(line string) *Ending {
	i := slices.IndexFunc(t.Endings, func(e Ending) bool { return e.Line == line })
	if i < 0 {
		return nil
	}
	return &t.Endings[i]
}

func newEnding(harm Harm, trial Trial, cell Cell) Ending {
	v := harm.ending
	return Ending{
		Line: v.Line(), Difference: v.Outcome.Line(), Cause: v.Cause().String(),
		What: harm.What, Diff: strings.Join(v.Outcome.Diff(), "\n"), Outcome: harm.Outcome,
		Approved: v.Status == outcome.Approved, Known: v.Status == outcome.Known, Runs: 1,
		Plan: trial.Key(), Window: cell.Window, Fault: cell.Fault, verdict: v,
	}
}

// endingNotes lists the known and the approved ones last.
func (t *Table) endingNotes() []string {
	var notes []string
	for _, e := range t.Endings {
		if !e.fails() {
			continue
		}
		notes = append(notes, "NOT APPROVED: "+e.What, fmt.Sprintf("  when: %s, in %d of the runs, such as: %s, %s", e.Cause, e.Runs, e.Window, e.Fault))
		for line := range strings.Lines(e.Diff) {
			notes = append(notes, "  "+strings.TrimSuffix(line, "\n"))
		}
		if e.DoesNotReplay {
			notes = append(notes, "  "+doesNotReplay)
		}
		if e.Reproduce != "" {
			notes = append(notes, "  "+e.Reproduce)
		}
	}
	approved := t.linesOf("approved:", func(e Ending) bool { return e.Approved && !e.isTolerated() })
	approved = append(approved, t.linesOf("no finding:", Ending.isTolerated)...)
	return slices.Concat(t.Reference, notes, t.KnownBugs(), approved, t.Remarks)
}

// linesOf joins the causes of each outcome. It goes by the text, which is all that a table from
// JSON has.
func (t *Table) linesOf(verb string, selects func(Ending) bool) (lines []string) {
	index := map[string]int{}
	for _, e := range t.Endings {
		i, isListed := index[e.Difference]
		switch {
		case !selects(e):
		case isListed && e.Difference != "":
			lines[i] += ", " + e.Cause
		default:
			index[e.Difference] = len(lines)
			lines = append(lines, verb+" "+e.Line)
		}
	}
	return lines
}

// toleratedIn returns the sources of the differences that pass although no line approves them, by
// the reason.
func toleratedIn(verdicts []Verdict) map[string][]string {
	sources := map[string][]string{}
	for _, v := range verdicts {
		for _, harm := range v.harms {
			if harm.ending == nil {
				continue
			}
			for _, d := range harm.ending.Tolerated() {
				names := []string{cmp.Or(d.Source, "the answers")}
				if d.Tolerated == outcome.Uncompared && len(d.Records) > 0 { // so that a line ignores no more than it must
					names = d.Names()
				}
				for _, name := range names {
					if !slices.Contains(sources[d.Tolerated], name) {
						sources[d.Tolerated] = append(sources[d.Tolerated], name)
					}
				}
			}
		}
	}
	return sources
}

// addUncompared makes a pass partial for each of the sources that the user has not ignored.
func (t *Table) addUncompared(reason string, sources []string, approvals *outcome.Approvals) {
	for _, source := range sources {
		if !approvals.Ignored.Has(source) && !slices.Contains(t.unchecked.Uncompared, source) {
			t.unchecked.Uncompared = append(slices.Clip(t.unchecked.Uncompared), source)
			t.describe([]string{"not checked, since " + reason + ": " + source})
		}
	}
}

// listTolerated takes the result of toleratedIn.
func (t *Table) listTolerated(sources map[string][]string) {
	for _, reason := range slices.Sorted(maps.Keys(sources)) {
		if reason != outcome.Uncompared {
			t.Remarks = append(t.Remarks, ListAll("no finding, but "+reason, sources[reason])...)
		}
	}
}
