package record

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine/idempotency/claims"
)

// Lease is the state of an exclusive lease: the sweep lease with its cursor, or one of package
// lease.
type Lease struct {
	Token  claims.Token
	Until  int64 // Unix milliseconds on the store's clock; zero if not held
	TTL    int64 // duration of the latest grant, in milliseconds
	Fence  uint64
	Cursor string
	// Expires is when the store deletes the record.
	Expires int64
}

// KeepLease is how long an idle lease's record, with its fencing token and cursor, is retained.
const KeepLease = 30 * 24 * time.Hour

// Live returns l, or the zero Lease if its record has expired by now.
func (l Lease) Live(now time.Time) Lease {
	if l.Expires <= now.UnixMilli() {
		return Lease{}
	}
	return l
}

// Acquire takes the lease if it is free. Otherwise left is the holder's remaining time.
func (l *Lease) Acquire(now time.Time, token claims.Token, ttl time.Duration) (held bool, left time.Duration) {
	ms := now.UnixMilli()
	l.Until = min(l.Until, ms+l.TTL) // the clock may have gone back; see Record.clampLease
	switch {
	case l.Until > ms && l.Token != token:
		return false, time.Duration(l.Until-ms) * time.Millisecond
	case l.Until <= ms || l.Token != token: // a new holder, not a retry after a lost reply
		l.Fence = NextFence(l.Fence, now)
	}
	l.Token = token
	l.extend(ms, ttl)
	return true, ttl
}

// Renew extends the lease, and stores cursor if it is not nil. An expired lease can be renewed
// until another holder acquires it.
func (l *Lease) Renew(now time.Time, token claims.Token, ttl time.Duration, cursor *string) bool {
	if l.Until == 0 || l.Token != token {
		return false
	}
	if cursor != nil {
		l.Cursor = *cursor
	}
	l.extend(now.UnixMilli(), ttl)
	return true
}

// Release frees the lease, and stores cursor if it is not nil.
func (l *Lease) Release(now time.Time, token claims.Token, cursor *string) bool {
	if !l.Renew(now, token, 0, cursor) {
		return false
	}
	l.Token, l.Until, l.TTL = claims.Token{}, 0, 0
	return true
}

// SweepTurn is the transition of Store.SweepTurn.
func (l *Lease) SweepTurn(now time.Time, request claims.SweepRequest) claims.SweepTurn {
	*l = l.Live(now)
	turn := claims.SweepTurn{}
	cursor := string(request.Cursor)
	switch {
	case request.Finish:
		turn.Held = l.Release(now, request.Token, &cursor)
	case request.Save:
		turn.Held = l.Renew(now, request.Token, request.Lease, &cursor)
	default:
		turn.Held, _ = l.Acquire(now, request.Token, request.Lease)
	}
	turn.Cursor = claims.Cursor(l.Cursor)
	return turn
}

func (l *Lease) extend(ms int64, ttl time.Duration) {
	l.TTL = ttl.Milliseconds()
	l.Until = ms + l.TTL
	l.Expires = ms + max(KeepLease, ttl).Milliseconds()
}
