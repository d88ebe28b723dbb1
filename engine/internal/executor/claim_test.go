package executor

import (
	"errors"
	"slices"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

func refusal(code int32) fault {
	return func(func() (store.Reply, error)) (store.Reply, error) { return store.Reply{}, &store.Error{Code: code} }
}

func TestFastPathClaim(t *testing.T) {
	for _, c := range []struct {
		name  string
		whole bool
		fault fault
		sends string
		runs  bool
		err   error
	}{
		{"with the event", true, noFault, "attempt.claim", true, nil},
		{"without the event", false, noFault, "attempt.claim event.read", true, nil},
		{"too late", true, refusal(store.CodeConversionFailure), "attempt.claim", false, nil},
		{"repaired by another", true, refusal(store.CodeDuplicateKey), "attempt.claim", false, nil},
		{"lost reply", true, lostReply, "attempt.claim attempt.release", false, errNetwork},
	} {
		with(t, c.name, unordered, func(r *rig) {
			event, delivery := r.deliver(r.topic)
			event.Whole, r.topic.Running = c.whole, 1
			r.inject(protocol.AttemptClaim, c.fault)
			x, err := r.acquire("owner", wakeup.Ticket{Offer: &wakeup.Offer{Topic: r.topic, Delivery: delivery, Event: event}})
			r.fails(err, c.err, "")
			r.sends(c.sends)
			equal(r, "runs", x != nil && x.event.ID == event.ID, c.runs)
			equal(r, "keeps its slot", r.topic.Running == 1, c.runs)
			equal(r, "counted", r.claims() == 1, c.runs)
			equal(r, "wakes a worker", r.hasTickets(), !c.runs && c.err == nil)
		})
	}
}

func TestAClaimThatIsNoLongerWantedIsReleased(t *testing.T) {
	for name, change := range map[string]func(*rig){
		"unsubscribed": func(r *rig) { r.topic.Subscribed = false },
		"paused":       func(r *rig) { r.topic.Paused = true },
		"closing":      func(r *rig) { r.BeginClosing() },
	} {
		with(t, name, unordered, func(r *rig) {
			r.backlog(r.topic, 1)
			r.inject(protocol.EventRead, after(func() { change(r) }))
			x, err := r.claimUnordered(r.topic, "owner")
			equal(r, "nothing to run", x == nil && err == nil && r.attempt(1).LockToken == "", true)
			r.sent = nil
			if _, _ = r.claimUnordered(r.topic, "owner"); name != "paused" {
				r.sends("")
			}
		})
	}
}

func TestALeftoverIsEndedAndExpires(t *testing.T) {
	for _, workers := range []int{1, 2} {
		with(t, "", unordered, func(r *rig) {
			r.backlog(r.topic, workers)
			r.set(r.Commands.Deliveries, id(1))
			_, errs := r.claimTogether(workers)
			r.fails(errors.Join(errs...), nil, "")
			equal(r, "code", r.attempt(1).ErrorCode, "delivery_missing")
			expiry := document.Get(r.find(r.Commands.History, id(1)), "expiresAt")
			equal(r, "expiry", expiry, any(lifecycle.After(r.attempt(1).EndedAt, time.Hour)))
		})
	}
}

// claimTogether claims with workers that are free at once, and returns how many got an attempt.
func (r *rig) claimTogether(workers int) (claimed int, errs []error) {
	r.topic.Running = workers
	r.together(workers, func(int) {
		x, err := r.claimUnordered(r.topic, "owner")
		if errs = append(errs, err); x != nil {
			claimed++
		}
	})
	return claimed, errs
}

func (r *rig) claimsTogether(workers, want int) {
	r.t.Helper()
	claimed, errs := r.claimTogether(workers)
	r.fails(errors.Join(errs...), nil, "")
	equal(r, "claimed", claimed, want)
}

func TestWorkersShareAClaimOnlyIfOthersMayCome(t *testing.T) {
	for _, c := range []struct {
		running, known, workers int
		first                   store.Point
	}{
		{1, 0, 2, protocol.AttemptClaim}, {1, 1, 1, protocol.AttemptClaim}, {2, 0, 1, protocol.AttemptScan}, {1, 1, 2, protocol.AttemptScan},
	} {
		with(t, "", unordered, func(r *rig) {
			r.backlog(r.topic, 2)
			r.topic.Running, r.Workers = c.running, c.workers
			r.hints.Claimable(r.topic, c.known)
			r.together(2, func(int) { _, _ = r.claimUnordered(r.topic, "owner") })
			equal(r, "first step", r.sent[0].Point, c.first)
		})
	}
}

func TestCandidatesAreBufferedForAWhile(t *testing.T) {
	with(t, "", unordered, func(r *rig) {
		r.claimsTogether(2, 0)
		r.sends("attempt.scan")
		r.backlog(r.topic, 7)
		r.claimsTogether(2, 2)
		equal(r, "scanned", r.sent[0].Limit, 2*candidateBatches)
		equal(r, "stages of the read", len(r.sent[2].Pipeline), 2)
		r.sends("attempt.scan attempt.claim event.read")
		equal(r, "workers woken for the rest", r.hints.Free(), -r.Workers)
		equal(r, "counted", r.claims(), 1)
		r.claimsTogether(4, 4)
		r.claimsTogether(1, 1)
		equal(r, "the last candidate's claim", r.sent[2].Kind, store.Update)
		r.sends("attempt.claim event.read attempt.claim event.read")

		r.backlog(r.topic, 3)
		r.claimsTogether(2, 2)
		r.sleep(protocol.CandidateLifetime - 2*roundTrip)
		r.sent = nil
		r.claimsTogether(1, 1)
		equal(r, "the claim after the expiry", r.sent[0].Kind, store.FindAndModify)
	})
	with(t, "one for two", unordered, func(r *rig) {
		r.backlog(r.topic, 1)
		r.claimsTogether(2, 1)
		equal(r, "contended", r.stateOf(r.topic).claims.contended, false)
	})
	for name, c := range map[string]struct {
		fault    fault
		buffered int
	}{"a scan does not replace a refill": {noFault, 2}, "nor does a failed one": {lostRequest, 1}} {
		with(t, name, unordered, func(r *rig) {
			q := &r.stateOf(r.topic).claims
			r.inject(protocol.AttemptScan, c.fault.after(func() { q.candidates = make([]lifecycle.Attempt, c.buffered) }))
			_ = r.scanCandidates(r.topic, q, 2)
			equal(r, "buffered", len(q.candidates), c.buffered)
		})
	}
}

func TestLostRaces(t *testing.T) {
	with(t, "one of two", unordered, func(r *rig) {
		r.backlog(r.topic, 3)
		r.inject(protocol.AttemptClaim, after(func() { r.steal(id(1)) }))
		r.claimsTogether(2, 2)
		equal(r, "the thief's", r.attempt(1).LockToken, "thief")
		r.sent = nil
		for _, want := range []int{r.Workers, 2} { // more only once
			r.claimsTogether(2, 0)
			equal(r, "scanned", r.sent[0].Limit, int64(want*candidateBatches))
			r.sends("attempt.scan")
		}
	})
	with(t, "all", unordered, func(r *rig) {
		r.backlog(r.topic, 400)
		r.Workers = 25
		r.inject(protocol.AttemptClaim, slices.Repeat([]fault{noMatch}, batchTries)...)
		r.claimsTogether(2, 2)
		claims := r.sentAt(protocol.AttemptClaim)
		equal(r, "claims", len(claims), batchTries+2)
		equal(r, "the last ones", claims[batchTries].Kind, store.FindAndModify)
		equal(r, "reads", len(r.sentAt(protocol.EventRead)), 2)
		left := len(r.stateOf(r.topic).claims.candidates)
		if skipped := 2*candidateBatches - 2*batchTries - left; skipped == 0 && len(r.sentAt(protocol.AttemptScan)) == 1 {
			t.Error("no candidate was skipped")
		}
	})
}

func TestFailedBatchesAreReleased(t *testing.T) {
	fails := func(r *rig) {
		r.t.Helper()
		claimed, errs := r.claimTogether(2)
		equal(r, "claimed", claimed, 0)
		r.fails(errs[0], errNetwork, "")
		r.fails(errs[1], process.ErrReported, "")
	}
	with(t, "scan", unordered, func(r *rig) {
		r.inject(protocol.AttemptScan, lostRequest)
		fails(r)
		r.sends("attempt.scan")
	})
	with(t, "read", unordered, func(r *rig) {
		r.backlog(r.topic, 8)
		r.inject(protocol.EventRead, lostRequest)
		fails(r)
		r.sleep(lockTimeout - 4*roundTrip)
		r.sends("attempt.scan attempt.claim event.read attempt.release")
		r.claimsTogether(2, 2)
		r.sleep(roundTrip)
		equal(r, "alone for a lock timeout", len(r.sentAt(protocol.AttemptClaim)), 2)
		r.sent = nil
		r.claimsTogether(2, 2)
		r.sends("attempt.scan attempt.claim event.read")
	})
	with(t, "claim that arrives in parts", unordered, func(r *rig) {
		r.backlog(r.topic, 2)
		r.inject(protocol.AttemptClaim, lostRequest)
		arrive := func(n int) fault {
			return after(func() { r.set(r.Commands.History, id(n), r.sentAt(protocol.AttemptRelease)[0].Filter[2]) })
		}
		r.inject(protocol.AttemptRelease, lostRequest, arrive(1), noFault, arrive(2))
		fails(r)
		r.sleep(2 * time.Minute)
		equal(r, "releases", len(r.sentAt(protocol.AttemptRelease)), 4)
		equal(r, "reports", len(r.reports), 1)
	})
	with(t, "panic", unordered, func(r *rig) {
		r.inject(protocol.AttemptScan, func(func() (store.Reply, error)) (store.Reply, error) { panic("in the store") })
		r.topic.Running = 2
		r.together(2, func(int) {
			equal(r, "fails", r.Supervise(func() error { _, err := r.claimUnordered(r.topic, "owner"); return err }) != nil, true)
		})
	})
}

func TestAHeadWithoutAnOrderKeyGetsOneFirst(t *testing.T) {
	withoutKey := func(r *rig) {
		r.backlog(r.topic, 1)
		r.direct(store.Command{
			Kind: store.Update, Collection: r.Commands.Deliveries, Filter: bson.D{},
			Update: bson.D{{Key: "$unset", Value: bson.D{{Key: "eventSequence", Value: ""}}}},
		})
	}
	with(t, "its event is gone", ordered, func(r *rig) {
		withoutKey(r)
		r.set(r.Commands.Events, id(1))
		head, err := r.readHead(r.topic, protocol.OrderPeek)
		equal(r, "found", head != nil && err == nil, true)
		r.sends("order.peek order.head discovery.fetch order.peek")
	})
	with(t, "that fails", ordered, func(r *rig) {
		withoutKey(r)
		r.inject(protocol.DiscoveryFetch, lostRequest)
		_, err := r.readHead(r.topic, protocol.OrderPeek)
		r.fails(err, errNetwork, "")
	})
}

func TestAnAttemptThatAScanReturnsTwiceIsClaimedOnce(t *testing.T) {
	with(t, "", unordered, func(r *rig) {
		r.backlog(r.topic, 1)
		r.inject(protocol.AttemptScan, func(apply func() (store.Reply, error)) (store.Reply, error) {
			reply, err := apply()
			reply.Documents = slices.Repeat(reply.Documents, 2)
			return reply, err
		})
		r.claimsTogether(2, 1)
	})
}
