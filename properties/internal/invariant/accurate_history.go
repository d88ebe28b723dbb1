package invariant

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/sim"
)

// A delivery completes as its last attempt did. A process loses a lease or reports an error only
// if a fault of its own allows that. The engine never panics.
// An operator's action records who did it and why. A snooze, or an interruption by Close, is not
// recorded as a failure.
var truth = Property{
	ID: "I14", Name: "truth",
	Statement:     "Handlers get what was published, and the history records what they really did.",
	SkipsCommands: true,
	New:           func() Checker { return &truthChecker{closing: map[int]bool{}} },
}

type truthChecker struct {
	closing  map[int]bool // processes in which Close was called
	reported []report     // errors that nothing has explained so far
}

// report is an error. A fault of its process from since on explains it. A real process can report
// one before the journal has the fault.
type report struct {
	*journal.Event
	since time.Duration
}

func (h *truthChecker) Observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.ErrorReported:
		// A call that Close interrupts returns ErrClosed. That is its result, and no failure.
		interrupted := h.closing[event.Process] && causeClosed.begins(event.Data.(*journal.Problem).Error)
		isAskedFor := causeUndiscovered.in(event.Data.(*journal.Problem).Error) && s.mayMissEvents(event.Process)
		if !interrupted && !isTrueWarning(s, event) && !s.excused(byOption, isAskedFor) && !s.excused(byStall, s.stallMayCauseError(event.Process)) {
			h.reported = append(h.reported, report{event, s.errorsSince(event.Process)})
		}
		if problem := event.Data.(*journal.Problem).Error; causeEnginePanic.in(problem) ||
			causeWrongPayload.begins(problem) && s.deposed < s.Now { // otherwise it may be reading from a deposed primary
			s.Violate("expected no panic or corrupt event in %s; saw %s",
				s.Journal.ProcessName(event.Process), problem)
		}
		checkFencedOut(s, event)
	case journal.ProcessClosing, journal.EngineClosing:
		h.closing[event.Process] = true
	case journal.ProcessDied:
		delete(h.closing, event.Process)
		reason := event.Data.(*journal.End).Reason
		// What a user's main function returns is no report of the engine.
		if reason == sim.DiedByExit && slices.Contains(s.Journal.Ordinary, event.Process) {
			h.reported = slices.DeleteFunc(h.reported, func(r report) bool { return r.Process == event.Process && r.Step == event.Step })
		}
	case journal.Wrote:
		checkRecorded(s, event)
	case journal.HandlerEnded:
		checkTimeout(s, event)
		if ended := event.Data.(*journal.Attempt); causeWrongPayload.begins(ended.Error) {
			s.Violate("expected the handler to get event %s as published; saw %s",
				ended.Event, ended.Error)
		}
	case journal.HandlerCancelled:
		checkTimeout(s, event)
		checkCause(s, event.Process, event.Data.(*journal.Attempt))
	}
	if c := s.Attempt; c != nil && c.Before != nil && c.Before.Status == "pending" && c.After.Status != "pending" {
		checkAttempt(s, c.After, event)
	}
	if c := s.Attempt; c != nil {
		checkDates(s, c)
	}
	if c := s.Delivery; c != nil && c.Before != nil && !c.Before.Terminal() && c.After.Terminal() {
		checkDelivery(s, c.After, event.Process)
	}
}

// transactionLifetime is after how long MongoDB aborts a transaction by default.
const transactionLifetime = time.Minute

// holdsItsKey matches a guard's warning of a function that does not return.
var holdsItsKey = regexp.MustCompile(`the function of \S+ has run for (\S+), and holds its key`)

// isTrueWarning reports whether an error only describes what the user has done: a handler has
// run for that long or has outlasted its transaction, another handler of the event runs or has just
// ended while this one waits, or an operator has removed a group whose replica still runs.
func isTrueWarning(s *State, report *journal.Event) bool {
	text := report.Data.(*journal.Problem).Error
	if strings.Contains(text, "was deleted; it is stored again") {
		return slices.ContainsFunc(s.Subscriptions, func(sub *Subscription) bool { return sub.removed && strings.Contains(text, sub.Group+" ") })
	}
	if match := holdsItsKey.FindStringSubmatch(text); match != nil {
		span, err := time.ParseDuration(match[1])
		return err == nil && slices.ContainsFunc(s.unendedHandlers, func(h *Handler) bool {
			return h.Process == report.Process && s.Now-h.Started >= span-s.driftOver(span)-time.Second/2 // it is rounded
		})
	}
	if waitsForClaim.MatchString(text) && strings.Contains(text, "is already in use") { // two transactions create a collection
		return len(s.Handlers) > 1
	}
	if h := s.Running(report); h != nil && strings.Contains(text, "NoSuchTransaction") && s.Now-h.Started >= transactionLifetime {
		return true
	}
	running := 0
	if waitsForClaim.MatchString(text) {
		for _, h := range s.Handlers {
			if strings.Contains(text, h.EventID) && (!h.Ended || (h.Returned && h.Process != report.Process && s.Now-h.returnedAt < s.longestLease())) {
				running++
			}
		}
	}
	return running > 1
}

