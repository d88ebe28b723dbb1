package crashtable

// How the verdicts of runs add up to a cell.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// The outcomes that every table has. A Subject adds its own.
const (
	// Fails is the violation of an invariant that is not the table's, such as a panic.
	Fails = "fails"
	// Lost and Halted say that progress was overdue: of the work that the fault has hit, and of
	// later work. Late replaces them if a longer run shows that progress does come.
	Lost   = "lost"
	Halted = "halted"
	Late   = "late"
)

// Harm is something that has gone wrong in a run.
type Harm struct {
	Outcome string
	// Invariant is empty if the claims allow the harm.
	Invariant string
	// Subject is the job or the lock, for the identity of the finding.
	Subject string
	What    string
	// Evidence lists the moments that the timeline must show.
	Evidence []Moment
}

// Overdue reports whether a longer run might end without the harm.
func (h Harm) Overdue() bool { return h.Invariant != "" && (h.Outcome == Lost || h.Outcome == Halted) }

// Verdict is what a cell needs to know of one run.
type Verdict struct {
	Fault    faults.Fault
	Harm     Harm // the worst; zero if there is none
	Accepted bool
	Recovery time.Duration
}

// Worst returns the harm that a cell shows. It is zero if there are none.
func (s *Subject) Worst(harms []Harm) Harm {
	var worst Verdict
	for _, harm := range harms {
		if candidate := (Verdict{Harm: harm}); s.severity(candidate) > s.severity(worst) {
			worst = candidate
		}
	}
	return worst.Harm
}

// severity ranks a broken claim above an accepted one, and that above harm which the claims allow.
func (s *Subject) severity(v Verdict) int {
	order := slices.Concat([]string{Fails, Lost, Halted}, s.Outcomes, []string{Late, ""})
	severity := len(order) - slices.Index(order, v.Harm.Outcome)
	switch {
	case v.Accepted:
		return len(order) + severity
	case v.Harm.Invariant != "":
		return 2*len(order) + severity
	}
	return severity
}

// Fill sums up the verdicts of a cell's runs. Of equally bad runs, the slowest is the example.
func (s *Subject) Fill(cell *Cell, verdicts []Verdict) {
	if len(verdicts) == 0 {
		return
	}
	worst := verdicts[0]
	for _, v := range verdicts {
		cell.Recovery = max(cell.Recovery, v.Recovery)
		difference := s.severity(v) - s.severity(worst)
		if difference > 0 || (difference == 0 && v.Recovery > worst.Recovery) {
			worst = v
		}
	}
	cell.Runs = len(verdicts)
	cell.Outcome = worst.Harm.Outcome
	cell.Invariant = worst.Harm.Invariant
	cell.Accepted = worst.Accepted
	cell.What = worst.Harm.What
	cell.Plan = worst.Fault.String()
}
