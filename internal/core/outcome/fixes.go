package outcome

// Fix is a well-known one, with its place in the manual. The zero value is none. A test in
// examples/fixes applies each one to its bug.
type Fix struct{ Text, URL string }

const fixesPage = "https://github.com/fencepost-sim/fencepost/blob/main/docs/guide/fixes.md#"

// The usual fixes.
var (
	TwoReleases      = Fix{"two releases, of which the first reads both formats", fixesPage + "a-change-of-format"}
	KeyInTransaction = Fix{"store the request's key in the transaction of its work, and look it up first", fixesPage + "a-repeated-request"}
	KeyForRequest    = Fix{"an idempotency key for the request", fixesPage + "a-repeated-request"}
	UniqueKey        = Fix{"a unique key for the record", fixesPage + "a-repeated-request"}
	OneStatement     = Fix{"check and write in one statement", fixesPage + "check-then-act"}
	OneTransaction   = Fix{"one transaction", fixesPage + "two-writes"}
	ExpiringClaim    = Fix{"a claim that expires", fixesPage + "a-claim-that-never-expires"}
	Outbox           = Fix{"an outbox that tries until the call succeeds", fixesPage + "a-write-and-an-outside-call"}
	StableKey        = Fix{"an idempotency key that stays the same across attempts, such as the order's ID with the call's name", fixesPage + "a-write-and-an-outside-call"}
	KeyForCall       = Fix{"an idempotency key that is the same in every attempt, with its header in IdempotencyKeys", fixesPage + "a-write-and-an-outside-call"}
)
