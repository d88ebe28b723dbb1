package poller

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// The change stream notifies every process of every event, but only one needs to discover it. So a
// process that was not needed last time backs off exponentially, and then queries whether another
// was faster. That is one command, whatever the size of the fleet. In effect one process discovers
// for the group without an election, and the others take over when it is gone.

const (
	minNoticeDelay = 10 * time.Millisecond
	maxNoticeDelay = protocol.MaxDiscoveryDelay
)

// notice is a notification that this process defers until a monotonic time, so that another can
// handle it first.
type notice struct {
	at    time.Duration
	topic *subscription.Topic
	event lifecycle.Event
}

// notify schedules a scan for an event that discovery has not seen.
func (p *Poller) notify(topic *subscription.Topic, event lifecycle.Event) {
	switch known := topic.Knows(event.Position()); {
	case known && event.Marked: // every scan finds it, wherever the cursor is
		p.hints.Announce(topic, event.ID)
	case known:
	case p.noticeDelay > 0 && !event.Marked && !event.Legacy():
		p.notices = append(p.notices, notice{p.Now() + p.noticeDelay, topic, event})
		p.hints.Interrupt()
	default:
		p.scanFor(topic, event)
	}
}

func (p *Poller) scanFor(topic *subscription.Topic, event lifecycle.Event) {
	topic.Feed(event.Legacy()).Notice(event.Position())
	if event.Legacy() {
		p.nextLegacy = 0
	}
	p.hints.Announce(topic, event.ID)
}

// adaptNoticeDelay resets the delay if this process was needed to discover an event, and otherwise
// doubles it.
func (p *Poller) adaptNoticeDelay(needed bool) {
	if needed {
		p.noticeDelay = 0
		return
	}
	p.noticeDelay = min(maxNoticeDelay, max(minNoticeDelay, 2*p.noticeDelay))
}

// checkNotices scans for those of the delayed events that no other process has discovered.
func (p *Poller) checkNotices() error {
	notices := slices.DeleteFunc(p.notices, func(n notice) bool { return n.topic.Knows(n.event.Position()) })
	p.notices = nil
	if len(notices) == 0 {
		return nil
	}
	discovered, err := p.withAttempts(lifecycle.Map(notices, func(n notice) string { return n.event.ID }))
	needed := false
	for _, n := range notices {
		if discovered[n.event.ID] {
			n.topic.Stamped.Remember(n.event.Position(), p.Now()+p.PollInterval)
			continue
		}
		needed = true
		p.scanFor(n.topic, n.event)
	}
	p.adaptNoticeDelay(needed)
	return err
}

// withAttempts returns the events that have attempts, and wakes workers for unclaimed ones.
func (p *Poller) withAttempts(ids []string) (map[string]bool, error) {
	reply, err := p.Run(p.Context, p.Commands.AttemptsOfEvents(ids))
	found := map[string]bool{}
	for _, attempt := range lifecycle.DecodeAttempts(reply.Documents) {
		found[attempt.EventID] = true
		if topic := p.topics.Find(attempt.Topic); topic != nil && attempt.Status == lifecycle.Pending && attempt.LockToken == "" {
			p.workerHints.Wake(topic)
		}
	}
	return found, err
}
