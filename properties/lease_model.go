package properties

import "time"

// What a delivery and its lease are, if one thing happens after the other. It knows no process and
// no database: only what any client may be told.
//
// An attempt is claimed by a token while nobody holds it; its lease is renewed, given back and
// completed by that token alone; it is reaped when its lease is over. The next attempt exists once
// one has failed. The delivery ends once, as an attempt has ended; a claim never takes a lease that
// has lapsed over, since what has lapsed is reaped first. An operator can fail an attempt that
// nobody holds, and reopen a failed delivery, which only a later attempt can end again.
//
// Time: a client does not know when the server renewed its lease, only that it asked before. So a
// lease lasts at least until the question plus its length, or in an ordered topic as long as the
// ordering lease does, which was asked for before; whoever reaps it earlier, by the date that the
// server gave the reaped attempt, took a lease that was held. A reap between that date and the true
// end passes unseen here (I3, which looks at the documents, sees it).

// phase is where the delivery's last attempt is.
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
	attempts int64 // before the last
	phase    phase
	token    string // of the lease, or of who held it when the attempt ended
	until    time.Duration
	earlier  *pastAttempt
	status   string // of the delivery, when it has ended
	reopened int64  // after which attempt
	swept    bool   // retention has removed some of it: nothing is judged any more
	over     bool   // all is said: what has not taken effect never will
}

// pastAttempt is one that was followed by another: it has failed.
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

// step is the state after an operation, and whether whoever asked can have been told what they
// were.
func (st leaseState) step(o *operation) (next leaseState, can bool) {
	switch {
	case st.swept:
		return st, true
	case o.astray:
		return st, false
	case o.result == missed:
		return st, st.refuses(o)
	case o.result == unknown && st.over:
		return st, true
	}
	next, can = st, true
	switch o.verb {
	case claims:
		can = st.phase == unclaimed && o.number == st.last()
		next.phase, next.token, next.until = leased, o.token, o.until
	case renews:
		can = st.holds(o)
		next.until = max(st.until, o.until)
	case givesBack:
		can = st.holds(o)
		next.phase, next.token, next.until = unclaimed, "", 0
	case succeeds:
		can = st.holds(o)
		next.phase = succeeded
	case fails:
		can = st.holds(o)
		next.phase = failed
	case reaps:
		can = st.holds(o) && st.until <= o.ended
		next.phase = failed
	case sweeps:
		can = st.holds(o) && st.until <= o.ended || o.token == "" && st.phase == unclaimed && o.number == st.last()
		next.phase, next.token = failed, o.token
	case reads:
		can = st.endedBy(o)
	case retries:
		can = st.phase == failed && o.number == st.last()+1
		next = st.followed()
	case ends:
		can = st.status == "" && o.number > st.reopened && st.endedAs(o.number, o.status)
		next.status = o.status
	case unlocks:
		can = st.phase == leased && o.number == st.last()
		next.phase, next.token, next.until = unclaimed, "", 0
	case reopens:
		can = st.status == "error"
		next.status, next.reopened = "", o.number
	case skips:
		can = st.phase == unclaimed && o.number == st.last()
		next.phase = failed
	case expires:
		can = st.status != "" || st.reopened == st.last()
		next.swept = true
	}
	return next, can
}

// followed is the state with one more attempt.
func (st leaseState) followed() leaseState {
	past := &pastAttempt{st.last(), st.token, st.earlier}
	return leaseState{attempts: st.attempts + 1, earlier: past, status: st.status, reopened: st.reopened, over: st.over}
}

// refuses tells whether an operation can have found nothing to do. A claim and a reap name no
// delivery, so that nothing follows from what they did not find; neither does it for a sweep, which
// may have come before the lease was over. What a read asked for is not known here.
func (st *leaseState) refuses(o *operation) bool {
	switch o.verb {
	case renews, givesBack, succeeds, fails:
		return !st.holds(o)
	case retries:
		return o.number <= st.last()
	case ends:
		return st.status != "" || st.reopened > 0 && o.number <= st.reopened
	}
	return true
}

// endedBy tells whether the attempt of a read ended with its token and status. Why, the reader
// looks at itself.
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

// endedAs tells whether an attempt has ended with the status.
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
