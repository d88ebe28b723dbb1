package subscription

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// Registry holds the topics of a process.
type Registry struct {
	*process.Process
	// OnRestored is called when a deleted subscription was stored again.
	OnRestored func()
	// OnNewOptions is called when a subscription has got another policy, or its first.
	OnNewOptions func()

	Topics []*Topic         // in the order of their first subscription
	Filter lifecycle.Topics // matches the subscribed topics

	// Each loop has its own rotation. With a shared one, a loop could always begin at the same
	// topic.
	WorkerRotation, PollerRotation Rotation
}

// Find returns the topic with the name, or nil.
func (r *Registry) Find(name string) *Topic {
	for _, topic := range r.Topics {
		if topic.Name == name {
			return topic
		}
	}
	return nil
}

// Rotation is the index of the topic at which a loop's next iteration begins.
type Rotation int

// Subscribed lists the subscribed topics.
func (r *Registry) Subscribed() []*Topic {
	return slices.DeleteFunc(slices.Clone(r.Topics), func(topic *Topic) bool { return !topic.Subscribed })
}

// Rotated is Subscribed, beginning at another topic each time.
func (r *Registry) Rotated(rotation *Rotation) []*Topic {
	topics := r.Subscribed()
	if len(topics) == 0 {
		return nil
	}
	*rotation++
	first := int(*rotation) % len(topics)
	return append(topics[first:len(topics):len(topics)], topics[:first]...)
}

// ScanPage is how many events a scan returns.
func (r *Registry) ScanPage() int { return r.Sizes.Of(sizes.ScanPage, r.DiscoveryBatch) }

// indexPages is how many discovery batches a rescan reads at once. It reads only index keys.
const indexPages = 10

// Request holds the validated arguments of a subscription.
type Request struct {
	Policy   lifecycle.Policy
	Replaces string // a consumer group, or empty
	// DefaultStart says that OffsetReset was not set: see start.
	DefaultStart       bool
	Replica            lifecycle.ReplicaOptions
	MaxConcurrency     int
	DefaultConcurrency bool
	Timeout            time.Duration
	DefaultTimeout     bool
	Handler            Handler
	// Truncated is Policy as earlier releases have stored it, with a tiny delay rounded to 0.
	Truncated lifecycle.Policy
}

// Subscribe agrees on the policy with the group, and makes the topic available to workers.
func (r *Registry) Subscribe(ctx context.Context, name string, request Request) (*Topic, error) {
	if r.Closing {
		return nil, process.ErrClosed
	}
	topic := r.Find(name)
	if topic == nil {
		topic = NewTopic(name)
		r.Topics = append(r.Topics, topic)
	}
	if topic.Subscribed || topic.subscribing {
		return nil, r.Invalid("topic", name, "a topic to which this process is not subscribed yet")
	}
	topic.subscribing = true // before the first command yields the turn
	r.BeginTask()            // nothing of this engine writes after Close has returned
	defer func() {
		topic.subscribing = false
		r.EndTask()
	}()
	stored, err := r.agree(ctx, name, request)
	if err == nil {
		err = r.recordReplica(ctx, &stored, request.Replica)
	}
	if err != nil {
		return nil, err
	}
	r.warnIfReplaced(name, stored)
	if r.Closing {
		return nil, process.ErrClosed
	}
	topic.Unordered, topic.MaxConcurrency = !request.Policy.Ordered, request.MaxConcurrency
	topic.Timeout, topic.Handler = request.Timeout, request.Handler
	topic.Replica, topic.DefaultTimeout = request.Replica, request.DefaultTimeout
	topic.Wanted = request.Policy
	topic.DefaultConcurrency = request.DefaultConcurrency
	r.activate(topic, stored)
	return topic, nil
}

func (r *Registry) warnIfReplaced(topic string, stored lifecycle.Subscription) {
	if stored.Paused && stored.Successor.Group != "" {
		r.Log(slog.LevelWarn, "fencepost: topic is paused, because another group has replaced this one",
			slog.String("topic", topic), slog.String("successor", stored.Successor.Group))
	}
}

