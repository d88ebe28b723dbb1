package wakeup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// maxTimers bounds how many retries have a timer. Polling finds the others.
const maxTimers = 10_000

// Poller decides when the poller scans between polls. Its hints stay set until a pass begins, so a
// wake-up during a pass is not lost. Times are monotonic.
type Poller struct {
	ScanNow   bool
	ScanAt    time.Duration // when to set ScanNow, or zero
	Announced []Announcement

	host    host.Host
	sizes   *sizes.Table
	signal  host.Signal
	workers *Workers
	timers  []timer // ascending
}

// Announcement says that an event is stored.
type Announcement struct {
	Topic   *subscription.Topic
	EventID string
}

// timer is for an attempt that this process has scheduled: a retry, a snooze or a delayed event.
type timer struct {
	at    time.Duration
	topic *subscription.Topic
}

// NewPoller returns hints whose timers wake the workers. The caller holds the turn.
func NewPoller(workers *Workers) *Poller {
	h := workers.topics.Host
	return &Poller{host: h, sizes: sizes.OfHost(h), signal: h.NewSignal(), workers: workers}
}

// Wait waits for a hint or an interrupt, for at most the timeout.
func (p *Poller) Wait(timeout time.Duration) { p.signal.Wait(context.Background(), timeout) }

// Interrupt ends a Wait.
func (p *Poller) Interrupt() { p.signal.Broadcast() }

// Wake asks for a scan.
func (p *Poller) Wake() {
	p.ScanNow = true
	p.signal.Broadcast()
}

// Announce asks for a scan because of an event that discovery may not have seen.
func (p *Poller) Announce(topic *subscription.Topic, eventID string) {
	p.Announced = append(p.Announced, Announcement{topic, eventID})
	p.signal.Broadcast()
}

// Flush ends the wait for more announcements, because a worker is idle.
func (p *Poller) Flush() {
	if len(p.Announced) > 0 {
		p.signal.Broadcast()
	}
}

// DropSeen drops the announcements of events that the last pass has seen. If there are many, it
// keeps them all: another scan is cheaper than checking each.
func (p *Poller) DropSeen() {
	if p.sizes.Exceeds(sizes.Announcements, discovery.FewSeen, len(p.Announced)) {
		return
	}
	p.Announced = slices.DeleteFunc(p.Announced, func(a Announcement) bool {
		isIt := func(at lifecycle.Position) bool { return at.EventID == a.EventID }
		return slices.ContainsFunc(a.Topic.Stamped.Seen, isIt) || slices.ContainsFunc(a.Topic.Legacy.Seen, isIt)
	})
}

// RetryDueIn sets a timer for an attempt of the topic, so that it need not wait for a poll.
func (p *Poller) RetryDueIn(delay time.Duration, topic *subscription.Topic) {
	due := timer{p.host.Monotonic() + delay, topic}
	at, _ := slices.BinarySearchFunc(p.timers, due, func(a, b timer) int { return cmp.Compare(a.at, b.at) })
	p.timers = slices.Insert(p.timers, at, due)
	p.timers = p.timers[:p.sizes.Clamp(sizes.RetryTimers, maxTimers, len(p.timers))]
	if at == 0 {
		p.signal.Broadcast()
	}
}

// FireTimers wakes workers for the retries that are due, and applies ScanAt.
func (p *Poller) FireTimers() {
	now := p.host.Monotonic()
	if p.ScanAt != 0 && p.ScanAt <= now {
		p.ScanNow, p.ScanAt = true, 0
	}
	for len(p.timers) > 0 && p.timers[0].at <= now {
		p.workers.Claimable(p.timers[0].topic, 1)
		p.timers = p.timers[1:]
	}
}

// NextTimer returns when FireTimers must next be called, or the limit if that is earlier.
func (p *Poller) NextTimer(limit time.Duration) time.Duration {
	if len(p.timers) > 0 {
		limit = min(limit, p.timers[0].at)
	}
	if p.ScanAt != 0 {
		limit = min(limit, p.ScanAt)
	}
	return limit
}
