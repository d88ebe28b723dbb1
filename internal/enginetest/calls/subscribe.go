package calls

// The calls of a replica, and the policy that its group must then have.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	coreworld "github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

type member struct{ process, topic string }

// membership is a replica's subscription to a topic, across restarts.
type membership struct {
	options engine.SubscribeOptions // that were last accepted
	joined  bool                    // some options have been accepted
	active  bool
	leftAt  time.Duration
	// limit is the highest concurrency so far, since handlers outlive their subscription.
	limit int
}

func (a *actor) subscribeOptions(call Call) engine.SubscribeOptions {
	o := engine.SubscribeOptions{
		Version:         call.number("version"),
		Unordered:       call.is("unordered"),
		OrderByKey:      call.get("unordered") == "by-key",
		OffsetReset:     engine.OffsetReset(withoutDefault(call.get("offset"))),
		Delivery:        engine.Guarantee(withoutDefault(call.get("delivery"))),
		MaxRetries:      call.number("retries"),
		RetryDelay:      call.duration("retry-delay"),
		RetryMultiplier: float64(call.number("multiplier")),
		MaxRetryDelay:   call.duration("max-delay"),
	}
	stored, ok := a.policies[a.ownScope(call.get("topic"))]
	switch {
	case ok && call.get("policy") == "stored":
		o = stored
	case ok && call.get("policy") == "compatible":
		o.Unordered = stored.Unordered
		o.OrderByKey = stored.OrderByKey
		o.Delivery = stored.Delivery
	}
	o.MaxConcurrency = call.number("concurrency")
	o.Timeout = call.duration("timeout")
	if a.process.Name() == successor {
		o.Replaces = billing
	}
	return o
}

// defaultCap is that of every policy without a MaxRetryDelay.
const defaultCap = time.Hour

// policyOf returns the fields of the group's policy, with the documented defaults.
func policyOf(o engine.SubscribeOptions) engine.SubscribeOptions {
	policy := engine.SubscribeOptions{
		Version: o.Version, Unordered: o.Unordered, OrderByKey: o.OrderByKey, OffsetReset: cmp.Or(o.OffsetReset, engine.Latest),
		Delivery: cmp.Or(o.Delivery, engine.AtLeastOnce), MaxRetries: max(0, cmp.Or(o.MaxRetries, 25)),
		RetryDelay: max(0, cmp.Or(o.RetryDelay, time.Second)), RetryMultiplier: cmp.Or(o.RetryMultiplier, 2),
		MaxRetryDelay: cmp.Or(o.MaxRetryDelay, defaultCap),
	}
	if o.MaxRetries == 0 && !o.Unordered && !o.OrderByKey {
		policy.MaxRetries = engine.NoRetryLimit
	}
	if o.Delivery == engine.AtMostOnce {
		policy.MaxRetries = 0
	}
	return policy
}

func storedPolicy(stored bson.D) engine.SubscribeOptions {
	multiplier, _ := document.Get(stored, "retryBackoffMultiplier").(float64)
	delivery, byKey := strings.CutSuffix(document.Text(stored, "delivery"), "-by-key")
	policy := engine.SubscribeOptions{
		Version: integer(stored, "configVersion"), Unordered: document.Get(stored, "ordered") != true && !byKey, OrderByKey: byKey,
		OffsetReset: engine.OffsetReset(document.Text(stored, "offsetReset")), Delivery: engine.Guarantee(delivery),
		MaxRetries: integer(stored, "maxRetries"), RetryDelay: time.Duration(integer(stored, "retryDelayMs")) * time.Millisecond,
		RetryMultiplier: multiplier,
	}
	if integer(stored, "maxRetryDelayVersion") == policy.Version {
		policy.MaxRetryDelay = time.Duration(integer(stored, "maxRetryDelayMs")) * time.Millisecond
	}
	if extended := nested(stored, "extendedRetries"); extended != nil && integer(extended, "configVersion") == policy.Version {
		policy.MaxRetries = integer(extended, "maxRetries")
		if document.Get(stored, "ordered") == true {
			policy.MaxRetries = engine.NoRetryLimit
		}
		policy.MaxRetryDelay = time.Duration(integer(extended, "maxRetryDelayMs")) * time.Millisecond
	}
	policy.MaxRetryDelay = cmp.Or(policy.MaxRetryDelay, defaultCap)
	return policy
}

// agreement returns the options whose policy is in force after Subscribe, and its outcome.
func (a *actor) agreement(topic string, o engine.SubscribeOptions) (inForce engine.SubscribeOptions, outcome string) {
	stored, exists := a.policies[a.ownScope(topic)]
	was, wanted := policyOf(stored), policyOf(o)
	hasEvents := slices.ContainsFunc(a.documents("events"), func(event bson.D) bool { return document.Text(event, "topic") == topic })
	switch {
	case o.Delivery == engine.AtMostOnce && o.MaxRetries > 0:
		return stored, refused
	case !exists && o.Replaces != "" && hasEvents && a.subscription(operate.Scope{Group: o.Replaces, Topic: topic}) == nil:
		return stored, refused
	case !exists && o.Replaces != "":
		return o, "took-over"
	case !exists:
		return o, "created"
	case was.Unordered != wanted.Unordered || was.OrderByKey != wanted.OrderByKey || was.Delivery != wanted.Delivery:
		return stored, refused
	case wanted.Version > was.Version:
		return o, "upgraded"
	case wanted.Version < was.Version:
		return stored, "adopted"
	case wanted == was:
		return stored, "joined"
	}
	return stored, refused
}

