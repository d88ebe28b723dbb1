package invariant

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Two next attempts violate it, and so does none: the delivery fails although a retry is left, or
// the retry is overdue, also if a takeover has moved it to another group.
//
// Attempts are numbered from 1 without gaps. Each starts one handler, and another only after that
// has snoozed or Close has interrupted it. None follows a completed delivery, or is claimed before
// it is due. A repeatedly lost worker may add a lock timeout to the backoff. An operator's retry
// grants exactly one attempt, due at once, and the delivery cannot complete without it. If a
// retry that the policy allows gets there first, that is the attempt.
var numbering = Property{
	ID: "I6", Name: "numbering",
	Statement: "Exactly one next attempt follows a failed or lost one, never none and never two, after the policy's backoff, " +
		"until the retries run out. No attempt comes before its event's delay or snooze has ended.",
	SkipsCommands: true,
	New:           func() Checker { return &numberingChecker{unlocked: map[string]bool{}} },
}

type numberingChecker struct {
	// leftovers are attempts that a paused process or delayed command created after retention had
	// removed the delivery, or its attempt of that number. No database can reject them without a
	// transaction, so they must be closed without running a handler.
	leftovers []*Attempt
	unlocked  map[string]bool // deliveries whose lease was removed by hand, so a second worker can run them
}

// checkStart checks that the attempt's earlier handlers have all postponed it.
func (n *numberingChecker) checkStart(s *State, started *Handler) {
	for _, other := range s.handlersOfEvent[started.EventID] {
		if other != started && other.DeliveryID == started.DeliveryID && other.Number == started.Number &&
			!other.postponed && !s.excused(byHand, n.unlocked[started.DeliveryID]) {
			s.Violate("expected one handler for attempt %d of delivery %s; saw a second one start",
				started.Number, started.DeliveryID)
			return // an engine that spins has thousands of earlier ones
		}
	}
}

func (n *numberingChecker) Observe(s *State, event *journal.Event) {
	if c := s.Attempt; c != nil && event.Process == 0 && c.Before != nil && c.Before.Token != "" && c.After.Token == "" {
		n.unlocked[c.After.DeliveryID] = true
	}
	if event.Kind == journal.HandlerStarted {
		n.checkStart(s, s.Handlers[len(s.Handlers)-1])
	}
	if c := s.Delivery; c != nil && c.After.Terminal() && c.After.retry.after > 0 &&
		int64(len(s.AttemptsOf(c.After.ID))) <= c.After.retry.after {
		s.Violate("expected a next attempt for retried delivery %s; saw it complete without one", c.After.ID)
	}
	if c := s.Delivery; c != nil && c.Before != nil && !c.Before.Terminal() && c.After.Status == "error" {
		checkRetriesRanOut(s, c.After, event.Process)
	}
	if s.repaired.missing != nothingMissing {
		checkNextAttemptInTime(s, s.repaired)
	}
	if s.Attempt == nil {
		return
	}
	checkDueDate(s, s.Attempt, event)
	checkSkipIsObeyed(s, s.Attempt, event)
	now := s.Attempt.After
	if before := s.Attempt.Before; before != nil {
		if before.Status == "pending" && now.Status == "error" {
			checkAdvice(s, now, event.Process)
		}
		if before.Token == "" && now.Token != "" && s.latestFor(now.StartedAt) < now.Due {
			s.Violate("expected attempt %d of delivery %s to wait for its backoff; "+
				"saw it claimed %v early",
				now.Number, now.DeliveryID, now.Due-s.Now)
		}
		return
	}
	delivery := s.DeliveryOf(now.DeliveryID)
	earlier := s.AttemptsOf(now.DeliveryID)
	earlier = earlier[:len(earlier)-1]
	forgotten := slices.ContainsFunc(earlier, func(other *Attempt) bool { return other.Number == now.Number && other.Gone })
	// While a policy changes, one process can fail a delivery that another retries.
	subscription := s.SubscriptionOf(now.Group, now.Topic)
	disputed := subscription != nil && len(s.policies(subscription, event.Process)) > 1
	if delivery != nil && (delivery.Gone || delivery.Terminal() && forgotten || delivery.Status == "error" && disputed) {
		n.leftovers = append(n.leftovers, now)
		return
	}
	if now.Number > 1 || len(earlier) > 0 {
		s.checked()
	}
	if int(now.Number) != len(earlier)+1 {
		s.Violate("expected exactly one next attempt for delivery %s, which has %d; "+
			"saw one numbered %d",
			now.DeliveryID, len(earlier), now.Number)
	} else if len(earlier) > 0 && earlier[len(earlier)-1].Status != "error" {
		s.Violate("expected a retry only after a failure; "+
			"saw delivery %s get attempt %d while attempt %d is %s",
			now.DeliveryID, now.Number, now.Number-1, earlier[len(earlier)-1].Status)
	}
	if delivery != nil && delivery.retry.grants(now) {
		if now.Due != delivery.retry.at && now.Code != "skipped" { // a skip in its key's queue creates it ended
			s.Violate("expected the retry of delivery %s to be due at %v; saw %v",
				now.DeliveryID, delivery.retry.at, now.Due)
		}
	} else if subscription != nil && !completesSkip(s.Attempt, event) {
		checkPolicy(s, s.policies(subscription, event.Process), earlier, now, event.Process)
	}
	if delivery == nil {
		s.Violate("expected attempt %d to belong to a delivery; saw that delivery %s never existed",
			now.Number, now.DeliveryID)
	} else if delivery.Terminal() {
		s.Violate("expected no attempt after completion; "+
			"saw attempt %d for delivery %s, which completed as %s",
			now.Number, now.DeliveryID, delivery.Status)
	}
}

