package engine

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// coordinator is the task that looks.
type coordinator struct {
	*core
	work          *work
	news          *news
	subscriptions *subscriptions
	retention     *retention
	discovery     *discoverer
	repair        *repair

	turn      rotation
	nextPass  time.Duration // monotonic time of the next full pass
	nextSweep time.Duration // monotonic time of the next look for leftovers
	lastPass  time.Duration // monotonic time at which the last pass began
	asked     asked
}

// coordinate is the loop that looks: it repairs what crashes left behind, materializes new events,
// and wakes the workers. One task per process does it, so that an idle process costs the same
// whatever its number of workers.
//
// It wakes up when somebody publishes in this process, when a change stream says so, when a retry
// of this process falls due, and every poll interval. What it waits for is a flag that stays up
// until a pass begins, so a wake during a pass is not lost.
func (c *coordinator) coordinate() {
	for !c.closing {
		c.news.fallDue()
		if c.discovery.noticesDue() {
			_ = c.supervise(func() error { return c.discovery.askAround(c.context) })
		}
		now := c.host.Monotonic()
		full := now >= c.nextPass
		if !full && !c.news.ready {
			if len(c.news.announced) == 0 {
				c.news.signal.Wait(context.Background(), c.untilNextPass())
				continue
			}
			if left := c.lastPass + gathering - now; left > 0 && c.canGather() {
				c.news.signal.Wait(context.Background(), min(left, c.untilNextPass()))
				continue
			}
		}
		c.lastPass = now
		expected := len(c.news.announced)
		for _, announced := range c.news.announced {
			announced.topic.quiet = quiet{}
		}
		c.news.ready, c.news.announced = false, nil
		if full {
			c.nextPass = c.host.Monotonic() + c.options.PollInterval
		}
		_ = c.supervise(func() error {
			c.pass(full, expected)
			return nil
		})
	}
}

// gathering is how long announced events gather, from the last pass on, if no worker is free to
// begin with them. One pass sees to all that have come.
const gathering = shortestPause

// canGather tells whether the announced events may wait for others. Those of an ordered topic may
// not: whoever runs it, maybe another process, goes on with the next as soon as it has a delivery.
func (c *coordinator) canGather() bool {
	return c.work.free() <= 0 && !slices.ContainsFunc(c.news.announced, func(a announcement) bool { return !a.topic.options.Unordered })
}

// pass discovers, and in a full pass runs the recovery steps first. If there may be more to do at
// once it raises the flags. expected is how many new events it has been told of.
func (c *coordinator) pass(full bool, expected int) {
	c.report(c.discovery.markDoubtful(c.context))
	topics := c.subscriptions.rotated(&c.turn)
	few := 0 < expected && expected <= c.work.free()
	scanned := topics
	if !full {
		scanned = slices.DeleteFunc(slices.Clone(topics), c.discovery.isQuiet)
	}
	looks, err := c.look(scanned, full, few)
	if err != nil {
		c.news.ready = c.news.ready || full // look for new events at once, at least
		c.report(err)
		return
	}
	for i, topic := range scanned {
		if looks[i].probe {
			continue
		}
		more, err := c.discovery.discover(c.context, topic, &topic.feed, looks[i])
		switch {
		case more:
			c.news.ready = true
		case err == nil:
			err = c.discovery.markDiscovered(c.context, topic, looks[i].Began)
		}
		c.report(err) // one topic's trouble is not the others'
	}
	c.report(c.discovery.discoverLegacy(c.context, topics))
	if full {
		c.report(c.discovery.checkClock(c.context))
	}
	c.news.forgetSeen()
}

// look looks for new events. In a full pass it looks for deliveries that have not ended as well,
// with the same command, and repairs them.
func (c *coordinator) look(topics []*topicState, full, few bool) ([]look, error) {
	if !full || len(topics) == 0 {
		return c.discovery.scanTopics(c.context, topics, (*topicState).sequenced, few)
	}
	q := c.discovery.question(topics, (*topicState).sequenced, few)
	pending, found, err := c.poll(q)
	if err != nil {
		return nil, err
	}
	if c.recoverDeliveries(pending) {
		c.nextPass = c.host.Monotonic() // something was repaired: there may be more
	}
	return c.discovery.answer(c.context, q, found)
}