// mayMissEvents reports whether the process can have to report events that have expired: its group
// has asked for that, or Pulse has published with a TTL.
func (s *State) mayMissEvents(process int) bool {
	return slices.ContainsFunc(s.enginesOf(process), func(e *Engine) bool { return s.hasAskedForLoss(e.Group) }) ||
		slices.ContainsFunc(s.Events, func(e *Event) bool { return e.hadTTL })
}

// checkFencedOut checks that a success that is reported as fenced out was not recorded. The user
// would expect a duplicate that never comes.
func checkFencedOut(s *State, event *journal.Event) {
	report := event.Data.(*journal.Problem).Error
	if !causeLeaseLost.in(report) {
		return
	}
	for _, a := range s.Attempts {
		if a.Status != "success" || a.Gone || !s.holds(a.Token, event) ||
			!strings.Contains(report, fmt.Sprintf("attempt %d of delivery %s: its success was fenced out", a.Number, a.DeliveryID)) {
			continue
		}
		// A former primary may not show the success, and an unlocked attempt may have run twice.
		uncertain := s.databaseFaultedSince(a.CreatedAt)
		if !s.excused(byInexactTime, !s.exact()) && s.checkedUnless(byFault, uncertain) {
			s.Violate("expected no report of a lost lease for attempt %d of delivery %s, whose success is recorded; saw %s",
				a.Number, a.DeliveryID, report)
		}
	}
}

// checkCause checks that a handler is cancelled for a lost lease only after a fault.
func checkCause(s *State, process int, cancelled *journal.Attempt) {
	if causeLeaseLost.in(cancelled.Error) && !leaseLossExcused(s, process, s.Now) {
		s.Violate("expected attempt %d of delivery %s to keep its lease; "+
			"saw it cancelled in %s, whose faults cannot cost a lease",
			cancelled.Number, cancelled.Delivery, s.Journal.ProcessName(process))
	}
}

// leaseLossExcused reports whether a stall or a fault explains a lease that was lost at that time.
func leaseLossExcused(s *State, process int, at time.Duration) bool {
	return s.excused(byFault, s.mayLoseLease(process, at)) ||
		s.excused(byStall, s.stallMayCostLease(process, at))
}

// checkDates checks an attempt's creation, lease and heartbeat times.
func checkDates(s *State, c *Change[Attempt]) {
	before, now := cmp.Or(c.Before, &Attempt{}), c.After
	delivery := s.DeliveryOf(now.DeliveryID)
	switch {
	case c.Before == nil && delivery != nil && now.CreatedAt < delivery.CreatedAt-time.Hour-s.setBack: // a reply can be late
		s.Violate("expected attempt %d to be no older than delivery %s; "+
			"saw creation times of %v and %v",
			now.Number, now.DeliveryID, now.CreatedAt, delivery.CreatedAt)
	case now.Token == "" && now.LockedUntil != 0:
		s.Violate("expected no lease on unclaimed attempt %d of delivery %s; saw one until %v",
			now.Number, now.DeliveryID, now.LockedUntil)
	case now.Token == "":
	case now.LockedUntil > s.latest(s.Now)+s.setBack+s.longestLease():
		s.Violate("expected attempt %d of delivery %s to be leased for at most a lock timeout; "+
			"saw a lease until %v",
			now.Number, now.DeliveryID, now.LockedUntil)
	case now.Token != before.Token:
		if now.StartedAt != now.LockedAt || now.LockedAt != now.HeartbeatAt {
			s.Violate("expected one claim time on attempt %d of delivery %s; "+
				"saw startedAt %v, lockedAt %v and heartbeatAt %v",
				now.Number, now.DeliveryID, now.StartedAt, now.LockedAt, now.HeartbeatAt)
		}
	case now.LockedUntil > before.LockedUntil && now.HeartbeatAt <= before.HeartbeatAt &&
		s.Now.Truncate(time.Millisecond) > s.latest(before.HeartbeatAt) && !s.databaseFaultedSince(before.HeartbeatAt-s.setBack):
		s.Violate("expected a renewal of attempt %d of delivery %s to advance heartbeatAt; "+
			"saw it stay at %v",
			now.Number, now.DeliveryID, now.HeartbeatAt)
	}
}

