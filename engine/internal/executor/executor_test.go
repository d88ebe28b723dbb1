package executor

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

func TestAnEmptyTopicIsSkippedUntilItIsWoken(t *testing.T) {
	with(t, "", unordered, func(r *rig) {
		for _, fault := range []fault{lostReply, after(func() { r.hints.Wake(r.topic) }), noFault} {
			r.inject(protocol.AttemptClaim, fault)
			r.sent = nil
			_, _ = r.acquire("owner", wakeup.Ticket{})
			equal(r, "claims", len(r.sentAt(protocol.AttemptClaim)), 1)
		}
		r.sent = nil
		_, _ = r.acquire("owner", wakeup.Ticket{})
		r.sends("")
	})
}

func TestAFailingTopicDoesNotStopTheOthers(t *testing.T) {
	with(t, "", unordered, func(r *rig) {
		r.subscribe("second", ordered)
		r.backlog(r.topic, 1)
		r.inject(protocol.OrderPeek, lostRequest)
		x, err := r.acquire("owner", wakeup.Ticket{})
		equal(r, "runs, reports and retries", x != nil && err == nil && len(r.reports) == 1 && r.hasTickets(), true)
	})
	with(t, "a batch reports once", unordered, func(r *rig) {
		r.topic.Running = 1
		r.inject(protocol.AttemptScan, lostRequest)
		var errs []error
		r.together(2, func(int) { _, err := r.acquire("owner", wakeup.Ticket{}); errs = append(errs, err) })
		equal(r, "errors", errors.Is(errs[0], errNetwork) && errs[1] == process.ErrReported, true)
	})
}

func TestAWorkerBacksOffAfterErrorsOfTheDatabase(t *testing.T) {
	with(t, "", unordered, func(r *rig) {
		r.backlog(r.topic, 3)
		var claims []time.Duration
		r.inject(protocol.AttemptClaim, lifecycle.Map([]fault{refusal(1), refusal(1), noFault, noFault, refusal(1), noFault}, func(f fault) fault {
			return f.after(func() { claims = append(claims, r.Now().Round(100*ms)) })
		})...)
		r.inject(protocol.AttemptSucceed, noFault, noMatch)
		r.hints.Wake(r.topic)
		r.Go("worker", r.Work)
		r.sleep(time.Second)
		if want := []time.Duration{0, 100 * ms, 300 * ms, 300 * ms, 300 * ms, 400 * ms}; !slices.Equal(claims, want) {
			t.Errorf("claimed at %v, want %v", claims, want)
		}
		owner := document.Text(r.find(r.Commands.History, id(1)), "lockOwner")
		equal(r, "the owner is a marked UUID", len(owner) == 36 && lifecycle.IsOfEngine(owner), true)
	})
}

func TestAnIdleWorker(t *testing.T) {
	with(t, "sends nothing, and hurries the poller", unordered, func(r *rig) {
		r.pollerHints.Announce(r.topic, "event")
		r.Go("worker", r.Work)
		r.takes(0, func() { r.pollerHints.Wait(time.Second) })
		r.hints.Interrupt()
		r.sleep(time.Second)
		r.sends("")
	})
	with(t, "creates an offered attempt while it closes", unordered, func(r *rig) {
		event, delivery := r.deliver(r.topic)
		r.hints.Offer(&wakeup.Offer{Topic: r.topic, Delivery: delivery, Event: event})
		r.BeginClosing()
		r.Work()
		r.sends("attempt.claim event.read attempt.release")
	})
}
