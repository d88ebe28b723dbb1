// Package record is the state machine of a claim's record, as pure transitions with no I/O. It is
// the guards' own; users want package idempotency.
//
// The Lua scripts in package redisport implement the same transitions for a real server. The
// in-memory store in idemtest and the Redis model in internal/enginetest/redissim use this package.
// One contract suite tests them all, so that they cannot drift apart.
package record

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// State is the state of a record. The zero State is an absent record.
type State byte

// The states of a record, as the scripts write them.
const (
	Absent    State = 0
	Claimed   State = 'P' // pending: its owner is running, or crashed
	Completed State = 'C'
	Freed     State = 'F' // released, but retained because of Remember
	Closed    State = 'X' // a tombstone
)

// Record is the data stored under a key. Expires is when the store deletes it; the other fields
// mirror those of the scripts.
type Record struct {
	State       State
	Token       claims.Token
	Fence       uint64
	LeaseUntil  int64 // Unix milliseconds on the store's clock
	Lease       int64 // duration of the latest grant, in milliseconds
	Fingerprint claims.Fingerprint
	Result      claims.Result
	Pin         bool
	Ran         bool // records that the key was claimed, for Tombstone
	Expires     int64
}

// Live returns r, or an absent record if r has expired by now.
func (r Record) Live(now time.Time) Record {
	if r.Expires != 0 && r.Expires <= now.UnixMilli() {
		return Record{}
	}
	return r
}

// NextFence returns the next fencing token. It is at least the store's clock in microseconds, so it
// increases even if the record was lost, unless the clock also went back by more than the downtime.
func NextFence(previous uint64, now time.Time) uint64 {
	return max(previous+1, uint64(now.UnixMicro()))
}

// Claim is the transition of Store.Claim.
func (r *Record) Claim(now time.Time, request claims.ClaimRequest) claims.ClaimResult {
	ms := now.UnixMilli()
	r.clampLease(ms)
	switch r.State {
	case Absent, Freed:
		r.Fence = NextFence(r.Fence, now)
		return r.take(ms, request, claims.Claimed)
	case Closed:
		return claims.ClaimResult{State: claims.Tombstoned}
	case Completed:
		if r.Fingerprint.Differs(request.Fingerprint) {
			return claims.ClaimResult{State: claims.Mismatch}
		}
		return claims.ClaimResult{State: claims.Replay, Fingerprint: r.Fingerprint, Result: r.Result}
	}
	switch {
	case r.Token == request.Token: // a retry after a lost reply
		return r.take(ms, request, claims.Claimed)
	case r.Fingerprint.Differs(request.Fingerprint):
		return claims.ClaimResult{State: claims.Mismatch}
	case r.LeaseUntil > ms:
		left := time.Duration(r.LeaseUntil-ms) * time.Millisecond
		return claims.ClaimResult{State: claims.InFlight, LeaseLeft: left, Fingerprint: r.Fingerprint}
	case r.Pin || request.Pin:
		return claims.ClaimResult{State: claims.Pinned}
	}
	r.Fence = NextFence(r.Fence, now)
	return r.take(ms, request, claims.Takeover)
}

// clampLease limits the remaining lease to its granted duration, in case the clock went back. The
// owner, which measures from before the grant, has stopped by then.
func (r *Record) clampLease(ms int64) {
	if r.State == Claimed {
		r.LeaseUntil = min(r.LeaseUntil, ms+r.Lease)
	}
}

func (r *Record) take(ms int64, request claims.ClaimRequest, state claims.State) claims.ClaimResult {
	r.State, r.Token, r.Fingerprint, r.Pin = Claimed, request.Token, request.Fingerprint, request.Pin
	r.Ran = r.Ran || request.Remember
	r.Lease = request.Lease.Milliseconds()
	r.LeaseUntil = ms + r.Lease
	r.Expires = ms + max(request.TTL, request.Lease).Milliseconds()
	return claims.ClaimResult{State: state, Fence: r.Fence}
}

// Extend is the transition of Store.Extend. It reports whether token owns the claim.
func (r *Record) Extend(now time.Time, token claims.Token, lease time.Duration) bool {
	if r.State != Claimed || r.Token != token {
		return false
	}
	r.Lease = lease.Milliseconds()
	r.LeaseUntil = now.UnixMilli() + r.Lease
	r.Expires = max(r.Expires, r.LeaseUntil)
	return true
}

// Complete is the transition of Store.Complete.
func (r *Record) Complete(now time.Time, token claims.Token, fingerprint claims.Fingerprint, result claims.Result, ttl time.Duration) bool {
	if (r.State != Claimed && r.State != Completed) || r.Token != token {
		return false
	}
	if r.State == Completed {
		return true // a retry after a lost reply
	}
	if fingerprint != "" {
		r.Fingerprint = fingerprint
	}
	r.State, r.Result, r.LeaseUntil, r.Lease = Completed, result, 0, 0
	r.Expires = now.UnixMilli() + ttl.Milliseconds()
	return true
}

// Release is the transition of Store.Release.
func (r *Record) Release(token claims.Token) bool {
	switch {
	case r.State == Absent || r.State == Freed:
		return true // a retry after a lost reply, or the store lost the record
	case r.State != Claimed || r.Token != token:
		return false
	case r.Ran:
		*r = Record{State: Freed, Fence: r.Fence, Ran: true, Expires: r.Expires}
		return true
	}
	*r = Record{}
	return true
}

// Tombstone is the transition of Store.Tombstone.
func (r *Record) Tombstone(now time.Time, ttl time.Duration) claims.TombstoneResult {
	ms := now.UnixMilli()
	r.clampLease(ms)
	if r.State == Claimed && r.LeaseUntil > ms {
		return claims.TombstoneResult{Held: true, LeaseLeft: time.Duration(r.LeaseUntil-ms) * time.Millisecond}
	}
	ran := r.State == Claimed || r.State == Completed || r.Ran
	*r = Record{State: Closed, Ran: ran, Fence: r.Fence, Expires: ms + ttl.Milliseconds()}
	return claims.TombstoneResult{Ran: ran}
}

// Sweep deletes the record if it is an expired claim that is neither pinned nor remembered, and
// reports whether it did.
func (r *Record) Sweep(now time.Time) bool {
	if r.State != Claimed || r.Pin || r.Ran || r.LeaseUntil > now.UnixMilli() {
		return false
	}
	*r = Record{}
	return true
}