func checkAttempt(s *State, attempt *Attempt, event *journal.Event) {
	s.checked()
	if attempt.Token != "" && attempt.Took != attempt.EndedAt-attempt.StartedAt {
		s.Violate("expected attempt %[1]d of delivery %[2]s to record a duration of %[4]v; saw %[3]v",
			attempt.Number, attempt.DeliveryID, attempt.Took, attempt.EndedAt-attempt.StartedAt)
	}
	last := s.currentHandler(attempt)
	checkFailureIsDue(s, attempt, last, event)
	switch {
	case attempt.Status == "success":
		if !slices.ContainsFunc(s.handlersOfEvent[attempt.EventID], attempt.succeededIn) { // an unlock lets a second one start
			s.Violate("expected a successful handler, as attempt %d of delivery %s is recorded as a success; "+
				"saw none",
				attempt.Number, attempt.DeliveryID)
		}
	case attempt.Code == "handler_error":
		if last == nil || !last.Returned || last.Error == "" {
			s.Violate("expected a failed handler, as attempt %d of delivery %s is recorded as handler_error; "+
				"saw none",
				attempt.Number, attempt.DeliveryID)
		} else if advised, known := parseAdvice(last.Error); known && advised != attempt.advice {
			s.Violate("expected attempt %d of delivery %s to record the retry advice of %q; saw %+v",
				attempt.Number, attempt.DeliveryID, last.Error, attempt.advice)
		} else if last.Cancelled && !snoozesAfterSkip(attempt, last) {
			s.Violate("expected attempt %d of delivery %s to record why its handler was cancelled; "+
				"saw handler_error",
				attempt.Number, attempt.DeliveryID)
		}
	case attempt.Code == "handler_timeout":
		if last == nil || last.Error == "" || !causeTimeout.begins(last.cause) {
			s.Violate("expected a handler that failed after its timeout, as attempt %d of delivery %s records; saw none",
				attempt.Number, attempt.DeliveryID)
		}
	case attempt.Code == "worker_lost":
		holder := s.Claimer(attempt.Token)
		gaveUp := holder.Process == event.Process && isCompletion(pointOf(event))
		if gaveUp && (last == nil || !last.Cancelled || last.Error == "") {
			s.Violate("expected attempt %d of delivery %s to record its handler's outcome; "+
				"saw %s give it up",
				attempt.Number, attempt.DeliveryID, s.Journal.ProcessName(holder.Process))
		}
		// A worker that gives up was cancelled, which checkCause has judged. The lease's date may
		// be from a clock that was ahead.
		if !gaveUp && s.Life(holder.Process) == holder.Life &&
			!leaseLossExcused(s, holder.Process, s.Attempt.Before.LockedUntil-s.setBack) {
			s.Violate("expected attempt %d of delivery %s to keep its lease; "+
				"saw worker_lost, though the faults of %s cannot cost a lease",
				attempt.Number, attempt.DeliveryID, s.Journal.ProcessName(holder.Process))
		}
	case attempt.Code == "event_expired":
		stored := s.EventOf(attempt.EventID)
		isBack := stored != nil && stored.wasDeleted && s.latest(stored.Stored) >= attempt.StartedAt // since the worker has looked
		if stored != nil && !stored.Gone && !isBack {
			s.Violate("expected event_expired on attempt %d of delivery %s only for a missing event; "+
				"saw event %s stored",
				attempt.Number, attempt.DeliveryID, attempt.EventID)
		}
		if last != nil {
			s.Violate("expected no handler for attempt %d of delivery %s, recorded as event_expired; "+
				"saw one run",
				attempt.Number, attempt.DeliveryID)
		}
	case leftover(attempt):
		if delivery := s.DeliveryOf(attempt.DeliveryID); delivery != nil && !delivery.Gone && !delivery.Terminal() {
			s.Violate("expected attempt %d of pending delivery %s to run; saw it discarded as orphaned",
				attempt.Number, attempt.DeliveryID)
		}
	case attempt.Code == "":
		s.Violate("expected an error code on failed attempt %d of delivery %s; saw none",
			attempt.Number, attempt.DeliveryID)
	}
}

func (a *Attempt) succeededIn(h *Handler) bool {
	return h.DeliveryID == a.DeliveryID && h.Number == a.Number && h.Returned && h.Error == ""
}

func checkDelivery(s *State, delivery *Delivery, process int) {
	last := s.finalAttempt(delivery, process)
	if last == nil {
		s.Violate("expected an attempt before delivery %s completes as %s; saw none",
			delivery.ID, delivery.Status)
		return
	}
	if last.Status != delivery.Status {
		s.Violate("expected delivery %s to complete as its last attempt did; "+
			"saw %s after an attempt that is %s",
			delivery.ID, delivery.Status, last.Status)
	}
}

func (h *truthChecker) Finish(s *State) {
	for _, event := range h.reported {
		if s.excused(byFault, s.faultExplains(event.Event, event.since)) {
			continue
		}
		s.Violate("expected no error without a fault; saw %s report one at step %d: %s",
			s.Journal.ProcessName(event.Process), event.Step, event.Data.(*journal.Problem).Error)
	}
}
