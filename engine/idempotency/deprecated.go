package idempotency

import "github.com/fencepost-sim/fencepost/engine/idempotency/claims"

// Deprecated: use the types of the same names in package claims.
type (
	Checker         = claims.Checker
	ClaimRequest    = claims.ClaimRequest
	ClaimResult     = claims.ClaimResult
	Cursor          = claims.Cursor
	Fingerprint     = claims.Fingerprint
	Result          = claims.Result
	ResultKind      = claims.ResultKind
	State           = claims.State
	Store           = claims.Store
	SweepPage       = claims.SweepPage
	SweepRequest    = claims.SweepRequest
	SweepTurn       = claims.SweepTurn
	Token           = claims.Token
	TombstoneResult = claims.TombstoneResult
)

// Deprecated: use the constants of the same names in package claims.
const (
	Claimed    = claims.Claimed
	Takeover   = claims.Takeover
	InFlight   = claims.InFlight
	Replay     = claims.Replay
	Mismatch   = claims.Mismatch
	Pinned     = claims.Pinned
	Tombstoned = claims.Tombstoned
	Success    = claims.Success
	Rejection  = claims.Rejection
	NotStored  = claims.NotStored
)

// Exact is the former name of [NoJitter].
//
// Deprecated: Use NoJitter.
const Exact = NoJitter
