package poller

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lease"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/internal/publisher"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// port is the discovery.Port of one pass over one feed.
type port struct {
	*Poller
	publisher.Stamper
	topic    *subscription.Topic
	feed     *discovery.Feed
	fastPath bool
	held     *lease.Lease
	granted  bson.DateTime // when held was granted, by the database's clock
}

// discover runs discovery on the result of a scan's i-th topic. It reports whether there may be
// more.
func (p *Poller) discover(s *scan, i int) (more bool, err error) {
	t := &port{Poller: p, topic: s.topics[i], feed: s.topics[i].Feed(s.query.Legacy), fastPath: s.fastPath}
	t.Stamper = publisher.Stamper{Process: p.Process, Send: t.runUnderLease}
	more, err = (&discovery.Pass{Feed: t.feed, Scan: s.results[i], Port: t}).Run()
	if t.held != nil && err == nil {
		p.scanOtherFeed(t.topic, t.feed)
	}
	return more, err
}

func (p *port) Now() time.Duration      { return p.Poller.Now() }
func (p *port) Clock() *discovery.Clock { return &p.clock }

func (p *port) Positions(after, upTo lifecycle.Position, asOf bson.Timestamp, limit int) ([]lifecycle.Position, error) {
	found, err := p.readEvents(p.Commands.EventPositions(p.feed.Legacy, p.topic.Name, after, upTo, limit), asOf)
	return lifecycle.Map(found, func(event bson.D) lifecycle.Position { return lifecycle.DecodeEvent(event).Position() }), err
}

func (p *port) Fetch(events []lifecycle.Position) ([]lifecycle.Event, error) {
	ids := lifecycle.Map(events, func(at lifecycle.Position) string { return at.EventID })
	return p.fetch(p.Commands.EventsByID(p.feed.Legacy, ids))
}

func (p *port) Marked(upTo lifecycle.Position, limit int) ([]lifecycle.Event, error) {
	return p.fetch(p.Commands.MarkedEvents(p.feed.Legacy, p.topic.Name, upTo.Sequence, limit))
}

func (p *port) Restamped(after, key bson.Timestamp, done discovery.Moved) ([]lifecycle.Event, error) {
	return p.fetch(p.Commands.RestampedEvents(p.feed.Legacy, p.topic.Name, after, key, done))
}

// Delivered queries the database only while another process seems to be discovering events.
func (p *port) Delivered(events []lifecycle.Event) (map[string]bool, error) {
	if p.noticeDelay == 0 {
		return nil, nil
	}
	return p.withAttempts(lifecycle.EventIDs(events))
}

func (p *port) Acquire() (*discovery.Lease, error) {
	held, found, err := p.leases.Acquire(p.Context, p.topic, lifecycle.DiscoveryLease)
	if err != nil {
		return nil, err
	}
	if held == nil {
		return nil, p.backOff()
	}
	p.hold(held)
	stored := lifecycle.DecodeSubscription(found)
	p.topic.Follow(stored)
	p.feed.SetCursor(stored.CursorOf(p.feed))
	if slices.ContainsFunc(stored.Skipped, func(event lifecycle.Position) bool { return !p.topic.Knows(event) }) {
		p.topic.Skip(stored.Skipped) // or every scan would find them again
	}
	return &discovery.Lease{Cursor: p.feed.Cursor, Moved: stored.Moved, Skipped: stored.Skipped}, nil
}

func (p *port) hold(held *lease.Lease) {
	p.held = held
	p.granted = lifecycle.After(held.Ends, -held.Span)
}

// backOff leaves the topic to the holder of the lease, which may create work for this process. No
// notification says when that work exists, so the process scans again after a moment.
func (p *port) backOff() error {
	if p.feed.Legacy {
		p.deferLegacy(p.topic)
	} else {
		p.hints.ScanAt = p.Now() + maxNoticeDelay
	}
	p.adaptNoticeDelay(false)
	p.workerHints.Wake(p.topic)
	return p.topics.RestoreIfDeleted(p.Context, p.topic)
}

func (p *port) Release() error {
	return p.leases.Release(p.Context, p.topic, lifecycle.DiscoveryLease, p.held)
}

func (p *port) runUnderLease(command store.Command) (store.Reply, error) {
	if err := p.renewIfHalfOver(); err != nil {
		return store.Reply{}, err
	}
	return p.Run(p.Context, command)
}

// renewIfHalfOver renews the discovery lease once half of it has elapsed. It doubles the span each
// time, so a pass can take any number of commands.
func (p *port) renewIfHalfOver() error {
	if p.held.Deadline-p.Now() > p.held.Span/2 {
		return nil
	}
	_, err := p.renew()
	return err
}

// renew returns the subscription in its reply.
func (p *port) renew() (store.Reply, error) {
	sent, span := p.Now(), min(2*p.held.Span, p.LockTimeout)
	reply, err := p.Run(p.Context, p.Commands.RenewLease(lifecycle.DiscoveryLease, p.topic.ID, p.held.Token, span))
	if reply.Document == nil {
		return reply, cmp.Or(err, p.leaseLost())
	}
	p.held.Span, p.held.Deadline = span, lease.Deadline(sent, span)
	p.held.Ends = lifecycle.DiscoveryLease.EndIn(reply.Document)
	return reply, nil
}

func (p *port) leaseLost() error {
	return fmt.Errorf("%w: another replica took over the discovery of topic %s", process.ErrLeaseLost, p.topic.Name)
}

func (p *port) Advance(to lifecycle.Position) error {
	move := p.topic.CursorMove(p.feed, to)
	reply, err := p.Run(p.Context, p.Commands.AdvanceCursor(move, p.held.Token, p.feed.Moved))
	if err != nil {
		return err
	}
	if reply.Matched == 0 {
		return p.leaseLost()
	}
	if move.DropSkipped {
		p.topic.Skip(nil)
	}
	return nil
}

func (p *port) SwapCursor(from, to lifecycle.Position) (lifecycle.Position, error) {
	reply, err := p.Run(p.Context, p.Commands.SwapCursor(p.topic.CursorMove(p.feed, to), from))
	if err != nil {
		return from, err
	}
	if reply.Document == nil {
		return from, p.topics.RestoreIfDeleted(p.Context, p.topic)
	}
	stored := lifecycle.DecodeSubscription(reply.Document)
	p.topic.Follow(stored)
	return stored.CursorOf(p.feed), nil
}
