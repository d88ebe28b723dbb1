package judge

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// OfDelay returns the clauses that an outcome shares with that of its control run, whose requests
// were as late. It returns nil if the two clients were told different things: a step that a bug
// blocks for ever lacks the same records as a step whose token has expired.
func OfDelay(o, control outcome.Outcome) []string {
	if !slices.Equal(filter(o, isOfClient).Clauses(), filter(control, isOfClient).Clauses()) {
		return nil
	}
	isShared := func(d outcome.Difference) bool { return slices.Contains(control.Clauses(), d.Line) }
	return filter(o, isShared).Clauses()
}

// IsAheadOfDelay reports whether a run lacks only a part of the work that its control run lacks,
// since it has made a call or changed an amount. A step that is merely late spends nothing.
func IsAheadOfDelay(o, control outcome.Outcome) bool {
	isLackedToo := func(d outcome.Difference) bool { return len(d.Records) > 0 && slices.Contains(o.Clauses(), d.Line) }
	isSpent := func(d outcome.Difference) bool {
		isCallOrAmount := d.Kind == outcome.CallMissing || d.Kind == outcome.Higher || d.Kind == outcome.Lower
		return isCallOrAmount && !d.IsTally() && !slices.Contains(o.Subjects(), d.Source)
	}
	return slices.ContainsFunc(control, isLackedToo) && slices.ContainsFunc(control, isSpent)
}

// OfRestart takes the outcome of a control run that only restarts. It returns nil if the client has
// noticed that, since the records that it lacks are then the work of refused steps.
func OfRestart(control outcome.Outcome) outcome.Outcome {
	if slices.ContainsFunc(control, isOfClient) {
		return nil
	}
	return control
}

func isOfClient(d outcome.Difference) bool {
	return slices.Contains([]outcome.Kind{outcome.OtherAnswer, outcome.NoAnswer, outcome.NotSent, outcome.FlowFails, outcome.FlowHangs}, d.Kind)
}
