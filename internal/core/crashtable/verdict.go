package crashtable

// How the verdicts of runs add up to a cell.

import (
	"slices"
	"time"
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
func (h Harm) Overdue() bool { return h.Invariant != "" && neverEnds(h.Outcome) }

// Verdict is what a cell needs to know of one run.
type Verdict struct {
	Trial
	Harm     Harm // the worst; zero if there is none
	Accepted bool
	// Usual says that the run has harm which its scene has without any fault too.
	Usual    bool
	Recovery time.Duration

	// The other fields are those of the run.
	harms       []Harm
	exercised   map[string]bool
	shorterSpan time.Duration
}

// Verdict sums up a run that is over. violated lists the invariants that it violates, unless the
// options accept that. usual is the harm of its scene without a fault, which no fault is to blame
// for.
func (r *Run) Verdict(trial Trial, violated []string, usual []Harm) Verdict {
	verdict := Verdict{Trial: trial, Recovery: r.Recovered, harms: r.Harms, exercised: r.exercised, shorterSpan: r.shorterSpan}
	var broken, added []Harm
	for _, harm := range r.Harms {
		switch {
		case slices.Contains(violated, harm.Invariant):
			broken = append(broken, harm)
		case slices.ContainsFunc(usual, func(h Harm) bool { return h.Outcome == harm.Outcome && h.Invariant == harm.Invariant }):
			verdict.Usual = true
		default:
			added = append(added, harm)
		}
	}
	if len(broken) > 0 {
		verdict.Harm = worstOf(broken)
		return verdict
	}
	verdict.Harm = worstOf(added)
	verdict.Accepted = verdict.Harm.Invariant != ""
	return verdict
}

// worstOf returns the harm that a cell shows. It is zero if there are none.
func worstOf(harms []Harm) Harm {
	var worst Verdict
	for _, harm := range harms {
		if candidate := (Verdict{Harm: harm}); candidate.severity() > worst.severity() {
			worst = candidate
		}
	}
	return worst.Harm
}

// severity ranks a broken claim above an accepted one, and that above harm which the claims allow.
func (v Verdict) severity() int {
	switch {
	case v.Accepted:
		return len(meanings) + rank(v.Harm.Outcome)
	case v.Harm.Invariant != "":
		return 2*len(meanings) + rank(v.Harm.Outcome)
	}
	return rank(v.Harm.Outcome)
}

// Fill sums up the verdicts of a cell's runs. Of equally bad runs, the slowest is the example.
func Fill(cell *Cell, verdicts []Verdict) {
	if len(verdicts) == 0 {
		return
	}
	worst := verdicts[0]
	for _, v := range verdicts {
		cell.Recovery = max(cell.Recovery, v.Recovery)
		cell.Usual = cell.Usual || v.Usual
		difference := v.severity() - worst.severity()
		if difference > 0 || (difference == 0 && v.Recovery > worst.Recovery) {
			worst = v
		}
	}
	if cell.Fault == noFault {
		cell.Outcomes = outcomesOf(verdicts)
	}
	cell.Runs = len(verdicts)
	cell.Outcome = worst.Harm.Outcome
	cell.Invariant = worst.Harm.Invariant
	cell.Accepted = worst.Accepted
	cell.What = worst.Harm.What
	cell.Plan = worst.line()
	cell.FullPlan = worst.Plan().String()
}

func outcomesOf(verdicts []Verdict) string {
	var outcomes []string
	for _, v := range verdicts {
		for _, harm := range v.harms {
			outcomes = append(outcomes, harm.Outcome)
		}
	}
	return listOutcomes(outcomes)
}

// Claims lists the guarantees, and says of each that none of the runs has exercised what it needs.
func (s *Subject) Claims(runs []Verdict) []TableClaim {
	var claims []TableClaim
	for _, guarantee := range s.Guarantees {
		claim := TableClaim{Name: guarantee.Name}
		exercises := func(v Verdict) bool { return v.exercised[guarantee.Invariant] }
		if guarantee.Invariant != "" && !slices.ContainsFunc(runs, exercises) {
			claim.Unchecked = guarantee.Needs
		}
		claims = append(claims, claim)
	}
	return claims
}
