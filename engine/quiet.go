package engine

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Each topic adds three branches to a scan, and the server plans each branch. So a process with
// many topics leaves out those that had no events. A poll probes all of them with two branches,
// from the start of the visibility window. A probe moves no cursor: a hit only ends the topic's
// quiet.

// manyTopics is from how many topics on that pays.
const manyTopics = 5

type quiet struct {
	from  bson.Timestamp // the topic had no event between its cursor and this stamp
	until time.Duration  // when to scan from the cursor anyway, for late events of dead publishers
}

func (d *discoverer) isQuiet(topic *topicState) bool {
	return len(topic.Seen) == 0 && !topic.Backlog && d.host.Monotonic() < topic.quiet.until
}

// noteQuiet takes the result of a scan or a probe.
func (d *discoverer) noteQuiet(topic *topicState, scan look, empty bool) {
	if !empty || len(topic.Seen) > 0 || len(d.subscriptions.topics) < manyTopics || scan.AsOf.IsZero() {
		topic.quiet = quiet{}
		d.news.ready = d.news.ready || scan.probe
		return
	}
	topic.quiet.from = scan.Horizon
	if !scan.probe {
		topic.quiet.until = scan.Began + sweepEvery*d.options.LockTimeout
		if d.options.EventRetention != KeepForever {
			topic.quiet.until = min(topic.quiet.until, topic.nextMark)
		}
	}
}

// probe returns the alternatives that match new events of all quiet topics.
func (q *question) probe() bson.A {
	var names bson.A
	var from bson.Timestamp
	for i, topic := range q.topics {
		if !q.looks[i].probe {
			continue
		}
		if names == nil || q.from[i].Sequence.Before(from) {
			from = q.from[i].Sequence
		}
		names = append(names, topic.name)
	}
	if names == nil {
		return nil
	}
	topics := is("topic", bson.D{is("$in", names)})
	return bson.A{bson.D{topics, is("sequence", bson.D{is("$gte", from)})}, bson.D{topics, is("unsettled", true)}}
}
