package calls

// The arguments of an operator's calls. A drawn value such as target=failed means little unless a
// delivery has failed, so the caller first publishes what the value needs.

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

// scope returns the subscription that a call names. Billing stands in for a group that has never
// subscribed to the topic, and its successor for billing after a takeover.
func (r *run) scope(call Call) operate.Scope {
	scope := operate.Scope{Group: call.get("group"), Topic: call.get("topic")}
	if _, ok := r.policies[scope]; !ok {
		scope.Group = billing
	}
	if r.isReplaced(scope) {
		scope.Group = successor
	}
	return scope
}

// wideScope is scope without the fields that the call leaves empty.
func (r *run) wideScope(call Call) operate.Scope {
	scope := r.scope(call)
	switch call.get("scope") {
	case "group":
		scope.Topic = ""
	case "topic":
		scope.Group = ""
	case "all":
		return operate.Scope{}
	}
	return scope
}

// recipes has the settings of a publication that leads to each target.
var recipes = map[string]string{
	"failed": "handler=permanent", "skipped": "delay=long", "delayed": "delay=long", "retrying": "handler=retry-after",
	"failed-twice": "handler=permanent-later",
	"running":      "handler=slow", "succeeded": "", "queued": "delay=short", "pending": "delay=short", "abandoned": "handler=slow",
}

// inState returns the deliveries of a scope that fit a target.
func (r *run) inState(scope operate.Scope, target string) []delivery {
	now := r.world.ServerNow()
	return slices.DeleteFunc(r.deliveries(), func(d delivery) bool {
		switch target {
		case "failed-twice":
			return !d.matches(operate.Filter{Scope: scope}, now) || d.attempts < 2
		case "delayed":
			return !selects(scope, d.Scope) || d.state(now) != operate.Queued || !d.waits(now)
		}
		return !d.matches(operate.Filter{Scope: scope, State: operate.State(target)}, now)
	})
}

// produce publishes an event for a target, and waits for its delivery. A pause or a blocked topic
// can leave that in another state.
func (a *actor) produce(ctx context.Context, scope operate.Scope, target string) (id string, err error) {
	ids, err := a.publishCall(ctx, written("publish topic="+scope.Topic+" "+recipes[target]))
	if err != nil || len(ids) == 0 {
		return "", err
	}
	if target == "fresh" || a.subscription(scope) == nil {
		return ids[0], nil
	}
	if err := a.await(ctx, deliveryKey{scope, ids[0]}, target); err != nil {
		return "", err
	}
	if target == "skipped" {
		err = a.skipRef(ctx, written("skip"), operate.Ref{Group: scope.Group, EventID: ids[0]})
	}
	return ids[0], err
}

// produceUpTo produces a target until the scope has count of them, or its topic is blocked.
func (a *actor) produceUpTo(ctx context.Context, scope operate.Scope, target string, count int) error {
	had := len(a.inState(scope, target))
	for range count - had {
		if _, err := a.produce(ctx, scope, target); err != nil {
			return err
		}
		has := len(a.inState(scope, target))
		if has == had {
			break
		}
		had = has
	}
	return nil
}

// await waits a few seconds at most, and only while a replica can still bring the target about.
func (a *actor) await(ctx context.Context, key deliveryKey, target string) error {
	needsHandler := strings.HasPrefix(recipes[target], "handler=") || target == "succeeded"
	for pause := 50 * time.Millisecond; pause < 8*time.Second && a.isServed(key.Scope); pause *= 3 {
		if err := a.process.Sleep(ctx, pause); err != nil {
			return err
		}
		d, ok := a.delivery(key)
		if ok && (!needsHandler || isPaused(a.subscription(key.Scope)) || d.state(a.world.ServerNow()) != operate.Queued) {
			break
		}
	}
	return nil
}

func (a *actor) ref(ctx context.Context, call Call) (ref operate.Ref, err error) {
	scope, target := a.scope(call), call.get("target")
	switch found := a.inState(scope, target); {
	case target == "unknown":
		ref.EventID = "no-such-event"
	case len(found) > 0:
		ref.EventID = found[len(found)-1].event
	default:
		ref.EventID, err = a.produce(ctx, scope, target)
	}
	if call.is("names-group") {
		ref.Group = scope.Group
	}
	latest := 1
	if d, ok := a.delivery(deliveryKey{scope, ref.EventID}); ok {
		latest = d.attempts
	}
	switch call.get("attempt") {
	case "latest":
		ref.Attempt = latest
	case "earlier":
		ref.Attempt = max(0, latest-1)
	case "later":
		ref.Attempt = latest + 1
	}
	return ref, err
}

var searchTexts = map[string]string{"upper-case": "GATEWAY", "punctuation": "503 (b", "code": "handler_err", "absent": "c.rd"}

func (a *actor) filter(ctx context.Context, call Call) (operate.Filter, error) {
	f := operate.Filter{Scope: a.wideScope(call), State: operate.State(withoutDefault(call.get("state")))}
	target := string(operate.Failed)
	if f.State != "" {
		target = string(f.State)
	}
	// Three deliveries fill more than a small batch, and have ends before, at and after a bound.
	if err := a.produceUpTo(ctx, a.scope(call), target, 3); err != nil {
		return f, err
	}
	f.ErrorContains = searchTexts[call.get("contains")]
	if f.State == operate.Skipped && call.get("contains") == "upper-case" {
		f.ErrorContains = "ONCALL"
	}
	var ends []time.Time
	for _, d := range a.inState(f.Scope, target) {
		ends = append(ends, d.endedAt())
	}
	slices.SortFunc(ends, time.Time.Compare)
	if len(ends) > 0 && call.get("since") == "an-end" {
		f.Since = ends[len(ends)/3]
	}
	if len(ends) > 0 && call.get("until") == "an-end" {
		f.Until = ends[len(ends)-1]
	}
	if call.get("until") == "future" {
		f.Until = a.world.ServerNow().Add(time.Hour)
	}
	return f, nil
}
