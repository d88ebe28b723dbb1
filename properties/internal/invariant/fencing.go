package invariant

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Fencing covers renewing, releasing, completing, starting the handler and moving the cursor. Only
// an expired lease is taken over or reaped, and its handler is cancelled first. Cursors never move
// back. A replica writes only for its own group and topics. The exception is the collector,
// which any engine runs. An operator holds no lease, and so can skip only an attempt that has none.
// A group may pause the one that it replaces, and starts no event whose handler there still holds
// its lease.
var fencing = Property{
	ID: "I3", Name: "fencing",
	Statement:     "Fencing: only the current holder of a lease can act under it.",
	SkipsCommands: true,
	New: func() Checker {
		return fencingChecker{completing: map[leaseID]bool{}, unlocked: map[string][]Attempt{}}
	},
}

type fencingChecker struct {
	completing map[leaseID]bool // the leases under which an outcome was sent
	// unlocked has the attempts whose lease was removed by hand, as they were, by their delivery.
	unlocked map[string][]Attempt
}

// wasGranted reports whether a handler's process has a lease, as far as it can know. It learns of
// an unlock only by its next write.
func (f fencingChecker) wasGranted(s *State, h *Handler, at time.Duration) bool {
	return s.heldLease(h, at) || slices.ContainsFunc(f.unlocked[h.DeliveryID], func(a Attempt) bool {
		by := s.Claimer(a.Token)
		return a.Number == h.Number && a.LockedUntil > at && by.Process == h.Process && by.Life == h.Life
	})
}

type leaseID struct{ attempt, token string }

func isCompletion(point string) bool {
	return point == string(protocol.AttemptSucceed) || point == string(protocol.AttemptFail)
}

func (f fencingChecker) Observe(s *State, event *journal.Event) {
	f.checkMember(s, event)
	if request, ok := event.Data.(*journal.Question); ok && isCompletion(request.Point) {
		f.completing[leaseID{request.Key, request.Token}] = true
	}
	if event.Kind == journal.HandlerStarted {
		checkLeaseOfReplacedGroup(s, s.Handlers[len(s.Handlers)-1])
		// A real process can be frozen, or stall, between its lease check and the start.
		stopped := !s.exact() && s.Frozen(event.Process)
		stalled := !s.exact() && s.stalledSince(event.Process, s.Now)
		if h := s.Running(event); h != nil && s.checkedUnless(byFreeze, stopped) &&
			!f.wasGranted(s, h, s.earliest(s.Now)) && !s.excused(byStall, stalled) && !s.excused(byClock, s.wasReapedEarly(h)) {
			s.Violate("expected handlers to start only under a lease; "+
				"saw %s start attempt %d of delivery %s without holding its lease",
				s.Journal.ProcessName(event.Process), h.Number, h.DeliveryID)
		}
		return
	}
	if c := s.Subscription; c != nil && c.Before != nil && event.Process != 0 {
		checkTopic(s, c, event)
	}
	if s.Attempt == nil || s.Attempt.Before == nil {
		return
	}
	if event.Process == 0 { // the fault injector, not the engine
		if c := s.Attempt; c.Before.Token != "" && c.After.Token == "" {
			f.unlocked[c.Before.DeliveryID] = append(f.unlocked[c.Before.DeliveryID], *c.Before)
		}
		return
	}
	if s.Attempt.Before.Status != "pending" {
		checkEnded(s, s.Attempt, event)
		return
	}
	if requestsSkip(s.Attempt, event) {
		return
	}
	s.checked()
	before, now := s.Attempt.Before, s.Attempt.After
	if before.Token == "" {
		f.checkHandOff(s, now, event)
		if now.Status != "pending" && !leftover(now) && !skipped(s.Attempt, event) {
			s.Violate("expected only a lease holder to complete an attempt; "+
				"saw %s complete attempt %d of delivery %s (%s), which is not leased",
				s.Journal.ProcessName(event.Process), now.Number, now.DeliveryID, pointOf(event))
		}
		return
	}
	holder, holds := s.Claimer(before.Token), s.holds(before.Token, event)
	writer := s.Journal.ProcessName(event.Process)
	switch {
	case now.Code == "worker_lost" && holds && isCompletion(pointOf(event)) && f.completing[leaseID{now.ID, before.Token}]:
		// The worker itself gave up; I14 checks that it had a reason.
	case now.Code == "worker_lost":
		checkCancelled(s, before)
		if before.LockedUntil > s.latestFor(now.EndedAt) {
			s.Violate("expected only expired leases to be reaped; "+
				"saw %s reap attempt %d of delivery %s with %v left",
				writer, now.Number, now.DeliveryID, before.LockedUntil-s.Now)
		}
	case now.Token != "" && now.Token != before.Token:
		s.Violate("expected claims to skip leased attempts; saw %s take attempt %d of delivery %s",
			writer, now.Number, now.DeliveryID)
	case leftover(now) && before.LockedUntil <= s.latest(s.Now):
		// Its claimer is gone.
	case !holds:
		s.Violate("expected a stale write to be fenced off; "+
			"saw %s write attempt %d of delivery %s (%s), whose lease is held by %s",
			writer, now.Number, now.DeliveryID, pointOf(event), s.Journal.ProcessName(holder.Process))
	case now.Token == "" && s.exact() && s.hasRunningHandler(before):
		// The process holds the lease, but the write belongs to one of its earlier leases.
		s.Violate("expected a stale write to be fenced off; "+
			"saw %s unlock attempt %d of delivery %s (%s) while its handler runs",
			writer, now.Number, now.DeliveryID, pointOf(event))
	case now.Status != "pending" && !f.completing[leaseID{now.ID, before.Token}]:
		s.Violate("expected only the claimer to complete an attempt; "+
			"saw %s complete attempt %d of delivery %s without its current token",
			writer, now.Number, now.DeliveryID)
	}
}