// checkRetriesRanOut judges a delivery that the process has just failed.
func checkRetriesRanOut(s *State, delivery *Delivery, process int) {
	last := s.finalAttempt(delivery, process)
	subscription := s.SubscriptionOf(delivery.Group, delivery.Topic)
	if last != nil && last.skipRequested && last.Code != "skipped" {
		s.Violate("expected delivery %s to end as skipped, as an operator has asked; saw it fail", delivery.ID)
	}
	if last == nil || subscription == nil || !subscription.mayRetry(last) {
		return
	}
	s.checked()
	if !slices.ContainsFunc(s.policies(subscription, process), func(p Policy) bool { return last.Number > p.MaxRetries }) {
		s.Violate("expected exactly one next attempt after attempt %d of delivery %s, whose policy has %d retries; "+
			"saw the delivery fail without one",
			last.Number, delivery.ID, subscription.MaxRetries)
	}
}

// mayRetry reports whether only the number of retries decides if the attempt's failure is final.
func (sub *Subscription) mayRetry(attempt *Attempt) bool {
	return !sub.AtMostOnce && attempt.Code != "event_expired" && !attempt.advice.permanent
}

// checkNextAttemptInTime judges a partial state whose repair leads to a next attempt.
func checkNextAttemptInTime(s *State, p partialState) {
	overdue := s.overdue(p)
	if overdue == "" {
		return
	}
	if previous := s.awaitsNextAttempt(p); previous != nil {
		s.checked()
		s.Violate("expected exactly one next attempt after attempt %d of delivery %s %s",
			previous.Number, previous.DeliveryID, overdue)
	}
}

// awaitsNextAttempt returns the failed or lost attempt whose successor the state withholds, or nil.
func (s *State) awaitsNextAttempt(p partialState) *Attempt {
	subscription := s.SubscriptionOf(p.group, p.topic)
	switch {
	case subscription == nil, p.missing == missingEnd:
		return nil
	case p.attempt != nil:
		if subscription.mayRetry(p.attempt) && p.attempt.Number <= subscription.MaxRetries {
			return p.attempt
		}
		return nil
	case p.delivery != nil && p.delivery.retry.after > 0: // an operator has granted it
		return s.AttemptsOf(p.delivery.ID)[p.delivery.retry.after-1]
	}
	// The first attempt of a group is the next one for an event that it has taken over.
	for old := range s.predecessorsOf(subscription) {
		for _, attempt := range slices.Backward(s.Attempts) {
			hasRun := attempt.Status == "error" || attempt.Token != ""
			if attempt.Group == old.Group && attempt.EventID == p.event && hasRun {
				return attempt
			}
		}
	}
	return nil
}

