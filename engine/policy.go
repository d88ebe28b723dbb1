package engine

import (
	"context"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// policy is what the replicas of a group must agree on. It is stored with the subscription.
type policy struct {
	version     int64
	ordered     bool
	offsetReset string
	delivery    string
	maxRetries  int64
	retryDelay  int64   // milliseconds
	multiplier  float64 // of retryDelay, for each further attempt
	maxDelay    int64   // milliseconds; zero for no cap
	// of history, in milliseconds; keptForever; zero where a Pulse replica stored the subscription,
	// which does not say
	retention int64
}

// agreeTries bounds how often a replica looks again because another has replaced the policy
// meanwhile.
const agreeTries = 10

// agree finds out what policy the group has for the topic, and replaces it if the wanted one has a
// higher version: the higher wins, and equal versions that differ are refused.
func (s *subscriptions) agree(ctx context.Context, topic string, wanted policy) (stored subscriptionDocument, err error) {
	for range agreeTries {
		stored, err = s.ensureSubscription(ctx, topic, wanted)
		if err == nil && stored.policy.retention == 0 { // Pulse has stored it
			err = s.refuseNewerPulse(ctx, topic)
		}
		switch {
		case err != nil:
			return stored, err
		case !stored.policy.compatible(wanted):
			return stored, s.refusedPolicy(topic, wanted, stored.policy, "; ordered and delivery can only change with another consumer group")
		case wanted.version < stored.policy.version, stored.policy.same(wanted):
			return stored, nil
		case wanted.version == stored.policy.version:
			return stored, s.refusedPolicy(topic, wanted, stored.policy, "; or a higher SubscribeOptions.Version, to replace it")
		}
		replaced, err := s.replacePolicy(ctx, stored, wanted)
		if err != nil || replaced {
			stored.policy = wanted
			return stored, err
		}
	}
	return stored, fmt.Errorf("fencepost: the policy of group %s for topic %s keeps changing concurrently", s.options.ConsumerGroup, topic)
}

// refuseNewerPulse keeps events from being lost in silence: Pulse 4.5 and later has passed them,
// and this engine does not know the states of their deliveries.
func (s *subscriptions) refuseNewerPulse(ctx context.Context, topic string) error {
	underWay, err := s.findOne(ctx, store.Command{
		Point: protocol.SubscriptionFind, Collection: s.collections.deliveries,
		Filter: bson.D{
			s.ofGroup, is("topic", topic),
			is("status", bson.D{is("$in", bson.A{"v2-pending", "v2-processing"})}),
		},
	})
	if err != nil || underWay == nil {
		return err
	}
	return &ConfigurationError{"Options.ConsumerGroup", s.options.ConsumerGroup,
		"a group without deliveries of topic " + topic + " that Pulse 4.5 or later has not ended; let it end them first"}
}

// replacePolicy writes the wanted policy in the place of the stored one, unless somebody else has
// replaced that. Crash window: before it the old one holds, after it the new one.
func (s *subscriptions) replacePolicy(ctx context.Context, stored subscriptionDocument, wanted policy) (replaced bool, err error) {
	version := is("configVersion", stored.policy.version)
	if stored.policy.version == 0 {
		// Pulse 4.4.3 does not write it
		version = is("configVersion", bson.D{is("$in", bson.A{nil, int64(0)})})
	}
	reply, err := s.run(ctx, store.Command{
		Point: protocol.SubscriptionReplace, Kind: store.Update, Collection: s.collections.subscriptions,
		Filter: bson.D{is("_id", stored.id), version},
		Update: bson.D{
			is("$set", append(bson.D{is("offsetReset", wanted.offsetReset)}, wanted.changing()...)),
			is("$currentDate", bson.D{is("updatedAt", true)}),
		},
	})
	return reply.Matched > 0, err
}

// compatible tells whether replicas with these policies may run beside each other at all.
func (p policy) compatible(other policy) bool {
	return p.ordered == other.ordered && p.delivery == other.delivery
}

// same tells whether the policies say the same, as far as the stored one says anything.
func (p policy) same(wanted policy) bool {
	if p.retention == 0 {
		wanted.retention = 0
	}
	return p == wanted
}

func (s *subscriptions) refusedPolicy(topic string, wanted, stored policy, how string) error {
	return &ConfigurationError{
		Field:   "SubscribeOptions for topic " + topic,
		Value:   wanted.String(),
		Allowed: "what consumer group " + s.options.ConsumerGroup + " has stored: " + stored.String() + how,
	}
}

func (p policy) String() string {
	text := fmt.Sprintf("ordered: %v, offsetReset: %s, delivery: %s, maxRetries: %d, retryDelayMs: %d, retryBackoffMultiplier: %v",
		p.ordered, p.offsetReset, p.delivery, p.maxRetries, p.retryDelay, p.multiplier)
	if p.maxDelay > 0 {
		text += fmt.Sprintf(", maxRetryDelayMs: %d", p.maxDelay)
	}
	switch p.retention {
	case 0:
	case keptForever:
		text += ", historyRetentionMs: kept for ever"
	default:
		text += fmt.Sprintf(", historyRetentionMs: %d", p.retention)
	}
	return text + fmt.Sprintf(", configVersion: %d", p.version)
}

// refresh learns the policy that the group has now. With at-most-once there is nothing in it that
// could decide about an attempt.
func (s *subscriptions) refresh(ctx context.Context, topic *topicState) error {
	if topic.subscription.policy.delivery == string(AtMostOnce) {
		return nil
	}
	stored, err := s.findSubscription(ctx, topic.name)
	if stored != nil {
		topic.learn(decodeSubscription(stored).policy)
	}
	return err
}

// learn takes in the policy of a subscription that was read on the way, if it is newer.
func (t *topicState) learn(stored policy) {
	if stored.version > t.subscription.policy.version && stored.compatible(t.subscription.policy) {
		t.subscription.policy = stored
	}
}

// keepsForever tells whether history of the topic is kept for ever; otherwise after says when it
// goes.
func (s *subscriptions) keepsForever(topic *topicState) bool {
	if topic.subscription.policy.retention == 0 {
		return s.options.HistoryRetention == KeepForever
	}
	return topic.subscription.policy.retention == keptForever
}

// expiry is when history of the topic goes that ended at a date.
func (s *subscriptions) expiry(topic *topicState, ended bson.DateTime) bson.DateTime {
	if topic.subscription.policy.retention == 0 {
		return after(ended, s.options.HistoryRetention)
	}
	return ended + bson.DateTime(topic.subscription.policy.retention)
}

// changing are the fields of a subscription that a newer version of the policy may change, beside
// offsetReset.
func (p policy) changing() bson.D {
	fields := bson.D{
		is("maxRetries", p.maxRetries),
		is("retryDelayMs", p.retryDelay),
		is("retryBackoffMultiplier", p.multiplier),
		is("historyRetentionMs", p.retention),
		is("configVersion", p.version),
	}
	if p.maxDelay > 0 {
		// The cap names its version: a release that does not know it leaves it behind when it
		// replaces the policy.
		fields = append(fields, is("maxRetryDelayMs", p.maxDelay), is("maxRetryDelayVersion", p.version))
	}
	return fields
}
