package engine

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// subscriptions are what the process has subscribed to, and the group's agreement about it.
type subscriptions struct {
	*core
	news   *news
	doubts *doubts
	topics []*topicState // in the order of subscription; never iterated as a map
	// what belongs to one of the topics to which the process is subscribed
	ofTopics bson.E

	lastTakes [2]time.Duration // how long the database took to grant the last leases, or to refuse them
}

// topicState is what this process knows about a topic that it has subscribed to. It outlives
// Unsubscribe, so that handlers that still run keep counting against MaxConcurrency.
type topicState struct {
	name   string
	feed        // of events with a sequence
	legacy feed // of those without

	quiet      quiet
	legacyLeft bool // legacy events were left to a lease holder, who may not have scanned them
	claims     claimQueue
	idleUntil  int // see idleRounds
	alerts     int // how often it may have got work
	emptyAt    int // work.version when the last claim began, if that found nothing
	prefetch   prefetch
	// deliveries of an ordered topic whose success is recorded, and that wait in endings
	succeeded []string

	subscription subscriptionDocument
	beforeStart  []cursor // that the cursor has not passed: see latest.go
	options      SubscribeOptions
	deliver      deliverFunc
	subscribed   bool
	subscribing  bool
	legacyLooked bool // somebody has looked for legacy events since the subscription
	running      int  // handlers of the topic that hold a slot
	skipped      bool // a worker passed over the topic since it had no free slot
	// this process has made an attempt that may be the head of the ordered topic
	hasHead bool
	hasMore bool // there may be a head after this one
	// monotonic time of the next look whether the subscription is still there
	nextCheck  time.Duration
	nextRepair time.Duration // monotonic time of the next look whether the head is torn
	lastRepair string        // the head that was looked at
	// monotonic time at which it is written down again that the group has looked
	nextMark time.Duration
}

// rotation is where the next walk over the topics begins, so that none comes first for ever. Each
// loop has its own: loops that shared one could fall into step, and always begin with the same
// topic.
type rotation int

// rotated lists the subscribed topics, beginning at another one each time.
func (s *subscriptions) rotated(turn *rotation) []*topicState {
	subscribed := make([]*topicState, 0, len(s.topics))
	for _, topic := range s.topics {
		if topic.subscribed {
			subscribed = append(subscribed, topic)
		}
	}
	if len(subscribed) == 0 {
		return nil
	}
	*turn++
	first := int(*turn) % len(subscribed)
	return append(subscribed[first:len(subscribed):len(subscribed)], subscribed[:first]...)
}

// setSubscribed notes that the process has subscribed to the topic, or unsubscribed.
func (s *subscriptions) setSubscribed(topic *topicState, subscribed bool) {
	topic.subscribed = subscribed
	names := make(bson.A, 0, len(s.topics)) // $in takes no null
	for _, topic := range s.topics {
		if topic.subscribed {
			names = append(names, topic.name)
		}
	}
	s.ofTopics = is("topic", bson.D{is("$in", names)})
}

func (s *subscriptions) find(name string) *topicState {
	for _, topic := range s.topics {
		if topic.name == name {
			return topic
		}
	}
	return nil
}
