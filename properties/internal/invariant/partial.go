package invariant

// The partial states that a crash can leave, and the time in which each must be repaired. I2
// requires the repair, and I6 the next attempt that some repairs create.

import (
	"cmp"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// missingWrite is the write that a partial state lacks.
type missingWrite int

const (
	nothingMissing  missingWrite = iota
	missingDelivery              // of a stored event: its discovery was interrupted, or never began
	missingAttempt               // the first of a delivery, or the one that an operator has granted
	missingEnd                   // of a delivery whose attempt has succeeded
	missingFollowUp              // the retry after a failed attempt, or the end of its delivery
	missingReap                  // of an attempt whose lease has expired
)

// partialState is an event whose handling in a group waits for one write.
type partialState struct {
	missing             missingWrite
	group, topic, event string
	delivery            *Delivery // nil for missingDelivery
	attempt             *Attempt  // the one that has ended or is leased; otherwise nil
	since               time.Duration
	step                int // at which it began

	repaired   bool
	repairedAt time.Duration
}

// partialStateOf returns the state of a delivery now.
func (s *State) partialStateOf(d *Delivery) partialState {
	p := partialState{group: d.Group, topic: d.Topic, event: d.EventID, delivery: d, since: s.Now, step: s.step}
	attempts := s.AttemptsOf(d.ID)
	if d.Terminal() {
		return p
	}
	if int64(len(attempts)) <= d.retry.after {
		p.missing = missingAttempt
		return p
	}
	p.attempt = attempts[len(attempts)-1]
	switch {
	case p.attempt.Status == "success":
		p.missing = missingEnd
	case p.attempt.Status == "error":
		p.missing = missingFollowUp
	case p.attempt.Token != "":
		p.missing = missingReap
		p.since = p.attempt.LockedUntil
	}
	return p
}

// lastWrite is the latest step of a delivery, which a report of a missing one names.
type lastWrite struct {
	point   string
	process int
	at      time.Duration
}

// describeLastStep continues a violation about a delivery that has stopped, which may be nil.
func (s *State) describeLastStep(d *Delivery) string {
	if d == nil || d.lastWrite.process == 0 {
		return ""
	}
	w := d.lastWrite
	return fmt.Sprintf("; the last write was %s of %s at %v", w.point, s.Journal.ProcessName(w.process), w.at)
}

// heldByKey reports whether a delivery waits for an earlier one of its ordering key, and otherwise
// since when it has not.
func (s *State) heldByKey(d *Delivery) (freed time.Duration, held bool) {
	sub, event := s.SubscriptionOf(d.Group, d.Topic), s.EventOf(d.EventID)
	if sub == nil || !sub.ByKey || event == nil {
		return 0, false
	}
	for _, other := range s.deliveriesOfKey[event.lane()] {
		if other == d || other.Group != d.Group {
			continue
		}
		// Legacy and stamped events have no guaranteed order, so either may be the head.
		if !d.place.Before(other.place) {
			freed, held = max(freed, other.freedKey), held || other.holdsKey()
		}
	}
	return freed, held
}

// trackPartialStates follows a write to a delivery or to one of its attempts.
func (s *State) trackPartialStates(write lastWrite) {
	var d *Delivery
	switch {
	case s.Delivery != nil:
		d = s.Delivery.After
	case s.Attempt != nil:
		d = s.DeliveryOf(s.Attempt.After.DeliveryID)
	}
	if d == nil {
		return
	}
	d.lastWrite = write
	before, now := s.partial[d.ID], s.partialStateOf(d)
	isSame := before.missing == now.missing && before.attempt == now.attempt
	if isSame && now.missing != missingReap { // a renewal moves the expiry
		return
	}
	s.partial[d.ID] = now
	if before.missing != nothingMissing && !isSame {
		before.repaired = true
		before.repairedAt = s.Now
		s.repaired = before
	}
}

// remainingPartialStates lists the deliveries that wait for a write at the end of the run, and the
// discovery of each event that a group must get. Only then is it known which events those are.
func (s *State) remainingPartialStates() (all []partialState) {
	first := map[groupEvent]*Delivery{}
	for _, d := range s.Deliveries {
		key := groupEvent{d.Group, d.EventID}
		first[key] = cmp.Or(first[key], d)
		if p := s.partial[d.ID]; p.missing != nothingMissing && !d.Gone {
			all = append(all, p)
		}
	}
	for _, event := range s.Events {
		if !event.Acknowledged && s.late(event) { // I1 has the limits of the audit, which finds it
			continue
		}
		for _, subscription := range s.Subscriptions {
			if !s.Deserves(subscription, event) || subscription.paused {
				continue
			}
			p := partialState{
				missing: missingDelivery, group: subscription.Group, topic: event.Topic, event: event.ID,
				since: max(s.publishedBy(event), subscription.since), step: event.step,
			}
			if d := first[groupEvent{p.group, p.event}]; d != nil {
				p.repaired = true
				p.repairedAt = d.Created
			} else if event.Gone { // I1 judges the deletion
				continue
			}
			all = append(all, p)
		}
	}
	return all
}

// followUpPolls is how many polls may pass before a missing write is made, whatever the backlog.
const followUpPolls = 3

// repairTime is how long the write may be missing once faults have stopped.
func (s *State) repairTime(p partialState) time.Duration {
	pace := s.paceOf(p.group)
	poll, lock := pace.poll, pace.lock
	bound := followUpPolls*poll + time.Second
	switch p.missing {
	case missingAttempt, missingEnd:
		bound += s.scanTime(p.group)
	case missingDelivery:
		bound += lock + s.setBack // a dead process may hold the discovery lease
		if s.EventOf(p.event).Position.Legacy() {
			bound += protocol.SweepLeases * lock // if its notification was lost
		}
	}
	return bound
}

// overdue describes a repair that has come too late or not at all, and otherwise returns "". The
// clock restarts at the last fault, and when the group gets a subscriber again. A repair that has
// happened is timed only if the journal's times are exact.
func (s *State) overdue(p partialState) string {
	if p.repaired && !s.exact() {
		return ""
	}
	until := s.servedUntil(p.group, p.topic)
	if p.repaired { // an operator may complete its own action after the last replica has left
		until = min(until, p.repairedAt)
	}
	undisturbed, _ := s.undisturbedSince(p.group)
	since := max(p.since, undisturbed, s.servedSince(p.group, p.topic))
	if p.delivery != nil && until > since {
		freed, held := s.heldByKey(p.delivery)
		if held {
			return ""
		}
		since = max(since, freed)
	}
	took := until - since
	if !p.repaired && took >= 0 && p.step < s.step/2 && s.endedInBusyLoop() { // in which no time passes
		return fmt.Sprintf("once faults had stopped; saw it still missing after %d steps of a busy loop", s.step-p.step)
	}
	if took <= time.Second { // most states last no time
		return ""
	}
	bound := s.repairTime(p)
	if took <= bound+s.slack+s.stallTime(allProcesses, since, until) {
		return ""
	}
	if p.repaired {
		return fmt.Sprintf("within %v of the last fault; saw it take %v", bound, took)
	}
	return fmt.Sprintf("within %v of the last fault; saw it still missing after %v%s", bound, took, s.describeLastStep(p.delivery))
}