// checkPolicy checks a new attempt's number and backoff. It must satisfy one of the policies.
func checkPolicy(s *State, policies []Policy, earlier []*Attempt, now *Attempt, process int) {
	leeway := s.backoffLeeway(earlier, now, process)
	problem := ""
	for i := len(policies) - 1; i >= 0; i-- { // the current policy is checked last, and reported
		if problem = policies[i].violation(earlier, now, leeway); problem == "" {
			return
		}
	}
	s.Violate("%s", problem)
}

// backoffLeeway is how much later than the failure plus the backoff a retry may be due. The
// protocol lets the backoff begin at any time from the failure to the creation of the retry, and
// the engine begins it at the failure. From the second attempt on, worker_lost may add a jitter of
// up to one lock timeout.
func (s *State) backoffLeeway(earlier []*Attempt, retry *Attempt, process int) (leeway time.Duration) {
	if len(earlier) == 0 {
		return 0
	}
	failed := earlier[len(earlier)-1]
	if !s.reportsEngine(process) {
		leeway = max(0, retry.CreatedAt-failed.EndedAt)
	}
	if len(earlier) > 1 && failed.Code == "worker_lost" {
		leeway += s.longestLease()
	}
	return leeway
}

// quickRetries is how many retries of a policy without a limit may wait less than a second.
const quickRetries = 25

// violation explains how the attempt breaks the policy, or returns "".
func (p Policy) violation(earlier []*Attempt, now *Attempt, leeway time.Duration) string {
	if now.Number > p.MaxRetries+1 {
		return fmt.Sprintf("expected at most %d retries of delivery %s; saw attempt %d",
			p.MaxRetries, now.DeliveryID, now.Number)
	}
	n := len(earlier)
	if n == 0 {
		return ""
	}
	wait, longest := p.backoff(n)
	switch advised := earlier[n-1].advice; {
	case advised.permanent:
		return fmt.Sprintf("expected no retry of delivery %s after a permanent error; saw attempt %d",
			now.DeliveryID, now.Number)
	case advised.hasDelay:
		wait, longest = advised.delay, advised.delay
	}
	if p.MaxRetries == engine.NoRetryLimit && n > quickRetries {
		wait, longest = max(wait, time.Second), max(longest, time.Second)
	}
	if due := (earlier[n-1].EndedAt + wait).Truncate(time.Millisecond); now.Due < due || now.Due > due+longest-wait+leeway {
		return fmt.Sprintf("expected attempt %d of delivery %s to be due at %v, after a backoff of %v to %v; saw %v",
			now.Number, now.DeliveryID, due, wait, longest, now.Due)
	}
	return ""
}

// backoff returns the bounds of the wait after attempt n: up to a quarter more than the policy's
// delay, or at the cap up to a fifth less.
func (p Policy) backoff(n int) (shortest, longest time.Duration) {
	delay := float64(p.RetryDelay) * min(math.Pow(p.Multiplier, float64(n-1)), math.MaxFloat32)
	shortest = time.Duration(min(delay, float64(p.MaxDelay/5*4)))
	return shortest.Truncate(time.Millisecond), time.Duration(min(1.25*delay, float64(p.MaxDelay))) + time.Millisecond
}

func (n *numberingChecker) Finish(s *State) {
	for _, p := range s.remainingPartialStates() {
		checkNextAttemptInTime(s, p)
	}
	for _, leftover := range n.leftovers {
		for _, h := range s.Handlers {
			if h.DeliveryID != leftover.DeliveryID || h.Number != leftover.Number {
				continue
			}
			// A delivery that an operator has removed has no end.
			if h.Started > s.DeliveryOf(h.DeliveryID).Ended && h.Started >= leftover.dueSince {
				s.Violate("expected no handler to run for a removed delivery; "+
					"saw one for attempt %d of delivery %s",
					leftover.Number, leftover.DeliveryID)
			}
		}
	}
}
