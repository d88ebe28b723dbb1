package invariant

import "time"

// The sequential model of a delivery and its lease. It has no processes and no database, only the
// replies that a client may get.
//
// A token claims an attempt that is not held. Only that token renews, releases or completes it. An
// expired lease is reaped, never taken over by a claim. The next attempt exists once one has
// failed. The delivery completes once, with the status of an attempt. An operator can fail an
// unheld attempt, and reopen a failed delivery, which only a later attempt can complete again. The
// removal of a group deletes its deliveries in any state.
//
// Time: a client knows when it requested a renewal, not when the server applied it. So a lease
// lasts at least its length from the request or, in an ordered topic, as long as the ordering lease
// that was requested before. A reap that the server dated earlier took a live lease. A reap between
// that bound and the true expiry is not detected here, but by I3, which reads the documents.

// phase is the state of the delivery's last attempt.
type phase uint8

const (
	unclaimed phase = iota
	leased
	succeeded
	failed
)

// leaseState is the state of one delivery. The zero value is a delivery whose first attempt can be
// claimed.
type leaseState struct {
	attempts     int64 // number before the last one
	phase        phase
	token        string // of the lease, or of its holder when the attempt ended
	until        time.Duration
	earlier      *pastAttempt
	status       string // of the delivery, when it has ended
	reopened     int64  // the attempt after which it was reopened
	swept        bool   // part of it was deleted, so nothing more is checked
	historyEnded bool   // the history has ended: pending operations never take effect
}

// pastAttempt is a failed attempt that has a successor.
type pastAttempt struct {
	number  int64
	token   string
	earlier *pastAttempt
}

func (a *pastAttempt) equal(b *pastAttempt) bool {
	for a != b {
		if a == nil || b == nil || a.number != b.number || a.token != b.token {
			return false
		}
		a, b = a.earlier, b.earlier
	}
	return true
}

func (st *leaseState) last() int64 { return st.attempts + 1 }

func (st *leaseState) holds(o *operation) bool {
	return o.number == st.last() && st.phase == leased && st.token == o.token
}

// step returns the state after an operation, and whether its reply is legal in this state.
func (st leaseState) step(o *operation) (next leaseState, legal bool) {
	switch {
	case st.swept:
		return st, true
	case o.mismatched:
		return st, false
	case o.result == missed:
		return st, st.mayMiss(o)
	case o.result == unknown && st.historyEnded:
		return st, true
	}
	next, legal = st, true
	switch o.verb {
	case claims:
		legal = st.phase == unclaimed && o.number == st.last()
		next.phase, next.token, next.until = leased, o.token, o.until
	case renews:
		legal = st.holds(o)
		next.until = max(st.until, o.until)
	case releasesLease:
		legal = st.holds(o)
		next.phase, next.token, next.until = unclaimed, "", 0
	case succeeds:
		legal = st.holds(o)
		next.phase = succeeded
	case fails:
		legal = st.holds(o)
		next.phase = failed
	case reaps:
		legal = st.holds(o) && st.until <= o.ended
		next.phase = failed
	case sweeps:
		legal = st.holds(o) && st.until <= o.ended || o.token == "" && st.phase == unclaimed && o.number == st.last()
		next.phase, next.token = failed, o.token
	case reads:
		legal = st.endedBy(o)
	case retries:
		legal = st.phase == failed && o.number == st.last()+1
		next = st.withNextAttempt()
	case ends:
		legal = st.status == "" && o.number > st.reopened && st.endedAs(o.number, o.status)
		next.status = o.status
	case unlocks:
		legal = st.phase == leased && o.number == st.last()
		next.phase, next.token, next.until = unclaimed, "", 0
	case reopens:
		legal = st.status == "error"
		next.status, next.reopened = "", o.number
	case skips:
		legal = st.phase == unclaimed && o.number == st.last()
		next.phase = failed
	case expires:
		legal = st.status != "" || st.reopened == st.last()
		next.swept = true
	case removes:
		next.swept = true
	}
	return next, legal
}

// withNextAttempt returns the state with one more attempt.
func (st leaseState) withNextAttempt() leaseState {
	past := &pastAttempt{st.last(), st.token, st.earlier}
	return leaseState{attempts: st.attempts + 1, earlier: past, status: st.status, reopened: st.reopened, historyEnded: st.historyEnded}
}

// mayMiss reports whether the operation can have matched nothing. Claims and reaps name no
// delivery, so they always can. So can a sweep, which may precede the lease's expiry, and a read,
// whose filter is unknown here.
func (st *leaseState) mayMiss(o *operation) bool {
	switch o.verb {
	case renews, releasesLease, succeeds, fails:
		return !st.holds(o)
	case retries:
		return o.number <= st.last()
	case ends:
		return st.status != "" || st.reopened > 0 && o.number <= st.reopened
	}
	return true
}

// endedBy reports whether the attempt of a read ended with its token and status. The reader checks
// the error code itself.
func (st *leaseState) endedBy(o *operation) bool {
	if o.number == st.last() {
		return st.token == o.token && (st.phase == succeeded && o.status == "success" || st.phase == failed && o.status == "error")
	}
	for past := st.earlier; past != nil; past = past.earlier {
		if past.number == o.number {
			return past.token == o.token && o.status == "error"
		}
	}
	return false
}

// endedAs reports whether an attempt has ended with the status.
func (st *leaseState) endedAs(number int64, status string) bool {
	switch {
	case number < 1 || number > st.last():
		return false
	case number < st.last():
		return status == "error"
	}
	return st.phase == succeeded && status == "success" || st.phase == failed && status == "error"
}

func (st *leaseState) equal(other *leaseState) bool {
	a, b := *st, *other
	a.earlier, b.earlier = nil, nil
	return a == b && st.earlier.equal(other.earlier)
}
