package invariant

// Retry policies, and which of them a process may apply while one replaces another.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
)

// Policy is a group's retry policy.
type Policy struct {
	MaxRetries int64
	RetryDelay time.Duration
	Multiplier float64
	MaxDelay   time.Duration
}

// policies lists the policies that the process may apply now. That includes the previous one if the
// process may have read it before it was replaced.
func (s *State) policies(subscription *Subscription, process int) []Policy {
	all := []Policy{subscription.Policy}
	if subscription.former != (Policy{}) &&
		(s.Now == subscription.replaced || s.mayActLate(process, subscription.replaced) ||
			s.faultedSince(process, max(subscription.replaced, s.Now-s.longestLease()))) {
		all = append(all, subscription.former)
	}
	// A lower version adopts no limit that lets an ordered topic pass a failure.
	holdsHead := func(e *Engine) bool {
		return e.Group == subscription.Group && e.Life == s.Life(e.Process) && slices.Contains(e.endless, subscription.Topic)
	}
	if subscription.Ordered && subscription.MaxRetries != noRetryLimit && slices.ContainsFunc(s.Engines, holdsHead) {
		endless := subscription.Policy
		endless.MaxRetries = noRetryLimit
		all = append(all, endless)
	}
	return all
}

const noRetryLimit = engine.NoRetryLimit

// finalAttempt returns the attempt by which the process ends a delivery, or nil if there is none.
func (s *State) finalAttempt(delivery *Delivery, process int) *Attempt {
	attempts := s.AttemptsOf(delivery.ID)
	if len(attempts) == 0 {
		return nil
	}
	last := attempts[len(attempts)-1]
	subscription := s.SubscriptionOf(delivery.Group, delivery.Topic)
	isDisputed := subscription != nil && len(s.policies(subscription, process)) > 1
	if isDisputed && len(attempts) > 1 && last.Status == "pending" {
		return attempts[len(attempts)-2] // the last one under the previous policy
	}
	return last
}
