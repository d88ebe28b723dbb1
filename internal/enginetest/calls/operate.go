package calls

// What each action of an operator promises.

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// named returns the deliveries that a reference names.
func (s snapshot) named(ref operate.Ref) (found []delivery) {
	for _, d := range s.deliveries {
		if d.event == ref.EventID && selects(operate.Scope{Group: ref.Group}, d.Scope) {
			found = append(found, d)
		}
	}
	return found
}

// resolve begins the promise of an action on one delivery. It is complete unless there is one.
func (s snapshot) resolve(ref operate.Ref, record string) (p promise, d delivery, ok bool) {
	p = promise{record: record, concerns: func(key deliveryKey) bool { return key.event == ref.EventID }}
	switch found := s.named(ref); len(found) {
	case 0:
		return p.outcome(notFound), d, false
	case 1:
		return p, found[0], true
	}
	return p.outcome(invalid), d, false
}

func (r *run) isAtMostOnce(scope operate.Scope) bool {
	return r.policies[scope].Delivery == engine.AtMostOnce
}

func (s snapshot) retryPromise(ref operate.Ref) promise {
	p, d, ok := s.resolve(ref, "retry")
	if !ok {
		return p
	}
	fits, ended := ref.Attempt == 0 || ref.Attempt == d.attempts, d.state(s.at).Retryable()
	retriedAfter := integer(d.stored, "retriedAfter")
	switch {
	case fits && d.waits(s.at), fits && ended && !s.isAtMostOnce(d.Scope):
		return p.change(d.deliveryKey)
	case ref.Attempt > 0 && ref.Attempt == retriedAfter: // the repetition of a retry
		return p.outcome(unchanged)
	case retriedAfter > 0 || document.Has(d.last, "actions"): // it may be one
		return p.outcome(unchanged, refused)
	}
	return p.outcome(refused)
}

// onTarget makes an action on the call's delivery, once or twice.
func (a *actor) onTarget(ctx context.Context, call Call, action func(context.Context, Call, operate.Ref) error) error {
	ref, err := a.ref(ctx, call)
	if err != nil {
		return err
	}
	if err := action(ctx, call, ref); err != nil || !call.is("repeated") {
		return err
	}
	if err := a.process.Sleep(ctx, a.engine.Options().PollInterval); err != nil {
		return err
	}
	return action(ctx, call, ref)
}

func (a *actor) retry(ctx context.Context, call Call) error { return a.onTarget(ctx, call, a.retryRef) }

func (a *actor) retryRef(ctx context.Context, call Call, ref operate.Ref) error {
	if takesEffect(call) {
		a.hurried[ref.EventID] = true
	}
	before := a.snapshot()
	p := before.retryPromise(ref)
	outcome, err := a.act(ctx, call, before, p, func(ctx context.Context, request operate.Request) (operate.Result, error) {
		return a.clientFor(call).Retry(ctx, ref, request)
	})
	if outcome == changed && takesEffect(call) {
		a.checkRetried(call, before, p.changes)
	}
	return err
}

// checkRetried requires that each delivery has an attempt that is due, or has had it.
func (a *actor) checkRetried(call Call, before snapshot, retried []deliveryKey) {
	after := a.deliveries()
	for _, was := range before.deliveries {
		i := slices.IndexFunc(after, func(d delivery) bool { return d.deliveryKey == was.deliveryKey })
		if i < 0 || !slices.Contains(retried, was.deliveryKey) || before.hadFault() {
			continue
		}
		now := after[i]
		if document.Has(now.stored, "queuedKey") && document.Text(now.stored, "status") == "pending" && was.state(before.at).Retryable() {
			continue // it waits for its turn in its key, which I2 and I8 time
		}
		sameAttempt := now.attempts == was.attempts && integer(now.last, "snoozes") == integer(was.last, "snoozes")
		if sameAttempt && (was.state(before.at).Retryable() || now.waits(a.world.ServerNow())) {
			a.broken("expected %q to give %v an attempt that is due; saw %v", call, was.deliveryKey, now.last)
		}
	}
}

func (a *actor) skip(ctx context.Context, call Call) error { return a.onTarget(ctx, call, a.skipRef) }

func (s snapshot) skipPromise(ref operate.Ref) promise {
	p, d, ok := s.resolve(ref, "skip")
	switch {
	case !ok:
		return p
	case d.state(s.at) == operate.Skipped:
		return p.outcome(unchanged)
	case d.isUnclaimed(s.at) && (ref.Attempt == 0 || ref.Attempt == d.attempts):
		return p.change(d.deliveryKey)
	}
	return p.outcome(refused)
}

func (a *actor) skipRef(ctx context.Context, call Call, ref operate.Ref) error {
	before := a.snapshot()
	outcome, err := a.act(ctx, call, before, before.skipPromise(ref), func(ctx context.Context, request operate.Request) (operate.Result, error) {
		return a.clientFor(call).Skip(ctx, ref, request)
	})
	seesDiscovery := call.get("transaction") == "none" || call.get("timing") == "immediately"
	if outcome == notFound && call.get("target") == "fresh" && seesDiscovery && a.isServed(a.scope(call)) && !a.disturbed() {
		a.broken("expected %q to wait for the discovery of event %s; saw it give up", call, ref.EventID)
	}
	after := a.snapshot()
	isSkipped := func(d delivery) bool { return d.state(after.at) == operate.Skipped }
	if outcome == changed && takesEffect(call) && !slices.ContainsFunc(after.named(ref), isSkipped) {
		a.broken("expected %q to end the delivery of event %s as skipped; saw %v", call, ref.EventID, after.named(ref))
	}
	return err
}

