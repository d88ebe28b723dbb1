package engine

import (
	"context"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Subscription is a topic that this process consumes.
type Subscription struct {
	engine  *Engine
	topic   *topicState
	options SubscribeOptions
	over    bool
}

// Topic returns the name of the topic.
func (s *Subscription) Topic() string { return s.topic.name }

// Options returns the options with all defaults filled in; MaxRetries and RetryDelay are the real
// numbers, zero meaning none.
func (s *Subscription) Options() SubscribeOptions { return s.options }

// Unsubscribe stops this process from taking more work of the topic. Handlers that run go on. The
// group keeps its position: what is published meanwhile is delivered after the next Subscribe.
// Calling it again does nothing.
func (s *Subscription) Unsubscribe() {
	first := false
	s.engine.host.Enter(func() {
		if first = !s.over; first { // the topic may have a new subscription by now
			s.over = true
			s.engine.subscriptions.setSubscribed(s.topic, false)
		}
	})
	if observer := s.engine.observer; first && observer != nil {
		observer.Unsubscribed(s.engine.options.ConsumerGroup, s.topic.name)
	}
}

func (e *Engine) subscribe(ctx context.Context, name string, options SubscribeOptions, deliver deliverFunc) (*Subscription, error) {
	if e.closing {
		return nil, ErrClosed
	}
	topic := e.subscriptions.find(name)
	if topic == nil {
		topic = &topicState{name: name, legacy: newFeed(true)}
		e.subscriptions.topics = append(e.subscriptions.topics, topic)
	}
	if topic.subscribed || topic.subscribing {
		return nil, &ConfigurationError{"topic", name, "a topic to which this process is not subscribed yet"}
	}
	topic.subscribing = true // taken before the first call gives the turn away
	e.tasks++                // Close waits: nothing of this engine writes when it has returned
	defer func() {
		topic.subscribing = false
		e.tasks--
		e.idle.Broadcast()
	}()

	stored, err := e.subscriptions.agree(ctx, name, options.policy(e.options.HistoryRetention))
	if err != nil {
		return nil, err
	}
	if e.closing {
		return nil, ErrClosed
	}
	options.adopt(stored.policy)
	topic.subscription = stored
	topic.Config = discovery.Config{
		Ordered: !options.Unordered, Page: e.options.DiscoveryBatch, IndexPage: indexPages * e.options.DiscoveryBatch,
		Poll: e.options.PollInterval, LegacyWindow: e.options.LegacyWindow,
	}
	topic.legacy.Config = topic.Config
	topic.SetCursor(stored.cursor)
	topic.legacy.SetCursor(stored.legacyCursor)
	topic.Backlog, topic.legacy.Backlog = true, true // nobody has looked yet
	topic.skip(stored.skipped)
	topic.options, topic.deliver = options, deliver
	e.subscriptions.setSubscribed(topic, true)
	topic.nextMark = e.host.Monotonic() + e.options.PollInterval
	e.coordinator.nextPass = e.host.Monotonic() // look at once for what crashes left behind
	topic.legacyLooked = false
	e.news.wake()
	return &Subscription{engine: e, topic: topic, options: options}, nil
}

// ensureSubscription finds or creates the group's subscription; replicas that race agree on one by
// the unique index.
func (s *subscriptions) ensureSubscription(ctx context.Context, topic string, wanted policy) (subscriptionDocument, error) {
	if stored, err := s.findSubscription(ctx, topic); stored != nil || err != nil {
		return decodeSubscription(stored), err
	}
	document, err := s.newSubscription(ctx, topic, wanted)
	if err != nil {
		return subscriptionDocument{}, err
	}
	_, err = s.run(ctx, store.Command{
		Point: protocol.SubscriptionCreate, Kind: store.Insert, Collection: s.collections.subscriptions,
		Documents: []bson.D{document},
	})
	if err != nil && !store.IsDuplicateKey(err) {
		return subscriptionDocument{}, err
	}
	stored, err := s.findSubscription(ctx, topic)
	if err == nil && stored == nil {
		err = fmt.Errorf("fencepost: the subscription of group %s to topic %s vanished while it was created",
			s.options.ConsumerGroup, topic)
	}
	return decodeSubscription(stored), err
}

// ensureStillSubscribed stores the group's subscription again if somebody has deleted it, from
// where this process has seen the cursor: without it every worker of the group would wait for ever,
// in silence. The error that it returns then is for OnError.
//
// It is called when somebody else has the topic's lease, and looks once in a poll interval.
func (s *subscriptions) ensureStillSubscribed(ctx context.Context, topic *topicState) error {
	now := s.host.Monotonic()
	if now < topic.nextCheck {
		return nil
	}
	topic.nextCheck = now + s.options.PollInterval
	found, err := s.findSubscription(ctx, topic.name)
	if err != nil || found != nil {
		if stored := decodeSubscription(found); found != nil {
			topic.subscription.id = stored.id // another replica may have stored it again
		}
		return err
	}
	document := append(s.subscriptionFields(topic.name, topic.subscription.policy), topic.storedCursor(topic.Cursor)...)
	document = append(document, topic.legacy.storedCursor(topic.legacy.Cursor)...)
	document = append(document, topic.storedMoved()...)
	document = append(document, storedSkipped(topic.beforeStart)...)
	_, err = s.run(ctx, store.Command{
		Point: protocol.SubscriptionCreate, Kind: store.Insert, Collection: s.collections.subscriptions,
		Documents: []bson.D{document},
	})
	if err != nil && !store.IsDuplicateKey(err) {
		return err
	}
	s.news.wake()
	return fmt.Errorf("fencepost: the subscription of group %s to topic %s was deleted; it is stored again from the last position that this process knows",
		s.options.ConsumerGroup, topic.name)
}

func (s *subscriptions) findSubscription(ctx context.Context, topic string) (bson.D, error) {
	return s.findOne(ctx, store.Command{
		Point: protocol.SubscriptionFind, Collection: s.collections.subscriptions,
		Filter: bson.D{s.ofGroup, is("topic", topic)},
	})
}

func (s *subscriptions) newSubscription(ctx context.Context, topic string, wanted policy) (bson.D, error) {
	document := s.subscriptionFields(topic, wanted)
	if wanted.offsetReset == string(Earliest) {
		return document, nil
	}
	start, err := s.latestStart(ctx, topic)
	return append(document, start...), err
}

func (s *subscriptions) subscriptionFields(topic string, wanted policy) bson.D {
	now := bson.NewDateTimeFromTime(s.host.Now())
	fields := append(bson.D{
		is("_id", s.host.NewID()),
		s.ofGroup,
		is("topic", topic),
		is("ordered", wanted.ordered),
		is("offsetReset", wanted.offsetReset),
		is("delivery", wanted.delivery),
	}, wanted.changing()...)
	return append(fields, is("createdAt", now), is("updatedAt", now))
}
