// Package claims defines the interface between a guard and the store of its claims. You need it
// only to write a store or an adapter.
//
//	var store claims.Store = &idemtest.Memory{}
//	guard, err := idempotency.New(idempotency.Config{Store: store})
//
// Test a new [Store] with idemtest.Contract.
package claims

import (
	"context"
	"encoding/hex"
	"time"
)

// Key identifies an operation that must take effect once. The guards build keys from letters,
// digits, ':', '{' and '}'. A store adds its own prefix.
type Key string

// Store keeps one record per key. Each method is atomic. Implementations must be safe for
// concurrent use, and must apply their own timeout to each call.
//
// Only the store's clock decides whether a lease has expired. After an error other than
// idempotency.ErrLostClaim, the call may or may not have been applied. Every call is safe to retry
// with the same token.
type Store interface {
	// Claim takes the key if it is free or its lease has expired.
	Claim(ctx context.Context, key Key, request ClaimRequest) (ClaimResult, error)
	// Extend resets the lease to last that long from now. It returns ErrLostClaim if the caller
	// does not own the claim.
	Extend(ctx context.Context, claim Claim, lease time.Duration) error
	// Complete stores the result for ttl. It succeeds even after the lease has expired, unless the
	// claim was taken over or deleted; then it returns ErrLostClaim. An empty fingerprint keeps the
	// claim's.
	Complete(ctx context.Context, claim Claim, fingerprint Fingerprint, result Result, ttl time.Duration) error
	// Release frees the key, and deletes its record unless the claim set Remember. It returns
	// ErrLostClaim if another owner holds the key or it is completed, and nil if it is already
	// free.
	Release(ctx context.Context, claim Claim) error
	// Tombstone blocks all claims of the key for ttl. It leaves a claim with a valid lease
	// unchanged, and returns Held.
	Tombstone(ctx context.Context, key Key, ttl time.Duration) (TombstoneResult, error)
	// Sweep scans the records after cursor and deletes expired claims, except pinned and remembered
	// ones. limit is a hint for how many records to scan, including those of other services.
	Sweep(ctx context.Context, cursor Cursor, limit int) (SweepPage, error)
	// SweepTurn acquires, renews or releases the sweep lease, which one process of a service holds
	// at a time. The cursor for the next pass is stored with it.
	SweepTurn(ctx context.Context, request SweepRequest) (SweepTurn, error)
}

// Checker is an optional interface of a Store. Check returns an error if the server is unsafe for
// claims, for example because it evicts keys.
type Checker interface {
	Check(ctx context.Context) error
}

// Token is a 128-bit secret that identifies the owner of a claim.
type Token [16]byte

func (t Token) String() string { return hex.EncodeToString(t[:]) }

// Claim is proof of holding a key. Fence is a fencing token, larger than all earlier ones for the
// key. A receiver of side effects that tracks the largest one can reject a stale owner.
type Claim struct {
	Key   Key
	Token Token
	Fence uint64
}

// ClaimRequest holds the parameters of Store.Claim.
type ClaimRequest struct {
	Token       Token
	Lease       time.Duration // how long the claim lasts without Extend
	TTL         time.Duration // how long the record is kept
	Fingerprint Fingerprint
	Pin         bool // forbid a takeover after the lease expires
	// Remember keeps the record until its TTL expires, so that Tombstone can tell that the key was
	// claimed. Neither Release nor Sweep deletes it.
	Remember bool
}

// State is the outcome of Store.Claim.
type State uint8

// The outcomes of Store.Claim. Only Claimed and Takeover grant the claim.
const (
	Claimed    State = iota + 1 // the key was free
	Takeover                    // the previous owner's lease had expired
	InFlight                    // another owner holds the key
	Replay                      // the key is completed
	Mismatch                    // the stored fingerprint differs
	Pinned                      // the lease has expired, but a takeover is forbidden
	Tombstoned                  // the key is blocked by Tombstone
)

var stateNames = [...]string{"none", "claimed", "takeover", "in flight", "replay", "mismatch", "pinned", "tombstoned"}

func (s State) String() string {
	if int(s) < len(stateNames) {
		return stateNames[s]
	}
	return "unknown"
}

// ClaimResult is the result of Store.Claim. Each field is set for the states in its comment.
type ClaimResult struct {
	State       State
	Fence       uint64        // Claimed, Takeover
	LeaseLeft   time.Duration // InFlight
	Fingerprint Fingerprint   // InFlight, Replay: the stored one
	Result      Result        // Replay
}

// ResultKind identifies what a Result holds.
type ResultKind uint8

// The kinds of results.
const (
	Success   ResultKind = iota + 1 // Payload is the encoded value
	Rejection                       // Payload is a google.rpc.Status
	NotStored                       // the execution finished, but its result could not be stored
)

// Result is the stored outcome of an execution.
type Result struct {
	Kind    ResultKind
	Payload []byte
}

// TombstoneResult is the result of Store.Tombstone.
type TombstoneResult struct {
	Held      bool          // the key is in flight; nothing was changed
	LeaseLeft time.Duration // if Held
	// Ran means that the store has a record of a claim, so the work may have been done.
	Ran bool
}

// Cursor is an opaque position in a sweep. The empty Cursor marks both the start and the end.
type Cursor string

// SweepPage is the result of Store.Sweep.
type SweepPage struct {
	Next     Cursor
	Scanned  int // records that the server was asked to scan, of any service
	Matched  int // scanned records that belong to this service
	Released int
}

// SweepRequest holds the parameters of Store.SweepTurn. With neither Save nor Finish, it acquires
// the sweep lease.
type SweepRequest struct {
	Token  Token
	Lease  time.Duration
	Save   bool // renew the lease and store Cursor
	Finish bool // release the lease and store Cursor
	Cursor Cursor
}

// SweepTurn is the result of Store.SweepTurn.
type SweepTurn struct {
	Held   bool   // the caller holds the sweep lease, or held it until Finish
	Cursor Cursor // where to resume
}
