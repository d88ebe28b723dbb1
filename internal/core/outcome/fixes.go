package outcome

import "github.com/fencepost-sim/fencepost/internal/core/state"

// The usual fix of a finding. A test in examples/fixes applies each one to its bug.

// Places in the manual.
const (
	fixesPage       = "https://github.com/fencepost-sim/fencepost/blob/main/docs/guide/fixes.md#"
	CheckThenAct    = fixesPage + "check-then-act"
	TwoWrites       = fixesPage + "two-writes"
	repeatedRequest = fixesPage + "a-repeated-request"
)

// UsualFix returns nothing unless a well-known fix would remove the harm of the run that is shown.
func (s Sighting) UsualFix() (fix, url string) {
	lead, cause := s.Lead(), s.Cause()
	o := lead.Origin
	isOutside := state.HostOf(o.Effect) != ""
	stops := o.Place().Shape == Stops
	switch {
	case cause.IsDeploy():
		return "two releases, of which the first reads both formats", fixesPage + "a-change-of-format"
	case lead.Bookkeeping != nil:
	case lead.BreaksKey:
		return "store the request's key in the transaction of its work, and look it up first", repeatedRequest
	case o.Shape == Resent && lead.HasKey: // the key works, and some bookkeeping is outside it
	case o.Shape == Resent:
		return "an idempotency key for the request", repeatedRequest
	case o.Shape == Races, o.Shape == Duplicates && cause == NoFault:
		return "check and write in one statement", CheckThenAct
	case stops && lead.FollowsClaim:
		return "a claim that expires", fixesPage + "a-claim-that-never-expires"
	case (o.Shape == Stops || o.Shape == Loses) && isOutside && !lead.IsUpdate:
		return "an outbox that tries until the call succeeds", fixesPage + "a-write-and-an-outside-call"
	case stops && !isOutside && o.Worker == "":
		return "one transaction", TwoWrites
	case o.Shape == Duplicates && isOutside:
		return "an idempotency key that is the same in every attempt", fixesPage + "a-write-and-an-outside-call"
	case o.Shape == Duplicates && s.Outcome()[0].Class == Doubled:
		return "a unique key for the record", repeatedRequest
	}
	return "", ""
}
