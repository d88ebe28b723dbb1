package wakeup

import (
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/process/processtest"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
)

// newWorkers returns hints for unordered topics with the names.
func newWorkers(names ...string) (*Workers, []*subscription.Topic) {
	registry := &subscription.Registry{Process: processtest.New(process.Config{})}
	for _, name := range names {
		registry.Topics = append(registry.Topics, &subscription.Topic{Name: name, Subscribed: true, Unordered: true, MaxConcurrency: 9})
	}
	return NewWorkers(registry), registry.Topics
}

func take(t *testing.T, w *Workers) Ticket {
	ticket, _ := w.Take(func() { t.Fatal("there is no ticket") })
	return ticket
}

// search returns the names of the topics that a worker tries, if each claim has the result.
func search(w *Workers, ticket Ticket, result Claimed) (tried string) {
	w.Search(ticket, func(topic *subscription.Topic) Claimed {
		tried += topic.Name
		return result
	})
	return tried
}

func TestAWorkerChoosesItsTopic(t *testing.T) {
	// The rotation would begin with b.
	for name, c := range map[string]struct {
		prepare func(w *Workers, a, b *subscription.Topic) (ticket *subscription.Topic)
		want    string
	}{
		"in rotation":          {func(_ *Workers, _, _ *subscription.Topic) *subscription.Topic { return nil }, "ba"},
		"that of its ticket":   {func(_ *Workers, a, _ *subscription.Topic) *subscription.Topic { return a }, "ab"},
		"not the same twice":   {func(w *Workers, a, _ *subscription.Topic) *subscription.Topic { w.lastFruitful = a; return a }, "ba"},
		"one without a worker": {func(_ *Workers, _, b *subscription.Topic) *subscription.Topic { b.Running = 1; return b }, "ab"},
		"none that is paused":  {func(_ *Workers, _, b *subscription.Topic) *subscription.Topic { b.Paused = true; return nil }, "a"},
		"none without a slot":  {func(_ *Workers, _, b *subscription.Topic) *subscription.Topic { b.Running = 9; return b }, "a"},
	} {
		w, topics := newWorkers("a", "b")
		if got := search(w, Ticket{topic: c.prepare(w, topics[0], topics[1])}, Nothing); got != c.want {
			t.Errorf("%s: tried %q, want %q", name, got, c.want)
		}
	}
}

func TestAWakeUpCostsNothingInOtherTopics(t *testing.T) {
	w, topics := newWorkers("a", "b", "c")
	search(w, Ticket{}, Nothing)
	for _, result := range []Claimed{Failed, Nothing} {
		w.Wake(topics[2])
		if got := search(w, take(t, w), result); got != "c" {
			t.Errorf("tried %q, want only the topic that was woken", got)
		}
	}
	for range emptyRounds * len(topics) {
		w.CountClaim()
	}
	if got := search(w, Ticket{}, Nothing); len(got) != len(topics) {
		t.Errorf("tried %q after many claims, want every topic", got)
	}
}

// Another process has claimed the attempts that this one made claimable.
func TestEmptyClaimCancelsOlderTickets(t *testing.T) {
	w, topics := newWorkers("a")
	w.Claimable(topics[0], 3)
	first := take(t, w)
	w.Claimable(topics[0], 1) // which the first claim may not have seen
	if search(w, first, Nothing); len(w.known) != 1 {
		t.Errorf("%d tickets are left, want one for what came later", len(w.known))
	}
	w.of(topics[0]).emptyUntil = 0
	if search(w, take(t, w), Found); w.hasTickets() {
		t.Error("a ticket is left after all known attempts were found")
	}
	w.Wake(topics...)
	if search(w, take(t, w), Found); !w.hasTickets() {
		t.Error("no ticket follows a speculative claim that succeeded")
	}
	if search(w, take(t, w), Nothing); w.hasTickets() {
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
		"a wake-up":      {func(w *Workers, topic *subscription.Topic) { w.Wake(topic) }, true},
		"another's slot": {func(w *Workers, _ *subscription.Topic) { w.speculate() }, false},
	} {
		w, topics := newWorkers("a")
		topics[0].MaxConcurrency = 1
		w.Wake(topics...)
		w.Search(take(t, w), func(topic *subscription.Topic) Claimed {
			if c.meanwhile(w, topic); w.hasTickets() {
				search(w, take(t, w), Found)
			}
			return Nothing
		})
		if w.hasTickets() != c.want || topics[0].Running != 0 {
			t.Errorf("%s: a worker claims again: %v; %d slots are taken", name, w.hasTickets(), topics[0].Running)
		}
	}
}

func TestRunningOrderedTopicWakesNoOtherWorker(t *testing.T) {
	w, _ := newWorkers()
	topic := &subscription.Topic{Running: 1}
	if w.Claimable(topic, 1); w.hasTickets() {
		t.Error("another worker is woken")
	}
	if w.FreeSlots(topic, 1); !w.hasTickets() {
		t.Error("no worker is woken after the handler has ended")
	}
}

func TestRetryTimersAreBounded(t *testing.T) {
	w, _ := newWorkers()
	p := NewPoller(w)
	for n := range maxTimers + 5 {
		p.RetryDueIn(time.Duration(n), nil)
	}
	if len(p.timers) != maxTimers || p.timers[maxTimers-1].at != maxTimers-1 {
		t.Errorf("%d timers are set, want the first %d", len(p.timers), maxTimers)
	}
}
