package poller

import (
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Before version 4.4, the legacy Pulse library does not stamp its events. As in that library, such
// legacy events are found by their publisher's createdAt, with a separate cursor. Clocks differ, so
// that cursor trails the current time by the legacy window, and rescans find stragglers.
//
// This costs little without such publishers. A process scans for legacy events when it subscribes,
// when a change stream opens or reports one, and every few lock timeouts. It scans in every poll
// only while some are within the window, or if it has no change stream.
//
// Legacy events are ordered by creation, then by ID. Their order relative to stamped events is not
// guaranteed, since the two clocks are not comparable. If both are waiting, the earlier goes first.

// discoverLegacy discovers the topics' legacy events, if a scan is due.
func (p *Poller) discoverLegacy(topics []*subscription.Topic) error {
	now := p.Now()
	isNew := func(topic *subscription.Topic) bool { return !topic.Scans.LegacyScanned }
	if now < p.nextLegacy && !slices.ContainsFunc(topics, isNew) {
		return nil
	}
	p.nextLegacy = now + p.PollInterval
	if p.streaming {
		p.nextLegacy = now + protocol.SweepLeases*p.LockTimeout
	}
	s := p.beginScan(topics, true, false)
	if err := p.runScan(s); err != nil {
		p.nextLegacy = now + p.PollInterval
		return err
	}
	for i, topic := range topics {
		topic.Scans.LegacyScanned = true
		more, err := p.discover(s, i)
		if more {
			p.hints.ScanNow, p.nextLegacy = true, now
		}
		if err != nil || len(topic.Legacy.Seen) > 0 {
			p.nextLegacy = min(p.nextLegacy, now+p.PollInterval)
		}
		p.Report(err)
	}
	return nil
}

// deferLegacy reschedules a legacy scan that found the lease taken. One lease serves both feeds of
// a topic, so its holder might not be scanning for legacy events.
func (p *Poller) deferLegacy(topic *subscription.Topic) {
	topic.Scans.LegacyBlocked = true
	p.nextLegacy = min(p.nextLegacy, p.Now()+p.PollInterval)
}

// scanOtherFeed schedules a scan of the topic's other feed. While this process held the lease for
// one feed, it may have blocked another process from scanning the other.
func (p *Poller) scanOtherFeed(topic *subscription.Topic, feed *discovery.Feed) {
	switch {
	case feed.Legacy:
		p.hints.ScanNow = true
	case topic.Scans.LegacyBlocked:
		p.nextLegacy = p.Now()
	}
	topic.Scans.LegacyBlocked = false
}