func checkLeaseOfReplacedGroup(s *State, started *Handler) {
	for other := range s.awaitedHandlers(started) {
		if other.EventID == started.EventID && s.hasKeptLease(other) {
			s.Violate("expected only the lease's holder to run event %s; saw group %s start it while %s of group %s holds the lease",
				started.EventID, started.Group, s.Journal.ProcessName(other.Process), other.Group)
		}
	}
}

// hasKeptLease takes a handler of a replaced group. A takeover cannot wait for a zombie that renews
// its expired lease afterwards.
func (s *State) hasKeptLease(h *Handler) bool {
	lapsed := func(a *Attempt) bool { return a.Number == h.Number && a.lapsed }
	return !h.Ended && s.heldLease(h, s.latest(s.Now)) && !slices.ContainsFunc(s.AttemptsOf(h.DeliveryID), lapsed)
}

// checkEnded checks a write to an attempt that has ended, and with it its lease.
func checkEnded(s *State, c *Change[Attempt], event *journal.Event) {
	replaced := c.After.Status != c.Before.Status || c.After.Code != c.Before.Code
	if replaced && isCompletion(pointOf(event)) {
		s.Violate("expected a stale write to be fenced off; "+
			"saw %s complete attempt %d of delivery %s (%s), whose lease has ended",
			s.Journal.ProcessName(event.Process), c.After.Number, c.After.DeliveryID, pointOf(event))
	}
}

// hasRunningHandler reports whether a handler runs, uncancelled, under the attempt's lease.
func (s *State) hasRunningHandler(attempt *Attempt) bool {
	h := s.currentHandler(attempt)
	return h != nil && h.token == attempt.Token && !h.Ended && !h.Cancelled
}

// pointOf returns the protocol step that made the write.
func pointOf(event *journal.Event) string {
	write := event.Data.(*journal.Write)
	return protocol.StepOfWrite(write.Point, write.Document)
}

// checkMember checks that a process writes only for its own group and topics.
func (f fencingChecker) checkMember(s *State, event *journal.Event) {
	check := func(what, group, topic string) {
		if !s.Member(s.Author(event), group, topic) {
			s.Violate("expected writes only from subscribers; "+
				"saw %s write %s of group %s (%s) without subscribing to topic %s",
				s.Journal.ProcessName(event.Process), what, group, pointOf(event), topic)
		}
	}
	switch {
	case event.Process == 0, event.Kind == journal.Wrote && operatorStep(event): // not a replica
	case event.Kind != journal.Wrote, isRetention(event.Data.(*journal.Write)), pointOf(event) == string(protocol.CollectGap):
	case s.Subscription != nil && pointOf(event) == string(protocol.SubscriptionRetire):
		check("the predecessor", s.Subscription.After.successor, "")
	case s.Delivery != nil && pointOf(event) == string(protocol.SubscriptionInherit): // within Subscribe
		copied := s.Delivery.After
		if s.originOf(copied.Group, copied.Topic) == copied.Group && s.SubscriptionOf(copied.Group, copied.Topic) == nil {
			s.Violate("expected a takeover to copy only its own topic; saw group %s get a delivery of topic %s", copied.Group, copied.Topic)
		}
		check("a delivery", copied.Group, "")
	case s.Delivery != nil:
		check("a delivery", s.Delivery.After.Group, s.Delivery.After.Topic)
	case s.Attempt != nil:
		check("an attempt", s.Attempt.After.Group, s.Attempt.After.Topic)
	case s.Subscription != nil:
		// The document is written before Subscribe returns, so the topic is not checked.
		check("the subscription", s.Subscription.After.Group, "")
	}
}