// asked is what the last poll of an idle process has asked, and where it looked. It asks the same
// again and again, and builds it once.
type asked struct {
	topics   []*topicState
	from     []cursor
	pending  string
	pipeline []bson.D
}

func (c *coordinator) ask(q question) []bson.D {
	if q.whole { // it is not idle
		return c.pipeline(q)
	}
	last, pending := &c.asked, c.repair.scanFrom
	if !slices.Equal(last.topics, q.topics) || !slices.Equal(last.from, q.from) || last.pending != pending {
		*last = asked{q.topics, q.from, pending, c.pipeline(q)}
	}
	return last.pipeline
}

func (c *coordinator) pipeline(q question) []bson.D {
	return []bson.D{
		{is("$match", c.repair.stillPending())},
		{is("$sort", byEvent)},
		{is("$limit", int64(c.options.ReconcileBatch))},
		{is("$unionWith", bson.D{is("coll", c.collections.events), is("pipeline", q.kind.batch(q.alternatives(), fieldsOf(q.whole), q.limit))})},
		c.unionPaused(),
	}
}

// poll is all that an idle process asks in a poll interval.
func (c *coordinator) poll(q question) (pending []deliveryDocument, events []eventDocument, err error) {
	reply, err := c.discovery.read(c.context, store.Command{
		Point: protocol.ReconcileScan, Kind: store.Aggregate, Collection: c.collections.deliveries,
		Pipeline: c.ask(q), After: c.discovery.clock.Time,
	})
	if err != nil {
		return nil, nil, err
	}
	reply.Documents = c.takePaused(q.topics, reply.Documents)
	deliveries := slices.IndexFunc(reply.Documents, func(found bson.D) bool { return !document.Has(found, "eventId") })
	if deliveries < 0 {
		deliveries = len(reply.Documents)
	}
	events = decodeEvents(reply.Documents[deliveries:])
	for i := range events {
		events[i].Whole = q.whole
	}
	return c.repair.takePending(decodeDeliveries(reply.Documents[:deliveries])), events, nil
}

// recoverDeliveries repairs what has not ended, and what is out of place. Only if something has not
// ended does it look further.
func (c *coordinator) recoverDeliveries(pending []deliveryDocument) (repaired bool) {
	seen, err := c.repair.reconcile(c.context, pending)
	c.report(err)
	now := c.host.Monotonic()
	sweep := now >= c.nextSweep
	if seen.claimable {
		c.work.suspect()
	}
	if seen.locked {
		reaped, err := c.repair.reapAll(c.context)
		c.report(err)
		seen.repaired = seen.repaired || reaped
	}
	c.report(c.retention.dateRemembered(c.context))
	if c.retention.undated || c.retention.waiting || sweep {
		dated, err := c.retention.repairUndated(c.context, !c.retention.undated)
		c.report(err)
		seen.repaired = seen.repaired || dated
	}
	if sweep {
		c.nextSweep = now + sweepEvery*c.options.LockTimeout
		c.report(c.repair.sweep(c.context))
	}
	return seen.repaired
}

// sweepEvery is how many lock timeouts lie between two looks for what is out of place and in
// nobody's way: leftovers, and ended deliveries whose worker died before they had their dates.
const sweepEvery = protocol.SweepLeases

func (c *coordinator) untilNextPass() time.Duration {
	next := c.nextPass
	if len(c.news.due) > 0 {
		next = min(next, c.news.due[0].at)
	}
	if c.news.retryAt != 0 {
		next = min(next, c.news.retryAt)
	}
	if notices := c.discovery.notices; len(notices) > 0 {
		next = min(next, notices[0].at)
	}
	return max(0, next-c.host.Monotonic())
}