func (r *Registry) activate(topic *Topic, stored lifecycle.Subscription) {
	topic.ID, topic.Policy, topic.Paused = stored.ID, stored.Policy, stored.Paused
	topic.Predecessors, topic.DueDates = stored.Predecessors, stored.DueDates
	topic.CreatedAt = stored.CreatedAt
	topic.Audited = stored.Audited
	for _, feed := range []*discovery.Feed{&topic.Stamped, &topic.Legacy} {
		feed.Config = discovery.Config{
			Ordered: topic.Policy.Ordered || topic.Policy.ByKey, Page: r.ScanPage(), IndexPage: indexPages * r.DiscoveryBatch,
			Poll: r.PollInterval, LegacyWindow: r.LegacyWindow, Sizes: r.Sizes,
		}
		feed.SetCursor(stored.CursorOf(feed))
		feed.Backlog = true // until the first scan
	}
	topic.Skip(stored.Skipped)
	topic.Scans.LegacyScanned = false
	r.setSubscribed(topic, true)
}

// Unsubscribe stops workers from claiming in the topic.
func (r *Registry) Unsubscribe(topic *Topic) { r.setSubscribed(topic, false) }

func (r *Registry) setSubscribed(topic *Topic, subscribed bool) {
	topic.Subscribed = subscribed
	r.Filter = filterOf(r.Subscribed())
}

func filterOf(topics []*Topic) lifecycle.Topics {
	return lifecycle.NewTopics(lifecycle.Map(topics, func(topic *Topic) string { return topic.Name }))
}

// Refresh reads the group's current policy. An at-most-once topic does not need it, since no policy
// change affects its attempts.
func (r *Registry) Refresh(ctx context.Context, topic *Topic) error {
	if topic.Policy.Delivery == lifecycle.AtMostOnce {
		return nil
	}
	stored, err := r.FindOne(ctx, r.Commands.FindSubscription(topic.Name))
	if stored != nil {
		topic.Follow(lifecycle.DecodeSubscription(stored))
	}
	return err
}

// RestoreIfDeleted recreates a deleted subscription with the cursors that this process knows, and
// returns an error for OnError. Otherwise the whole group would stall silently. Call it when a
// topic's lease seems taken. It checks at most once per poll interval.
func (r *Registry) RestoreIfDeleted(ctx context.Context, topic *Topic) error {
	now := r.Now()
	if now < topic.nextCheck {
		return nil
	}
	topic.nextCheck = now + r.PollInterval
	found, err := r.FindOne(ctx, r.Commands.FindSubscription(topic.Name))
	if found != nil {
		stored := lifecycle.DecodeSubscription(found) // another replica may have restored it
		topic.ID = stored.ID
		topic.Audited = stored.Audited
	}
	if found != nil || err != nil {
		return err
	}
	// A pass can outlast Unsubscribe. An operator may then have removed the subscription, and no
	// replica would serve a restored one.
	if !topic.Subscribed {
		return nil
	}
	if err := r.Indexes.Check(ctx, r.Commands.Subscriptions); err != nil {
		return err
	}
	topic.Audited = lifecycle.Position{}
	known := lifecycle.Subscription{
		ID: r.Host.NewID(), CreatedAt: topic.CreatedAt, Policy: topic.Policy, Cursor: topic.Stamped.Cursor, LegacyCursor: topic.Legacy.Cursor,
		Moved: topic.Stamped.Moved, Skipped: topic.skipped, DueDates: topic.DueDates,
		Predecessors: topic.Predecessors, PollInterval: r.PollInterval, Replica: topic.Replica,
	}
	_, err = r.Run(ctx, r.Commands.RestoreSubscription(topic.Name, known, bson.NewDateTimeFromTime(r.ServerNow())))
	if err != nil && !store.IsDuplicateKey(err) {
		return err
	}
	r.OnRestored()
	return fmt.Errorf("fencepost: the subscription of group %s to topic %s was deleted; "+
		"it is stored again from the last position that this process knows", r.Group, topic.Name)
}
