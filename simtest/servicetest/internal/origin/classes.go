package origin

// The class and the usual fix of a harm. In each table, the first row that fits its facts decides.

import "github.com/fencepost-sim/fencepost/internal/core/outcome"

type row[T any] struct {
	facts
	gives T
}

var classes = []row[outcome.Severity]{
	{facts{cause: aDeploy}, outcome.WrongInDeploy},
	{facts{stored: unordered}, outcome.NotSerializable},
	{facts{stored: unsynced}, outcome.NotDurable},
	{facts{stored: underKey}, outcome.ToldSuccess},
	{facts{stored: resent}, outcome.AtLeastOnce},
	{facts{cause: noFault}, outcome.WrongWithoutFault},
	{facts{told: never}, outcome.Stuck},
	{facts{stored: part}, outcome.Stuck},
	{facts{stored: allOrNone}, outcome.Refused},
	{facts{stored: again}, outcome.AtLeastOnce},
	{facts{stored: unused}, outcome.LeftBehind},
	{facts{}, outcome.ToldSuccess},
}

var fixes = []row[outcome.Fix]{
	{facts{cause: aDeploy}, outcome.TwoReleases},
	{facts{effect: rekeyedCall}, outcome.StableKey},
	{facts{stored: underKey}, outcome.KeyInTransaction},
	{facts{effect: repeatedRequest}, outcome.KeyForRequest},
	{facts{effect: overtaken}, outcome.OneStatement},
	{facts{effect: repeatedCall, cause: noFault}, outcome.OneStatement},
	{facts{effect: repeatedRecord, cause: noFault}, outcome.OneStatement},
	{facts{effect: repeatedChange, cause: noFault}, outcome.OneStatement},
	{facts{effect: repeatedCall}, outcome.KeyForCall},
	{facts{effect: repeatedRecord}, outcome.UniqueKey},
	{facts{effect: claimedJob}, outcome.ExpiringClaim},
	{facts{effect: lostCall}, outcome.Outbox},
	{facts{effect: secondWrite}, outcome.OneTransaction},
}

// lookUp returns the zero value if no row fits.
func lookUp[T any](table []row[T], f facts) (found T) {
	for _, r := range table {
		if fits(r.cause, f.cause) && fits(r.told, f.told) && fits(r.stored, f.stored) && fits(r.effect, f.effect) {
			return r.gives
		}
	}
	return found
}

func fits[F ~int](wanted, have F) bool { return wanted == 0 || wanted == have }

func (it *item) classify(f facts) {
	it.Severity = lookUp(classes, f)
	it.Fix = lookUp(fixes, f)
}