func (a *actor) subscribe(ctx context.Context, call Call) error {
	topic := call.get("topic")
	if a.isRemoved(a.ownScope(topic)) || a.mayInheritHeldKey(topic) {
		return nil
	}
	a.leave(topic)
	options := a.subscribeOptions(call)
	_, outcome := a.agreement(topic, options)
	if err := a.join(ctx, topic, options); err != nil {
		return err
	}
	a.judged(call, outcome)
	if outcome == refused { // the deploy is rolled back
		return a.rejoin(ctx, func(m *membership) bool { return m == a.members[member{a.process.Name(), topic}] })
	}
	return nil
}

// mayInheritHeldKey reports whether the process would take over from a group in which a failure
// holds an ordering key, or can come to hold one during the takeover. That is refused, possibly
// after the old group was paused, which a script would never resume.
func (a *actor) mayInheritHeldKey(topic string) bool {
	old := operate.Scope{Group: billing, Topic: topic}
	if a.process.Name() != successor || !a.policies[old].OrderByKey || a.subscription(a.ownScope(topic)) != nil {
		return false
	}
	return a.isServed(old) || a.snapshot().count(old, operate.Failed, operate.Running, operate.Abandoned) > 0
}

// join subscribes. A refusal is no error.
func (a *actor) join(ctx context.Context, topic string, o engine.SubscribeOptions) error {
	key, scope := member{a.process.Name(), topic}, a.ownScope(topic)
	m := cmp.Or(a.members[key], &membership{})
	a.members[key] = m
	inForce, outcome := a.agreement(topic, o)
	limit := 1
	if o.Unordered || o.OrderByKey {
		limit = cmp.Or(o.MaxConcurrency, a.engine.Options().Workers)
	}
	if outcome != refused { // a handler can start before Subscribe returns
		*m = membership{options: o, joined: true, active: true, limit: max(m.limit, limit)}
	}
	subscription, err := engine.NewTopic[payload](topic).Subscribe(ctx, a.engine, o, a.handler(topic, o))
	if err != nil && !errors.Is(err, engine.ErrConfiguration) {
		return err
	}
	if (err != nil) != (outcome == refused) {
		a.broken("expected Subscribe of %v with %+v to be %s; saw %v", scope, o, outcome, err)
	}
	if err != nil {
		return nil
	}
	a.subscriptions[topic] = subscription
	a.policies[scope] = inForce
	want := policyOf(inForce)
	if got := storedPolicy(a.subscription(scope)); got != want {
		a.broken("expected %v to have the policy %+v; saw %+v", scope, want, got)
	}
	want.MaxConcurrency = limit
	want.Timeout = cmp.Or(o.Timeout, 30*time.Minute)
	want.Replaces = o.Replaces
	if got := subscription.Options(); got != want || subscription.Topic() != topic {
		a.broken("expected the options %+v of topic %s; saw %+v of %s", want, topic, got, subscription.Topic())
	}
	return nil
}

// rejoin subscribes again to the topics that the process has had, as far as they are wanted.
func (a *actor) rejoin(ctx context.Context, wanted func(*membership) bool) error {
	for _, topic := range topics {
		m := a.members[member{a.process.Name(), topic}]
		if m == nil || !m.joined || !wanted(m) || a.subscriptions[topic] != nil || a.isRemoved(a.ownScope(topic)) {
			continue
		}
		if err := a.join(ctx, topic, m.options); err != nil {
			return err
		}
	}
	return nil
}

func (a *actor) rejoinAll(ctx context.Context, _ Call) error {
	return a.rejoin(ctx, func(*membership) bool { return true })
}

func (a *actor) unsubscribe(_ context.Context, call Call) error {
	a.leave(call.get("topic"))
	return nil
}

func (a *actor) leave(topic string) {
	subscription := a.subscriptions[topic]
	if subscription == nil {
		return
	}
	subscription.Unsubscribe()
	delete(a.subscriptions, topic)
	m := a.members[member{a.process.Name(), topic}]
	m.active = false
	m.leftAt = a.world.Now()
}

// close is a deploy: the process starts again a second later. I13 judges the call.
func (a *actor) close(_ context.Context, call Call) error {
	a.closed = true
	a.process.CloseWithin(call.duration("patience"))
	coreworld.Of(a.world).Process(a.process.Name()).Replace()
	return nil
}

// isRemoved reports whether an operator has removed the subscription. No replica then subscribes
// again, because the invariants would take the new group for the old one.
func (r *run) isRemoved(scope operate.Scope) bool {
	_, existed := r.policies[scope]
	return existed && r.subscription(scope) == nil
}

// isServed reports whether a replica is subscribed.
func (r *run) isServed(scope operate.Scope) bool {
	return slices.ContainsFunc(replicas, func(name string) bool {
		m := r.members[member{name, scope.Topic}]
		return groupOf(name) == scope.Group && m != nil && m.active
	})
}
