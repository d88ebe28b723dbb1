package origin

// The facts of a step, from which classes.go takes the class and the usual fix of a harm.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// facts are those of one harm. In a row of a table, a zero field fits any value.
type facts struct {
	cause  cause
	told   told
	stored stored
	effect effect
}

type cause int

const (
	noFault cause = iota + 1
	aFault
	aDeploy
)

// told is what the client believes in the end.
type told int

const (
	success told = iota + 1
	failure
	// never has no end: a hang, a run that does not settle, or a program that cannot start.
	never
)

// stored is how much of the step's work the stores have.
type stored int

const (
	// otherwise is work that is missing or wrong.
	otherwise stored = iota + 1
	// part and allOrNone are for a step that has failed. A part may be in memory, and block the
	// retry.
	part
	allOrNone
	// again is all the work, and some of it once more after a retry.
	again
	// resent is what the step leaves whenever it is sent twice.
	resent
	// underKey is work that was done again although the step has an idempotency key.
	underKey
	// unused is all the work, and records of a failed try.
	unused
	// unordered is a minor result of an overlap.
	unordered
	// unsynced is all the work, until a power loss takes some files.
	unsynced
)

// effect is the one that has gone wrong, as far as that points to a fix.
type effect int

const (
	other effect = iota + 1
	// claimedJob was marked by a worker, which has never come back to it.
	claimedJob
	lostCall
	// secondWrite of a handler is lost, and its first is stored.
	secondWrite
	overtaken
	repeatedCall
	// rekeyedCall is repeated under another idempotency key.
	rekeyedCall
	repeatedRecord
	repeatedChange
	// repeatedRequest is of a step without an idempotency key.
	repeatedRequest
)

func (h harm) facts() facts {
	f := facts{cause: aFault, told: h.told(), effect: h.effect()}
	switch {
	case h.ending.Cause().IsDeploy():
		f.cause = aDeploy
	case h.needsNoFault():
		f.cause = noFault
	}
	f.stored = h.stored(f.told)
	return f
}

func (h harm) told() told {
	switch {
	case h.origin.Shape == outcome.NeverExpires, h.run.CannotStart, slices.ContainsFunc(h.items, neverEnds):
		return never
	case h.isRefused(), h.isOfFailedRead(), h.origin.Step == h.run.FailedRead, h.step.RedirectsToError, h.items[0].difference.Kind == outcome.RefusedForLong:
		return failure
	}
	return success
}

func neverEnds(it *item) bool {
	kinds := []outcome.Kind{
		outcome.NotSettled, outcome.SetupFails, outcome.MigrationFails, outcome.CannotStart, outcome.FlowHangs, outcome.Halts, outcome.ReusesKey,
	}
	return it.difference.IsOfHang || slices.Contains(kinds, it.difference.Kind)
}

func (h harm) stored(t told) stored {
	switch {
	case h.breaksKey() && h.origin.Shape == outcome.Resent, h.breaksKey() && !h.needsNoFault():
		return underKey
	case h.origin.Shape == outcome.Resent:
		return resent
	case t == failure && (h.isHalfDone() || h.isBlocked()):
		return part
	case t == failure:
		return allOrNone
	case h.isOfRetry():
		return again
	case h.step.IsBroken && all(h.records, h.isDebris):
		return unused
	}
	return otherwise
}

// isOfRetry reports whether a further try explains the harm. That may be the client's, a driver's
// or one of the application's outside call.
func (h harm) isOfRetry() bool {
	isRetried := func(s Step) bool { return s.Tries > s.Copies }
	hasRetried := h.step.IsBroken || h.ending.Cause().Kind == injection.UnknownResult
	switch h.origin.Shape {
	case outcome.Races: // with a try that the client has given up
		return slices.ContainsFunc(h.run.Steps, isRetried)
	case outcome.Alters:
		isSentAgain := func(s Step) bool { return s.Tries > 1 }
		areTallies := all(h.records, func(it *item) bool { return it.record.IsTally })
		if areTallies && slices.ContainsFunc(h.run.Steps, isSentAgain) && !h.isOfIgnoredError() {
			return true
		}
	case outcome.Duplicates:
		if all(h.records, h.isSurplus) && (hasRetried || h.records[0].difference.IsCall) {
			return true
		}
	}
	return false
}

func (h harm) effect() effect {
	o := h.origin
	isCall := state.HostOf(o.Effect) != ""
	stops := o.Place().Shape == outcome.Stops
	switch {
	case o.Shape == outcome.Resent && !h.step.HasKey:
		return repeatedRequest
	case o.Shape == outcome.Races:
		return overtaken
	case !h.isLoss() && !h.needsNoFault() && slices.ContainsFunc(h.items, func(it *item) bool { return it.difference.HasFreshKey }):
		return rekeyedCall
	case stops && h.followsClaim():
		return claimedJob
	case h.isLoss() && isCall && !h.isUpdate():
		return lostCall
	case stops && !isCall && o.Worker == "" && !h.task.defiesTransaction:
		return secondWrite
	case o.Shape != outcome.Duplicates:
		return other
	case isCall:
		return repeatedCall
	case slices.ContainsFunc(h.items, func(it *item) bool { return it.difference.Class == outcome.Doubled }):
		return repeatedRecord
	}
	return repeatedChange
}

// isUpdate reports whether the origin has lost only changes to records that exist.
func (h harm) isUpdate() bool { return h.isLoss() && h.effectIsAll(isChanged) }
