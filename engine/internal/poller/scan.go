package poller

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// scan is one query for the new events of several topics. Its slices are parallel to query.Topics.
type scan struct {
	query   lifecycle.Scan
	topics  []*subscription.Topic
	results []discovery.Scan
	// fastPath says that a worker is free for each event that was just announced.
	fastPath bool
}

// beginScan builds the query. On the fast path it also reads the events' data, unless it rescans.
func (p *Poller) beginScan(topics []*subscription.Topic, legacy, fastPath bool) *scan {
	s := &scan{topics: topics, results: make([]discovery.Scan, len(topics)), fastPath: fastPath}
	s.query = lifecycle.Scan{
		Legacy: legacy, Topics: make([]lifecycle.TopicScan, len(topics)), Limit: p.topics.ScanPage(),
		WithData: fastPath && slices.ContainsFunc(topics, func(topic *subscription.Topic) bool { return !topic.Stamped.Ordered }),
	}
	for i, topic := range topics {
		feed := topic.Feed(legacy)
		s.results[i] = feed.BeginScan(p.Now(), &p.clock)
		s.query.WithData = s.query.WithData && s.results[i].From == feed.Frontier()
		s.query.Topics[i] = lifecycle.TopicScan{Topic: topic.Name, From: s.results[i].From}
		if !legacy && p.isQuiet(topic) {
			s.query.Topics[i].From, s.query.Topics[i].Probe = lifecycle.Position{Sequence: topic.Scans.QuietSince}, true
		}
	}
	if s.query.WithData { // events can be large: read no more than workers take at once
		s.query.Limit = min(s.query.Limit, p.workerHints.Free()+1)
	}
	return s
}

func (p *Poller) runScan(s *scan) error {
	if len(s.topics) == 0 {
		return nil
	}
	found, err := p.readEvents(p.Commands.ScanEvents(s.query), p.clock.Time)
	if err != nil {
		return err
	}
	return p.endScan(s, s.query.Decode(found))
}

// endScan sorts the events by topic. If they filled the page, it first scans each topic, so that
// the backlog of one does not hide the others.
func (p *Poller) endScan(s *scan, found []lifecycle.Event) (err error) {
	limit := s.query.Limit
	if len(found) == limit && len(s.topics) > 1 {
		found, err = p.scanEachTopic(s.query)
		if err != nil {
			return err
		}
		limit = p.topics.ScanPage()
	}
	for i, topic := range s.topics {
		own, probe := found, s.query.Topics[i].Probe
		if len(s.topics) > 1 {
			own = slices.DeleteFunc(slices.Clone(found), func(event lifecycle.Event) bool { return event.Topic != topic.Name })
		}
		if !probe {
			feed := topic.Feed(s.query.Legacy)
			p.Sizes.CrossedIf(sizes.ScanPage, feed.Backlog && len(feed.Seen) >= feed.Page && len(own) > 0)
			feed.EndScan(&s.results[i], own, len(own) == limit)
		}
		if !s.query.Legacy {
			p.updateQuiet(topic, s.results[i], probe, len(own) == 0)
		}
	}
	return nil
}

func (p *Poller) scanEachTopic(query lifecycle.Scan) (events []lifecycle.Event, err error) {
	for topics := range sizes.Chunk(p.Sizes, sizes.ScanTopics, lifecycle.TopicsPerCommand, query.Topics) {
		found, err := p.readEvents(p.Commands.ScanEachTopic(query.Legacy, topics, p.topics.ScanPage()), p.clock.Time)
		if err != nil {
			return nil, err
		}
		events = append(events, lifecycle.DecodeEvents(found)...)
	}
	return events, nil
}

// readEvents runs a query as of a cluster time or later, and records the cluster time of its reply.
func (p *Poller) readEvents(query store.Command, asOf bson.Timestamp) ([]bson.D, error) {
	sent := p.Now()
	query.After = asOf
	reply, err := p.Run(p.Context, query)
	if err != nil {
		return nil, err
	}
	p.Observe(&p.clock, reply, sent)
	return reply.Documents, nil
}

func (p *Poller) fetch(query store.Command) ([]lifecycle.Event, error) {
	found, err := p.readEvents(query, p.clock.Time)
	return lifecycle.DecodeEvents(found), err
}

// Each topic adds three $or branches to a scan, and the server plans each branch. So a process with
// many topics omits the quiet ones, which had no recent events. A poll probes them all with two
// branches, from the start of the visibility window. A probe moves no cursor: a hit only returns
// the topic to normal scans.

// manyTopics is the number of topics from which probing is worthwhile.
const manyTopics = 5

func (p *Poller) isQuiet(topic *subscription.Topic) bool {
	return len(topic.Stamped.Seen) == 0 && !topic.Stamped.Backlog && p.Now() < topic.Scans.QuietUntil
}

func endQuiet(topic *subscription.Topic) { topic.Scans.QuietUntil = 0 }

// updateQuiet updates whether the topic is quiet after a scan or a probe. A topic stays quiet for
// only a few lock timeouts, so that a scan from the cursor finds the late events of dead
// publishers.
func (p *Poller) updateQuiet(topic *subscription.Topic, result discovery.Scan, probe, empty bool) {
	if !empty || len(topic.Stamped.Seen) > 0 || len(p.topics.Topics) < manyTopics || result.AsOf.IsZero() {
		endQuiet(topic)
		p.hints.ScanNow = p.hints.ScanNow || probe
		return
	}
	topic.Scans.QuietSince = result.Horizon
	if probe {
		return
	}
	topic.Scans.QuietUntil = result.Began + protocol.SweepLeases*p.LockTimeout
}
