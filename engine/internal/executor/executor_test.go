package executor

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/internal/wakeup"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

func TestAWorkerChoosesItsTopic(t *testing.T) {
	// The rotation would begin with the second topic.
	for name, c := range map[string]struct {
		prepare func(r *rig, first, second *subscription.Topic) (ticket *subscription.Topic)
		want    string
	}{
		"in rotation":        {func(*rig, *subscription.Topic, *subscription.Topic) *subscription.Topic { return nil }, "second"},
		"that of its ticket": {func(_ *rig, first, _ *subscription.Topic) *subscription.Topic { return first }, "topic"},
		"not the same twice": {func(r *rig, first, _ *subscription.Topic) *subscription.Topic {
			r.hints.FoundIn(first)
			return first
		}, "second"},
		"one without a worker": {func(_ *rig, _, second *subscription.Topic) *subscription.Topic { second.Running = 1; return second }, "topic"},
		"none that is paused": {func(_ *rig, first, second *subscription.Topic) *subscription.Topic {
			first.Running, second.Paused = 1, true
			return nil
		}, "topic"},
		"none that seems empty": {func(r *rig, first, second *subscription.Topic) *subscription.Topic {
			first.Running = 1
			r.hints.MarkEmpty(second, r.hints.Version(second), 1)
			return nil
		}, "topic"},
	} {
		with(t, name, unordered, func(r *rig) {
			second := r.subscribe("second", unordered)
			r.backlog(r.topic, 1)
			r.backlog(second, 1)
			x, _ := r.acquire("owner", wakeup.Ticket{Topic: c.prepare(r, r.topic, second)})
			equal(r, "topic", x.topic.Name, c.want)
			r.sends("attempt.claim event.read")
			equal(r, "wakes another", r.hints.HasTickets(), false)
		})
	}
}

func TestAnEmptyTopicIsSkippedUntilItIsWoken(t *testing.T) {
	with(t, "", unordered, func(r *rig) {
		for _, c := range []struct {
			fault   fault
			skipped bool
		}{{lostReply, false}, {after(func() { r.hints.WakeFor(r.topic) }), false}, {noFault, true}} {
			r.inject(protocol.AttemptClaim, c.fault)
			_, _ = r.acquire("owner", wakeup.Ticket{})
			equal(r, "skipped", r.hints.SeemsEmpty(r.topic), c.skipped)
		}
		r.sent = nil
		_, _ = r.acquire("owner", wakeup.Ticket{})
		r.sends("")
		r.backlog(r.topic, 1)
		_, _ = r.claimInSlot(r.topic, "owner", wakeup.Ticket{})
		equal(r, "skipped after a find", r.hints.SeemsEmpty(r.topic), false)
	})
}

func TestAnEmptyClaimPassesOnItsSlotOnlyAfterNews(t *testing.T) {
	for _, news := range []int{0, 1} {
		with(t, "", ordered, func(r *rig) {
			r.inject(protocol.OrderPeek, after(func() {
				r.topic.Hints.PassedOver = true
				r.hints.Claimable(r.topic, news)
			}))
			_, _ = r.acquire("owner", wakeup.Ticket{})
			equal(r, "wakes another", r.hints.HasTickets(), news > 0)
		})
	}
}

func TestAFailingTopicDoesNotStopTheOthers(t *testing.T) {
	with(t, "", unordered, func(r *rig) {
		r.subscribe("second", ordered)
		r.backlog(r.topic, 1)
		r.inject(protocol.OrderPeek, lostRequest)
		x, err := r.acquire("owner", wakeup.Ticket{})
		equal(r, "runs, reports and retries", x != nil && err == nil && len(r.reports) == 1 && r.hints.HasTickets(), true)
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
		r.hints.Wake()
		r.Go("worker", r.Work)
		r.sleep(time.Second)
		if want := []time.Duration{0, 100 * ms, 300 * ms, 300 * ms, 300 * ms, 400 * ms}; !slices.Equal(claims, want) {
			t.Errorf("claimed at %v, want %v", claims, want)
		}
		owner := document.Text(r.find(r.Commands.History, id(1)), "lockOwner")
		equal(r, "the owner is a marked UUID", len(owner) == 36 && strings.HasSuffix(owner, lifecycle.OwnerSuffix), true)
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