func (a *actor) retryAll(ctx context.Context, call Call) error {
	f, err := a.filter(ctx, call)
	if err != nil {
		return err
	}
	before := a.snapshot()
	p := promise{record: "retry", outcomes: []string{unchanged}, concerns: func(key deliveryKey) bool { return selects(f.Scope, key.Scope) }}
	if len(a.subscriptionsIn(f.Scope)) == 0 {
		p = p.outcome(notFound)
	}
	untilNow := f
	if f.Until.IsZero() || f.Until.After(before.at) {
		untilNow.Until = before.at
	}
	for _, d := range before.deliveries {
		switch {
		case !d.matches(untilNow, before.at):
		case a.isAtMostOnce(d.Scope):
			p.refusals++
		default:
			p = p.change(d.deliveryKey)
			a.hurried[d.event] = a.hurried[d.event] || takesEffect(call) // it may have been skipped in its delay
		}
	}
	outcome, err := a.act(ctx, call, before, p, func(ctx context.Context, request operate.Request) (operate.Result, error) {
		result, err := a.clientFor(call).RetryAll(ctx, f, request)
		if err == nil && (result.Until.Before(untilNow.Until) || result.Until.After(a.world.ServerNow())) {
			a.broken("expected %q to return the bound %v; saw %v", call, untilNow.Until.UTC(), result.Until.UTC())
		}
		return result, err
	})
	if outcome == changed && takesEffect(call) {
		a.checkRetried(call, before, p.changes)
	}
	return err
}

func (a *actor) pause(ctx context.Context, call Call) error {
	return a.setPaused(ctx, call, a.scope(call), true)
}

func (a *actor) resume(ctx context.Context, call Call) error {
	if call.is("paused-first") {
		if err := a.setPaused(ctx, written("pause"), a.scope(call), true); err != nil {
			return err
		}
	}
	return a.setPaused(ctx, call, a.scope(call), false)
}

func (a *actor) resumeAll(ctx context.Context, call Call) error {
	for _, stored := range a.documents("subscriptions") {
		if isPaused(stored) && !a.isReplaced(scopeOf(stored)) {
			if err := a.setPaused(ctx, call, scopeOf(stored), false); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *actor) setPaused(ctx context.Context, call Call, scope operate.Scope, paused bool) error {
	p, action := promise{record: "resume"}, a.clientFor(call).Resume
	if paused {
		p.record = "pause"
		action = a.clientFor(call).Pause
	}
	was := a.subscriptionsIn(operate.Scope{})
	switch stored := a.subscription(scope); {
	case stored == nil:
		p = p.outcome(notFound)
	case isPaused(stored) == paused:
		p = p.outcome(unchanged)
	default:
		p = p.change(deliveryKey{Scope: scope})
	}
	outcome, err := a.act(ctx, call, a.snapshot(), p, func(ctx context.Context, request operate.Request) (operate.Result, error) {
		return action(ctx, scope, request)
	})
	if err != nil {
		return err
	}
	for _, stored := range was {
		want := isPaused(stored)
		if scopeOf(stored) == scope && takesEffect(call) && outcome != invalid {
			want = paused
		}
		if isPaused(a.subscription(scopeOf(stored))) != want {
			a.broken("expected %v to have paused=%t after %q; saw the opposite", scopeOf(stored), want, call)
		}
	}
	return nil
}

func (a *actor) remove(ctx context.Context, call Call) error {
	scope := operate.Scope{Group: call.get("group"), Topic: call.get("topic")}
	if call.is("paused-first") {
		if err := a.setPaused(ctx, written("pause"), scope, true); err != nil {
			return err
		}
	}
	before := a.snapshot()
	p := promise{record: "remove", concerns: func(key deliveryKey) bool { return key.Scope == scope }}
	stored := a.subscription(scope)
	switch {
	case stored == nil:
		p = p.outcome(notFound)
	case document.Has(stored, "removing"): // an earlier try has begun, and has left the record
		return a.finishRemoval(ctx, scope)
	case !isPaused(stored) || len(a.inState(scope, string(operate.Running))) > 0:
		p = p.outcome(refused)
	default:
		p = p.change(deliveryKey{Scope: scope})
	}
	was := a.everything()
	outcome, err := a.act(ctx, call, before, p, func(ctx context.Context, request operate.Request) (operate.Result, error) {
		return a.clientFor(call).Remove(ctx, scope, request)
	})
	if err != nil {
		return err
	}
	a.checkRemoved(scope, was, outcome == changed && takesEffect(call))
	return nil
}

func (a *actor) finishRemoval(ctx context.Context, scope operate.Scope) error {
	was := a.everything()
	_, err := a.client.Remove(ctx, scope, operate.Request{By: "oncall", Reason: "again"})
	if err == nil {
		a.checkRemoved(scope, was, true)
	}
	return err
}

func (r *run) everything() []bson.D {
	return slices.Concat(r.documents("events"), r.documents("subscriptions"), r.documents("deliveries"), r.documents("history"))
}

// checkRemoved requires that the documents of a removed scope are gone, and that all others stay.
func (r *run) checkRemoved(scope operate.Scope, was []bson.D, removed bool) {
	left := map[string]bool{}
	for _, stored := range r.everything() {
		left[document.Text(stored, "_id")] = true
	}
	for _, stored := range was {
		if stays := !removed || scopeOf(stored) != scope; left[document.Text(stored, "_id")] != stays {
			r.broken("expected a removal of %v to delete its documents, and no others; saw it wrong about %v", scope, stored)
		}
	}
}
