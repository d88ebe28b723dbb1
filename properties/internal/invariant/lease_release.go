package invariant

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// A lease is judged by how it ends, not by the commands that should release it. An attempt's lease
// that expires costs a retry, and an ordering lease blocks its topic until then.
var leaseRelease = Property{
	ID: "I16", Name: "giving back", Conformance: true,
	Statement: "A live process releases an unused lease before it expires, given half a lock timeout without " +
		"a fault; and before Close returns, given a whole one.",
	SkipsCommands: true,
	New: func() Checker {
		return &leaseReleaseChecker{started: map[int]time.Duration{}, stopped: map[int]bool{}, failing: map[leaseID]bool{}}
	},
}

type leaseReleaseChecker struct {
	started map[int]time.Duration // since when the journal has each process
	stopped map[int]bool          // processes that are closing or dead
	failing map[leaseID]bool      // leases that were used to record a failure
}

func (r *leaseReleaseChecker) Observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.ProcessStarted:
		r.started[event.Process] = s.Now
		delete(r.stopped, event.Process)
	case journal.ProcessClosing, journal.ProcessDied:
		r.stopped[event.Process] = true
	case journal.ProcessClosed:
		r.stopped[event.Process] = true
		if event.Data.(*journal.Problem).Error == "" { // otherwise it ran out of time
			r.checkClosed(s, event.Process)
		}
	case journal.Called:
		if request := event.Data.(*journal.Question); request.Point == string(protocol.AttemptFail) {
			r.failing[leaseID{request.Key, request.Token}] = true
		}
	case journal.Wrote:
		r.wrote(s, pointOf(event))
	}
}

func (r *leaseReleaseChecker) wrote(s *State, point string) {
	switch point {
	case string(protocol.AttemptRelease), string(protocol.KeyYield), string(protocol.OrderRelease):
		s.checked()
	case string(protocol.Reap):
		if c := s.Attempt; c != nil && c.Before != nil && r.unused(s, c.Before) {
			r.checkExpired(s, Lease{c.Before.Token, c.Before.LockedUntil}, c.Before.LockedAt, attemptLease(c.Before))
		}
	case string(protocol.OrderLease):
		if c := s.Subscription; c != nil && c.Before != nil && c.Before.Order.Token != "" {
			r.checkExpired(s, c.Before.Order, idleSince(s, c.Before), orderingLease(c.Before))
		}
	}
}

// unused reports whether the attempt is leased, and its holder has done nothing with it.
func (r *leaseReleaseChecker) unused(s *State, a *Attempt) bool {
	return a.Status == "pending" && a.Token != "" && !a.Gone && !r.failing[leaseID{a.ID, a.Token}] &&
		s.currentHandler(a) == nil
}

// idleSince is when the holder of the ordering lease last ran a handler of the topic.
func idleSince(s *State, subscription *Subscription) time.Duration {
	holder := s.Claimer(subscription.Order.Token)
	for _, h := range slices.Backward(s.Handlers) {
		switch {
		case h.Process != holder.Process || h.Group != subscription.Group || h.Topic != subscription.Topic:
		case h.Ended:
			return h.returnedAt
		default:
			return s.Now
		}
	}
	return 0
}

// checkExpired judges a lease that has expired, and was unused since the given time. Its last term
// must be in the journal: a round of a chaos run inherits leases, but not their holders' faults.
func (r *leaseReleaseChecker) checkExpired(s *State, lease Lease, since time.Duration, what string) {
	holder := s.Claimer(lease.Token)
	term := s.shortestLease(holder.Process)
	lastHalf, observed := lease.Until-term/2, r.started[holder.Process] <= s.latest(lease.Until-term)
	stopped := r.stopped[holder.Process] || s.closingTasks[holder.Task]
	if observed && holder.Life == s.Life(holder.Process) && !stopped && s.latest(since) <= lastHalf {
		blameHolder(s, holder.Process, lastHalf-s.setBack, lease.Until, what, "expire")
	}
}

// checkClosed judges the leases that a process still holds when Close returns.
func (r *leaseReleaseChecker) checkClosed(s *State, process int) {
	check := func(lease Lease, what string) {
		holder := s.Claimer(lease.Token)
		// On a real network, a release can overtake the request that Close has cancelled. A holder
		// does not know that a clock which was set back has prolonged its lease.
		if holder.Process == process && holder.Life == s.Life(process) && lease.Until-s.setBack > s.Now &&
			!s.excused(byInexactTime, !s.exact()) {
			blameHolder(s, process, s.Now-s.longestLease(), s.Now, what, "held after Close")
		}
	}
	for _, a := range s.Attempts {
		if r.unused(s, a) {
			check(Lease{a.Token, a.LockedUntil}, attemptLease(a))
		}
	}
	for _, subscription := range s.Subscriptions {
		if !subscription.gone {
			check(subscription.Order, orderingLease(subscription))
		}
	}
}

// blameHolder reports a lease that the process should have released between two times.
func blameHolder(s *State, process int, from, to time.Duration, what, fate string) {
	if !s.excused(byFault, s.faultedSince(process, from)) &&
		s.checkedUnless(byStall, s.stalledBetween(process, from, to)) {
		s.Violate("expected %s to release %s; saw it %s", s.Journal.ProcessName(process), what, fate)
	}
}

func attemptLease(a *Attempt) string {
	return fmt.Sprintf("its unused lease on attempt %d of event %s for group %s", a.Number, a.EventID, a.Group)
}

func orderingLease(subscription *Subscription) string {
	return "the ordering lease of topic " + subscription.Topic
}

func (*leaseReleaseChecker) Finish(*State) {}
