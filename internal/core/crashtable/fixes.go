package crashtable

import (
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// The usual fix of a finding. A test in examples/fixes applies each one to its bug.

const (
	fixesPage       = "https://github.com/fencepost-sim/fencepost/blob/main/docs/guide/fixes.md#"
	checkThenAct    = fixesPage + "check-then-act"
	twoWrites       = fixesPage + "two-writes"
	repeatedRequest = fixesPage + "a-repeated-request"
)

// usualFix returns nothing unless a well-known fix would remove the harm of the run that is shown.
func usualFix(s outcome.Sighting) (fix, url string) {
	lead, cause := s.Lead(), s.Cause()
	o := lead.Origin
	isOutside := state.HostOf(o.Effect) != ""
	stops := o.Place().Shape == outcome.Stops
	switch {
	case cause.IsDeploy():
		return "two releases, of which the first reads both formats", fixesPage + "a-change-of-format"
	case o.Shape == outcome.Resent:
		return "an idempotency key for the request", repeatedRequest
	case o.Shape == outcome.Races, o.Shape == outcome.Duplicates && cause == outcome.NoFault:
		return "check and write in one statement", checkThenAct
	case stops && lead.FollowsClaim:
		return "a claim that expires", fixesPage + "a-claim-that-never-expires"
	case (o.Shape == outcome.Stops || o.Shape == outcome.Loses) && isOutside && !lead.IsUpdate:
		return "an outbox that tries until the call succeeds", fixesPage + "a-write-and-an-outside-call"
	case stops && !isOutside && o.Worker == "":
		return "one transaction", twoWrites
	case o.Shape == outcome.Duplicates && isOutside:
		return "an idempotency key that is the same in every attempt", fixesPage + "a-write-and-an-outside-call"
	case o.Shape == outcome.Duplicates && s.Outcome()[0].Class == outcome.Doubled:
		return "a unique key for the record", repeatedRequest
	}
	return "", ""
}

// checkFix takes back the advice that the window contradicts.
func (f *Finding) checkFix() {
	if (f.FixURL == checkThenAct && !f.Crash.ChecksThenActs) || (f.FixURL == twoWrites && f.Crash.LosesOnlyPacket) {
		f.Fix = ""
		f.FixURL = ""
	}
}