// checkTopic checks a topic's leases and cursor.
func checkTopic(s *State, c *Change[Subscription], event *journal.Event) {
	writer := s.Journal.ProcessName(event.Process)
	for _, lease := range []struct {
		name        string
		before, now Lease
	}{
		{"ordering", c.Before.Order, c.After.Order},
		{"discovery", c.Before.Discovery, c.After.Discovery},
	} {
		taken := lease.now.Token != "" && lease.now.Token != lease.before.Token
		switch holds := s.holds(lease.before.Token, event); {
		case taken && lease.before.Until > s.latest(s.Now):
			s.Violate("expected only expired leases to be taken over; "+
				"saw %s take the %s lease of topic %s with %v left",
				writer, lease.name, c.After.Topic, lease.before.Until-s.Now)
		case !taken && lease.now != lease.before && !holds && !movesUnleasedCursor(s, c):
			s.Violate("expected only the holder to renew or release a lease; "+
				"saw %s change the %s lease of topic %s (%s)",
				writer, lease.name, c.After.Topic, pointOf(event))
		}
	}
	switch before, now := c.Before.Cursors, c.After.Cursors; {
	case now == before:
	case now.Sequenced.Before(before.Sequenced), now.Legacy.Before(before.Legacy):
		s.Violate("expected cursors to move forward; saw %s move the cursor of topic %s back",
			writer, c.After.Topic)
	case !s.holds(c.Before.Discovery.Token, event) && !movesUnleasedCursor(s, c):
		s.Violate("expected only the holder of the discovery lease to move a cursor; "+
			"saw %s move that of topic %s",
			writer, c.After.Topic)
	}
}

// movesUnleasedCursor reports whether the cursor moves while the discovery lease is free or
// expired. The write must also clear the former holder's token.
func movesUnleasedCursor(s *State, c *Change[Subscription]) bool {
	return c.After.Cursors != c.Before.Cursors && c.Before.Discovery.Until <= s.latest(s.Now) && c.After.Discovery == Lease{}
}

// holds reports whether the token belongs to the process incarnation that caused the event.
func (s *State) holds(token string, event *journal.Event) bool {
	holder, author := s.Claimer(token), s.Author(event)
	return token != "" && holder.Process == author.Process && holder.Life == author.Life
}

// checkCancelled checks that the context of a reaped attempt's handler was cancelled first, unless
// its process is frozen, or stalled during the lease. Only the engine's handlers have a context: a
// handler of Pulse cannot be cancelled, and only the fence on its outcome stops it.
func checkCancelled(s *State, attempt *Attempt) {
	for _, h := range s.unendedHandlers {
		if h.DeliveryID == attempt.DeliveryID && h.Number == attempt.Number && !h.Cancelled && s.reportsEngine(h.Process) &&
			!s.excused(byFreeze, s.Frozen(h.Process)) && !s.excused(byClock, s.clockIsAhead()) &&
			!s.excused(byStall, s.stalledBetween(h.Process, attempt.LockedUntil-s.longestLease(), attempt.LockedUntil)) {
			s.Violate("expected the handler to be cancelled before attempt %d of delivery %s is reaped; "+
				"saw it still running in %s",
				attempt.Number, attempt.DeliveryID, s.Journal.ProcessName(h.Process))
		}
	}
}

// leftover reports whether the attempt was closed because its delivery was complete or missing. I14
// checks that this was true.
func leftover(attempt *Attempt) bool {
	return attempt.Code == "delivery_missing" || attempt.Code == "delivery_already_terminal"
}

func (fencingChecker) Finish(*State) {}

// checkHandOff checks that a hand-off leases the next attempt only while the lease of the one
// before lasts. A later one belongs to no worker, and costs an at-most-once event its only attempt.
func (f fencingChecker) checkHandOff(s *State, next *Attempt, event *journal.Event) {
	if next.Token == "" || event.Data.(*journal.Write).Point != string(protocol.OrderHandoff) {
		return
	}
	for _, a := range s.Attempts {
		isBefore := a.ID != next.ID && a.Topic == next.Topic && a.Group == next.Group && (a.StartedAt <= next.StartedAt || s.jump > 0)
		isUnlocked := len(f.unlocked[a.DeliveryID]) > 0 // by hand, which hides its lease
		if isBefore && (isUnlocked || a.Gone || (s.Claimer(a.Token) == s.Author(event) && a.LockedUntil > s.earliest(next.StartedAt))) {
			return
		}
	}
	if s.exact() {
		s.Violate("expected a hand-off to claim only under its worker's lease; saw it lease attempt %d of delivery %s after that had ended",
			next.Number, next.DeliveryID)
	}
}
