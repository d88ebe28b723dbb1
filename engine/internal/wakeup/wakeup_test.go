package wakeup

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/process/processtest"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
)

func newWorkers() *Workers { return NewWorkers(processtest.Host{}.NewSignal()) }

// Another process has claimed the attempts that this one made claimable.
func TestEmptyClaimCancelsOlderTickets(t *testing.T) {
	w, topic := newWorkers(), &subscription.Topic{Unordered: true}
	next := func() Ticket {
		if !w.HasTickets() {
			t.Fatal("there is no ticket")
		}
		ticket, _ := w.Take()
		return ticket
	}
	w.Claimable(topic, 3)
	first := next()
	w.Claimable(topic, 1) // which the first claim may not have seen
	if w.Done(first, false); len(w.known) != 1 {
		t.Errorf("%d tickets are left, want one for what came later", len(w.known))
	}
	if w.Done(next(), true); w.HasTickets() {
		t.Error("a ticket is left after all known attempts were found")
	}
	w.Wake()
	if w.Done(next(), true); !w.HasTickets() {
		t.Error("no ticket follows a speculative claim that succeeded")
	}
	if w.Done(next(), false); w.HasTickets() {
		t.Error("a ticket follows a claim that found nothing")
	}
}

// One worker holds the topic's only slot during a claim that finds nothing, while another worker
// skips the topic.
func TestFreedSlotWakesWaitingWorkers(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*Workers, *subscription.Topic)
		want      bool
	}{
		"nothing":        {func(*Workers, *subscription.Topic) {}, false},
		"a new attempt":  {func(w *Workers, topic *subscription.Topic) { w.Claimable(topic, 1) }, true},
		"a wake-up":      {func(w *Workers, _ *subscription.Topic) { w.Wake() }, true},
		"another's slot": {func(w *Workers, _ *subscription.Topic) { w.speculate() }, false},
	} {
		w, topic := newWorkers(), &subscription.Topic{Unordered: true}
		w.Wake()
		first, _ := w.Take()
		if c.meanwhile(w, topic); w.HasTickets() {
			second, _ := w.Take()
			topic.Hints.PassedOver = true
			w.Done(second, false)
		}
		if w.WokenSince(first) {
			w.SlotFreed(topic)
		}
		if w.Done(first, false); w.HasTickets() != c.want {
			t.Errorf("%s: a worker claims again: %v", name, !c.want)
		}
	}
}

func TestRunningOrderedTopicWakesNoOtherWorker(t *testing.T) {
	w, topic := newWorkers(), &subscription.Topic{Running: 1}
	if w.Claimable(topic, 1); w.HasTickets() {
		t.Error("another worker is woken")
	}
	if w.SlotFreed(topic); !w.HasTickets() {
		t.Error("no worker is woken after the handler has ended")
	}
}

func TestRetryTimersAreBounded(t *testing.T) {
	p := NewPoller(processtest.Host{}, newWorkers())
	for n := range maxTimers + 5 {
		p.RetryDueIn(time.Duration(n), nil)
	}
	if len(p.timers) != maxTimers || p.timers[maxTimers-1].at != maxTimers-1 {
		t.Errorf("%d timers are set, want the first %d", len(p.timers), maxTimers)
	}
}
