package crashtable

// The different ways in which the runs of an application have ended.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Player runs the world once without faults, with a seed, and with its clock moved ahead.
type Player func(seed uint64, shift time.Duration) error

// Ending is one way in which runs have ended otherwise than those without faults.
type Ending struct {
	// Line identifies it, as the file of approved outcomes has it. What also has the values.
	Line string `json:"line"`
	What string `json:"what"`
	// Outcome is its word in the cells.
	Outcome  string `json:"outcome"`
	Approved bool   `json:"approved,omitempty"`
	Runs     int    `json:"runs"`
	// Plan is the smallest that leads to it, Window and Fault name the cell of that plan, and
	// Reproduce is the command that prints its timeline.
	Plan      string `json:"plan"`
	Window    string `json:"window"`
	Fault     string `json:"fault"`
	Reproduce string `json:"reproduce,omitempty"`

	invariant string
}

// AddEndings takes the verdicts of each cell. It lists missing and doubled effects first.
func (t *Table) AddEndings(byCell [][]Verdict) {
	type example struct {
		Verdict
		cell int
	}
	var examples []example
	for cell, verdicts := range byCell {
		for _, v := range verdicts {
			examples = append(examples, example{v, cell})
		}
	}
	columns := len(t.Rows()[0])
	slices.SortStableFunc(examples, func(a, b example) int {
		return cmp.Or(len(a.Faults)-len(b.Faults), len(OwnOps(a.Workload))-len(OwnOps(b.Workload)), a.cell%columns-b.cell%columns)
	})
	for _, e := range examples {
		if i := slices.IndexFunc(e.harms, func(h Harm) bool { return h.isEnding }); i >= 0 {
			t.addEnding(e.harms[i], e.Trial, t.Cells[e.cell])
		}
	}
	slices.SortStableFunc(t.Endings, func(a, b Ending) int {
		return cmp.Or(outcome.Urgency(b.Line)-outcome.Urgency(a.Line), rank(b.Outcome)-rank(a.Outcome), strings.Count(a.Line, ";")-strings.Count(b.Line, ";"))
	})
}

func (t *Table) addEnding(harm Harm, trial Trial, cell Cell) {
	if i := slices.IndexFunc(t.Endings, func(e Ending) bool { return e.Line == harm.Subject }); i >= 0 {
		t.Endings[i].Runs++
		return
	}
	t.Endings = append(t.Endings, Ending{
		Line: harm.Subject, What: harm.What, Outcome: harm.Outcome, Approved: harm.Invariant == "", Runs: 1,
		Plan: trial.Key(), Window: cell.Window, Fault: cell.Fault, invariant: harm.Invariant,
	})
}

// endingNotes lists the approved ones last, and leaves out those that a finding has told.
func (t *Table) endingNotes() []string {
	var notes, approved []string
	for _, e := range t.Endings {
		if e.Approved {
			approved = append(approved, "approved: "+e.Line)
			continue
		}
		if slices.ContainsFunc(t.Findings, func(f Finding) bool { return f.Ending == e.Line }) {
			continue
		}
		notes = append(notes, "NOT APPROVED: "+e.What, fmt.Sprintf("  in %d of the runs, such as: %s, %s", e.Runs, e.Window, e.Fault))
		if e.Reproduce != "" {
			notes = append(notes, "  "+e.Reproduce)
		}
	}
	return slices.Concat(t.Reference, notes, approved)
}
