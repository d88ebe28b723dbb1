package engine

import (
	"context"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// TestASubscriptionNamesWhatWasThereUntilBothCursorsHavePassedIt has an event of each feed.
func TestASubscriptionNamesWhatWasThereUntilBothCursorsHavePassedIt(t *testing.T) {
	event, legacy := cursor{Sequence: bson.Timestamp{T: 10}, EventID: "a"}, cursor{CreatedAt: 10, EventID: "b"}
	for _, c := range []struct {
		stands cursor // the other feed's cursor
		moves  cursor
		passes bool
	}{
		{cursor{}, event, false}, {cursor{}, legacy, false}, {legacy, event, true}, {event, legacy, true},
		{legacy, cursor{Sequence: bson.Timestamp{T: 9}}, false}, {event, cursor{CreatedAt: 9}, false},
	} {
		topic := &topicState{legacy: newFeed(true)}
		topic.skip([]cursor{event, legacy})
		if c.stands != (cursor{}) {
			topic.feedOf(c.stands).Cursor = c.stands
		}
		if gone := len(topic.skippedUntil(topic.feedOf(c.moves), c.moves)) > 0; gone != c.passes {
			t.Errorf("%+v: the names go: %v", c, gone)
		}
	}
}

// unanswered is a Store that answers nothing, and meanwhile something else happens.
type unanswered struct {
	store.Store
	meanwhile func()
}

func (u unanswered) Run(context.Context, store.Command) (store.Reply, error) {
	u.meanwhile()
	return store.Reply{}, store.ErrUnknownOutcome
}

// TestAWakeUpDuringALookThatFailsIsNotLost has nothing else to look for, so that only a full pass,
// which polls no more until the next interval, looks again by itself.
func TestAWakeUpDuringALookThatFailsIsNotLost(t *testing.T) {
	for _, c := range []struct{ full, woken, again bool }{{false, false, false}, {false, true, true}, {true, false, true}, {true, true, true}} {
		shared := &core{host: halted{}, options: Options{OnError: func(error) {}}}
		news, subscriptions := &news{core: shared, signal: unheard{}}, &subscriptions{core: shared, topics: []*topicState{{subscribed: true}}}
		shared.store = unanswered{meanwhile: func() {
			if c.woken {
				news.wake()
			}
		}}
		coordinator := &coordinator{
			core: shared, work: &work{signal: unheard{}}, news: news, subscriptions: subscriptions,
			discovery: &discoverer{core: shared}, repair: &repair{core: shared, subscriptions: subscriptions},
		}
		if coordinator.pass(c.full, 0); news.ready != c.again {
			t.Errorf("%+v: it looks again at once: %v", c, news.ready)
		}
	}
}

// TestTheCoordinatorWaitsForWhatComesFirst has a poll, a retry that falls due, and an event that is
// left to others for a moment.
func TestTheCoordinatorWaitsForWhatComesFirst(t *testing.T) {
	for _, c := range []struct{ poll, retry, notice, want time.Duration }{
		{poll: 3, want: 3}, {poll: 3, retry: 2, want: 2}, {poll: 3, retry: 4, want: 3}, {poll: 3, retry: 2, notice: 1, want: 1},
		{poll: 3, notice: 4, want: 3}, {poll: -1, want: 0},
	} {
		shared := &core{host: halted{}}
		coordinator := &coordinator{core: shared, nextPass: c.poll, news: &news{core: shared}, discovery: &discoverer{core: shared}}
		if c.retry > 0 {
			coordinator.news.due = []dueAttempt{{at: c.retry}}
		}
		if c.notice > 0 {
			coordinator.discovery.notices = []notice{{at: c.notice}}
		}
		if got := coordinator.untilNextPass(); got != c.want {
			t.Errorf("%+v: it waits for %d", c, got)
		}
	}
}

// TestAnEventIsDoubtfulIfNobodyElseSeesToItsStamp has events that a change stream shows at second
// 20.
func TestAnEventIsDoubtfulIfNobodyElseSeesToItsStamp(t *testing.T) {
	for _, c := range []struct {
		event    eventDocument
		doubtful bool
	}{
		{stamped(15)[0], true}, {stamped(16)[0], false}, {stamped(-15)[0], false}, {eventDocument{CreatedAt: 1}, false},
	} {
		d := &discoverer{news: &news{signal: unheard{}}}
		if d.doubt(c.event, bson.Timestamp{T: 20}); len(d.doubtful) > 0 != c.doubtful || d.news.ready != c.doubtful {
			t.Errorf("%+v: doubtful %v, and somebody looks: %v", c, d.doubtful, d.news.ready)
		}
	}
}

// stamped makes events that were stamped in these seconds. Those below zero are unsettled.
func stamped(seconds ...int) (events []eventDocument) {
	for _, n := range seconds {
		events = append(events, eventDocument{ID: string(rune('a' + max(n, -n))), Sequence: bson.Timestamp{T: uint32(max(n, -n))}, Marked: n < 0})
	}
	return events
}
