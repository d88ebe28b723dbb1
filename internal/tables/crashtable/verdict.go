package crashtable

// How the verdicts of runs add up to a cell.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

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
	closed      time.Duration
	remark      string
	// isCutShort says that a violation has ended the run before its state was compared.
	isCutShort bool
	// call is that of its Plan.
	call callKey
}

// Verdict sums up a run that is over. violated lists the invariants that it violates, unless the
// options accept that. usual is the harm of its scene without a fault, which no fault is to blame
// for.
func (r *Run) Verdict(trial Trial, violated []string, usual []Harm) Verdict {
	verdict := Verdict{Trial: trial, Recovery: r.Recovered(), harms: r.Harms, exercised: r.exercised, shorterSpan: r.shorterSpan}
	verdict.remark = r.Remark
	verdict.closed = r.closed
	verdict.isCutShort = !r.FirstCheckup.IsSet() && !slices.ContainsFunc(r.Harms, Harm.IsEnding)
	var broken, added []Harm
	for _, harm := range r.Harms {
		switch {
		case slices.Contains(violated, harm.Invariant):
			broken = append(broken, harm)
		case slices.ContainsFunc(usual, harm.IsLike):
			// Bad manners are in every run, and would fill a table that does not claim good ones.
			verdict.Usual = verdict.Usual || !harm.ofManners || harm.Invariant != ""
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

// BlameOnce is for the verdicts of the runs without a fault. A checkup does some of the work of
// other scenes, so its harm belongs to the rows whose own workload has it, if there are any.
func BlameOnce(verdicts []*Verdict) {
	for _, v := range verdicts {
		inWorkload := func(other *Verdict) bool {
			return other.Harm.IsLike(v.Harm) && !other.Harm.inCheckup && other.Workload == nil
		}
		if v.Harm.inCheckup && v.Harm.Invariant != "" && slices.ContainsFunc(verdicts, inWorkload) {
			v.Harm = Harm{}
			v.Accepted = false
			v.Usual = true
		}
	}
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
	cell.Ending = worst.Harm.endingLine()
	cell.closed = worst.closed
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

// Found returns the verdict of a run of the general search as an entry of Table.Found.
func (v Verdict) Found(trial search.Trial) Cell {
	return Cell{
		Window: "in the search", Fault: fmt.Sprint("seed ", trial.Seed), Plans: 1, Runs: 1, Seed: trial.Seed,
		Outcome: v.Harm.Outcome, Invariant: v.Harm.Invariant, What: v.Harm.What, FullPlan: trial.Plan.String(),
		Text: strings.ToUpper(v.Harm.Outcome),
	}
}

// AddFound reports whether a finding of the search is new. Of equal ones it keeps the shortest
// plan.
func (t *Table) AddFound(found Cell) bool {
	same := func(c Cell) bool {
		return c.Broken() && c.Invariant == found.Invariant && (c.Outcome == found.Outcome || c.Outcome == history.Late)
	}
	if slices.ContainsFunc(t.Cells, same) {
		return false
	}
	i := slices.IndexFunc(t.Found, same)
	if i < 0 {
		t.Found = append(t.Found, found)
	} else if len(found.FullPlan) < len(t.Found[i].FullPlan) {
		t.Found[i] = found
	}
	return i < 0
}
