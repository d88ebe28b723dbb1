package invariant

// The part of I8 that judges a takeover. Its topic is paused meanwhile, so no other bound applies.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// takeovers has the time at which each task's latest Subscribe began.
type takeovers map[int]time.Duration

// pollsToTakeOver is for how many of the old group's polls the manual lets a takeover wait.
const pollsToTakeOver = 2

// observe judges a command of a takeover: it shows that Subscribe is still waiting.
func (t takeovers) observe(s *State, command *journal.Event) {
	point := command.Data.(*journal.Command).Point
	if point == string(protocol.SubscriptionFind) {
		t[command.Task] = s.Now
	}
	// A guard's lookup of an event's lineage is the same step, but an aggregate.
	if point != string(protocol.SubscriptionHandover) || command.Data.(*journal.Command).Name != "find" || !s.exact() {
		return
	}
	var waitsFor *Subscription
	for _, old := range s.Subscriptions {
		if !s.isTakingOver(command.Process, old) {
			continue
		}
		since := max(t[command.Task], s.idleSince(old))
		// Even a Subscribe that fails may have stored its pace.
		pace := s.paceAmong(func(e *Engine) bool { return e.Group == old.Group })
		poll := max(pace.poll, defaultPollInterval) // which stands in if the old group has stored none
		bound := pollsToTakeOver*poll + pace.lock + s.setBack + s.stallTime(allProcesses, since, s.Now)
		if s.Now-since <= bound {
			return
		}
		waitsFor = old
	}
	if waitsFor != nil {
		s.Violate("expected group %s to take over topic %s once group %s has no handler of it; saw it still wait %v later",
			waitsFor.successor, waitsFor.Topic, waitsFor.Group, s.Now-s.idleSince(waitsFor))
	}
}

// isTakingOver reports whether the process's group has paused a subscription, and has none yet.
func (s *State) isTakingOver(process int, old *Subscription) bool {
	if old.gone || old.successor == "" || s.SubscriptionOf(old.successor, old.Topic) != nil {
		return false
	}
	return slices.ContainsFunc(s.enginesOf(process), func(e *Engine) bool { return e.Group == old.successor })
}

// idleSince returns from when on nothing keeps a paused subscription from being taken over: its
// attempts have no lease, and no fault disturbs the new group.
func (s *State) idleSince(old *Subscription) time.Duration {
	undisturbed, _ := s.undisturbedSince(old.successor)
	since := max(old.pauseChanged, undisturbed)
	for _, a := range s.Attempts {
		if a.Group != old.Group || a.Topic != old.Topic {
			continue
		}
		if a.Status == "pending" {
			since = max(since, a.LockedUntil)
		}
		if d := s.DeliveryOf(a.DeliveryID); d != nil {
			since = max(since, d.lastWrite.at)
		}
	}
	return since
}
