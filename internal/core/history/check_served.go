package history

import (
	"fmt"
	"slices"
)

// Served finds a request that is not accepted in time, or that is accepted and lacks an effect.
func Served(f *Facts) (harms []Harm) {
	for _, request := range filter(f.Keys, f.IsPending) {
		i := slices.IndexFunc(request.Ops, func(op *Op) bool { return !f.isSettled(op) })
		switch {
		case i >= 0:
			harms = append(harms, f.unanswered(request.Ops[i])...)
		case f.IsOverdue(f.Progress, f.Now):
			harms = append(harms, f.withoutEffect(request, f.missing(request)[0]))
		}
	}
	return harms
}

// IsPending reports whether a request is still waiting for its answer or an effect.
func (f *Facts) IsPending(request *Key) bool {
	unanswered := slices.ContainsFunc(request.Ops, func(op *Op) bool { return !f.isSettled(op) })
	return request.Abandoned == Open && (unanswered || len(f.missing(request)) > 0)
}

// isSettled reports whether an op has an answer that will do. A rejection needs a reason: a fault,
// or a workload that has given the service one.
func (f *Facts) isSettled(op *Op) bool {
	if op.Result != Rejected {
		return op.IsDone()
	}
	provoked := slices.ContainsFunc(op.Key.Ops, func(other *Op) bool { return other.Offer.Result == Failed })
	return provoked || op.mayBeDisturbed
}

// missing lists the effects that an accepted request lacks.
func (f *Facts) missing(request *Key) []NamedEffect {
	if !slices.ContainsFunc(request.Ops, func(op *Op) bool { return op.Result == Succeeded }) {
		return nil
	}
	return filter(f.Effects, func(e NamedEffect) bool { return len(request.EffectsNamed(e.Name)) == 0 })
}

// unanswered counts only a try that has begun late enough.
func (f *Facts) unanswered(op *Op) []Harm {
	if op.Result != Rejected && !f.IsOverdue(op.Offer.At.Time, op.refused) {
		return nil
	}
	what := fmt.Sprintf("%s is not accepted %s; the last answer: %s", op.Key.Name, f.within(), op.failure)
	return []Harm{f.ofReplica(op.Key, op.Key.abandon(Stuck, Accepts, what))}
}

func (f *Facts) withoutEffect(request *Key, effect NamedEffect) Harm {
	for _, undo := range slices.Backward(request.Undone) {
		if undo.Text == effect.Name {
			return request.abandon(Lost, Finishes, fmt.Sprintf("%s has had its %s, but %s has undone it", request.Name, effect, culpritOf(undo)))
		}
	}
	what := fmt.Sprintf("%s was accepted, but has had no %s %s", request.Name, effect, f.within())
	if !f.NeverGivesUp && f.mayExhaustRetries(request) {
		return request.abandon(Dropped, None, what+"; its retries may have run out")
	}
	everSeen := slices.ContainsFunc(f.Entries, func(e Entry) bool { return e.Kind == Effect && e.Text == effect.Name })
	if f.isFaultFree() && !everSeen && request.Ops[0].Offer.Result != Failed && effect.Hint != "" {
		what += "; " + effect.Hint + " " + request.Ops[0].Offer.Text
	}
	return f.ofReplica(request, request.abandon(Lost, Finishes, what))
}

func (e NamedEffect) String() string {
	if e.Name == "" {
		return "effect"
	}
	return fmt.Sprintf("effect %q", e.Name)
}

func culpritOf(undo Entry) string {
	if len(undo.Causes) == 0 {
		return "a later change of the store"
	}
	return fmt.Sprintf("a call of %s at %s", undo.Causes[0].Process, undo.Causes[0].Point)
}

// ofReplica blames a replica, and not the request, if that has come after the faults.
func (f *Facts) ofReplica(request *Key, harm Harm) Harm {
	if request.IsOfCheckup() && !f.isFaultFree() {
		harm.Outcome = Halted
		harm.Breaks = Recovers
		harm.What = fmt.Sprintf("at %s, after the last fault, %s", request.Ops[len(request.Ops)-1].Offer.Actor.Process, harm.What)
	}
	return harm
}
