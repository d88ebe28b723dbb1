package crashtable

// Running the checkers, and letting the claims decide which of their harms fail the test.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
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

	// ofManners says that it is one of the checks that fit every subject.
	ofManners bool
	// inCheckup says that it has shown only after the workload.
	inCheckup bool
	// ending is set for an outcome of an application.
	ending *outcome.Verdict
}

// Overdue reports whether a longer run might end without the harm.
func (h Harm) Overdue() bool { return h.Invariant != "" && history.NeverEnds(h.Outcome) }

// IsLike reports whether two harms are of one kind. Each outcome of an application is its own.
func (h Harm) IsLike(other Harm) bool {
	return h.Outcome == other.Outcome && h.Invariant == other.Invariant && h.endingLine() == other.endingLine()
}

// IsEnding reports whether the harm is an outcome of an application.
func (h Harm) IsEnding() bool { return h.ending != nil }

func (h Harm) endingLine() string {
	if h.ending == nil {
		return ""
	}
	return h.ending.Line()
}

// Text is What, and for an outcome also its cause and the values that differ.
func (h Harm) Text() string {
	if h.ending == nil {
		return h.What
	}
	return strings.Join(slices.Concat([]string{h.What, "when: " + h.ending.Cause().String()}, h.ending.Outcome.Diff()), "\n")
}

// isDeferred reports whether the harm is raised only when the run is over, so that it hides no
// other harm, and its row still gets faults.
func (h Harm) isDeferred() bool { return h.ofManners || h.ending != nil }

func (r *Run) checkSafety() {
	r.judged = len(r.Entries)
	if !r.Closing {
		r.check(r.Subject.Safety...)
	}
}

func (r *Run) checkAll() {
	if len(r.Entries) > r.judged || len(r.Running()) > 1 || r.Final {
		r.checkSafety()
	}
	r.checkSpinning()
	r.check(r.Subject.Liveness...)
}

// checkSpinning ends a run that spins without any fault. The world slows such a run down, so its
// other harm may be of our own making, and every run of its table would take very long.
func (r *Run) checkSpinning() {
	if len(r.Faults) > 0 {
		return
	}
	known := len(r.Harms)
	r.check(history.Rests)
	for i := known; i < len(r.Harms); i++ {
		if r.Harms[i].Invariant != "" {
			r.Harms[i].ofManners = false
			r.raise(r.Harms[i])
		}
	}
}

func (r *Run) checkManners() {
	r.countConnections()
	r.check(r.Subject.Manners...)
}

func (r *Run) check(checkers ...history.Checker) {
	for _, checker := range checkers {
		for _, found := range checker(&r.Facts) {
			r.abandon(found)
			if found.Outcome != "" {
				r.add(found)
			}
		}
	}
}

func (r *Run) abandon(found history.Harm) {
	if found.Abandons == "" || r.Key(found.Abandons).Abandoned != history.Open {
		return
	}
	result := history.Cancelled
	if r.Subject.Invariants[found.Breaks] != "" {
		result = history.Failed
	}
	r.Record(history.Entry{Kind: history.Abandon, Key: found.Abandons, Result: result})
}

// add records a harm, unless the run has the same already.
func (r *Run) add(found history.Harm) {
	harm := Harm{
		Outcome: found.Outcome, Subject: found.Subject, What: found.What, Evidence: found.Evidence,
		ofManners: found.Subject == found.Outcome, inCheckup: r.FirstCheckup.IsSet() || found.Ending != nil, ending: found.Ending,
	}
	if (!r.HangsWithoutTimeout() || found.Ending != nil) && !slices.Contains(r.Subject.Allowed, found.Outcome) {
		harm.Invariant = r.Subject.Invariants[found.Breaks]
	}
	if slices.ContainsFunc(r.Harms, func(h Harm) bool { return h.IsLike(harm) && h.Subject == harm.Subject }) {
		return
	}
	if spins := history.Rests(&r.Facts); len(spins) > 0 && harm.Overdue() {
		harm.What += "; " + spins[0].What + ", for which the simulation slows all calls down"
	}
	r.Harms = append(r.Harms, harm)
	if !harm.isDeferred() {
		r.raise(harm)
	}
}

func (r *Run) raise(harm Harm) {
	isKnown := harm.ending != nil && harm.ending.Status == outcome.Known
	if harm.Invariant != "" && !isKnown {
		r.unraised = append(r.unraised, harm)
	}
}

// AddForeign records, once the run is over, a violation that no checker has raised. invariant is
// empty if the violation is excused.
func (r *Run) AddForeign(invariant, what string) {
	if invariant == "" || !slices.ContainsFunc(r.Harms, func(h Harm) bool { return h.Invariant == invariant }) {
		r.Harms = append(r.Harms, Harm{Outcome: Fails, Invariant: invariant, What: what, inCheckup: r.FirstCheckup.IsSet()})
	}
}

// TakeViolations returns the harms since the last call that break a claim.
func (r *Run) TakeViolations() []Harm {
	broken := r.unraised
	r.unraised = nil
	for _, harm := range broken {
		citation := journal.Citation{Error: harm.What}
		for _, moment := range harm.Evidence {
			citation.Events = append(citation.Events, moment.Event)
		}
		r.world.Journal().Citations = append(r.world.Journal().Citations, citation)
	}
	return broken
}

// Repeats reports whether the run violates an invariant only in its checkup, and in the way that
// the run of its workload without a fault does.
func (r *Run) Repeats(usual []Harm, invariant string) bool {
	return !slices.ContainsFunc(r.Harms, func(h Harm) bool {
		return h.Invariant == invariant && (!h.inCheckup || !slices.ContainsFunc(usual, h.IsLike))
	})
}

// Learned returns what a run without faults says about the subject. leases lists the durations that
// its commands have shown.
func (r *Run) Learned(leases []time.Duration) history.Usual {
	usual := history.Usual{Wait: r.UsualWait()}
	usual.Unfair = slices.ContainsFunc(r.Harms, func(h Harm) bool { return h.Outcome == history.Halted && h.Invariant == "" })
	usual.FillsSlots = !slices.ContainsFunc(r.Harms, func(h Harm) bool { return h.Outcome == history.Unfilled })
	for _, harm := range r.Harms {
		if harm.ending != nil {
			usual.Endings = append(usual.Endings, harm.ending.Ending)
		}
	}
	for _, lease := range leases {
		if lease <= r.Recovery {
			usual.Lease = max(usual.Lease, lease)
		}
	}
	return usual
}
