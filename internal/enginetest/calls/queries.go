package calls

// The calls that only read. Each answer is compared with the stored documents, unless they have
// changed during the call.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// answer is the outcome of a query, and a line for each of its items.
type answer struct {
	outcome string
	items   []string
}

const answered = "answered"

func (a *answer) add(values ...any) { a.items = append(a.items, fmt.Sprintf("%v", values)) }

// compare returns the error of a query that must be repeated.
func (s snapshot) compare(call Call, got, want answer, err error) error {
	got.outcome = answered
	if err != nil {
		got.outcome = outcomeOf(operate.Result{}, err)
	}
	if got.outcome == noAnswer {
		return err
	}
	if !s.isCurrent() {
		return nil
	}
	want.outcome = cmp.Or(want.outcome, answered)
	slices.Sort(got.items)
	slices.Sort(want.items)
	if got.outcome != want.outcome || (err == nil && !slices.Equal(got.items, want.items)) {
		s.broken("expected %q to return %v; saw %v, %v", call, want, got, err)
	}
	s.judged(call, got.outcome)
	return nil
}

func (a *answer) addStored(d delivery, now time.Time) {
	a.add(d.Scope, d.event, d.state(now), d.attempts, d.endedAt().UTC())
}

func (a *answer) addReturned(d operate.Delivery) {
	a.add(d.Scope, d.EventID, d.State, d.Attempt, d.EndedAt.UTC())
}

// maxPages ends a listing that never does. Its repeated items then show.
const maxPages = 500

func (a *actor) list(ctx context.Context, call Call) error {
	f, err := a.filter(ctx, call)
	if err != nil {
		return err
	}
	var got, want answer
	before := a.snapshot()
	for _, d := range before.deliveries {
		if d.matches(f, before.at) {
			want.addStored(d, before.at)
		}
	}
	want.add("count", len(want.items))
	state, bounded := cmp.Or(f.State, operate.Failed), !f.Since.IsZero() || !f.Until.IsZero()
	switch {
	case !state.Retryable() && state != operate.Retrying && (f.ErrorContains != "" || (bounded && state != operate.Succeeded)):
		want.outcome = invalid
	case len(a.subscriptionsIn(f.Scope)) == 0:
		want.outcome = notFound
	}
	query := operate.Query{Filter: f, Limit: call.number("limit")}
	for range maxPages {
		page, err := a.client.List(ctx, query)
		if err != nil {
			return before.compare(call, got, want, err)
		}
		if len(page.Deliveries) > cmp.Or(query.Limit, 50) {
			a.broken("expected %q to keep its limit; saw a page of %d", call, len(page.Deliveries))
		}
		for _, d := range page.Deliveries {
			got.addReturned(d)
		}
		query.After = page.Next
		if page.Next == "" {
			break
		}
	}
	summary, err := a.client.Summarize(ctx, f)
	got.add("count", summary.Count)
	return before.compare(call, got, want, err)
}

func (a *actor) show(ctx context.Context, call Call) error {
	ref, err := a.ref(ctx, call)
	if err != nil {
		return err
	}
	var got, want answer
	before := a.snapshot()
	p, d, ok := before.resolve(ref, "")
	if ok {
		want.addStored(d, before.at)
		want.add(isPaused(a.subscription(d.Scope)), d.attempts, true)
	} else {
		want.outcome = p.outcomes[0]
	}
	detail, err := a.client.Show(ctx, ref)
	got.addReturned(detail.Delivery)
	got.add(detail.Paused, len(detail.Attempts), detail.Event != nil)
	if err := before.compare(call, got, want, err); err != nil {
		return err
	}
	return a.find(ctx, call, ref.EventID)
}

func (a *actor) find(ctx context.Context, call Call, event string) error {
	var got, want answer
	before := a.snapshot()
	for _, d := range before.named(operate.Ref{EventID: event}) {
		want.addStored(d, before.at)
	}
	if len(want.items) == 0 {
		want.outcome = notFound
	}
	found, err := a.client.Find(ctx, event)
	for _, d := range found {
		got.addReturned(d)
	}
	return before.compare(call, got, want, err)
}

// count returns how many deliveries of a subscription are in any of the states.
func (s snapshot) count(scope operate.Scope, states ...operate.State) (n int) {
	for _, d := range s.deliveries {
		if d.Scope == scope && slices.Contains(states, d.state(s.at)) {
			n++
		}
	}
	return n
}

func (a *actor) overview(ctx context.Context, call Call) error {
	var got, want answer
	scope, before := a.wideScope(call), a.snapshot()
	for _, stored := range a.subscriptionsIn(scope) {
		one := scopeOf(stored)
		policy := a.policies[one]
		want.add(one, !policy.Unordered && !policy.OrderByKey, policy.OrderByKey, a.isAtMostOnce(one), isPaused(stored),
			before.count(one, operate.Queued, operate.Pending), before.count(one, operate.Running), before.count(one, operate.Abandoned),
			before.count(one, operate.Retrying), before.count(one, operate.Failed), before.count(one, operate.Skipped))
	}
	for _, topic := range topics {
		if one := (operate.Scope{Topic: topic}); scope.Group == "" && selects(scope, one) && a.awaitsGroup(topic) {
			want.add(one, false, false, false, false, 0, 0, 0, 0, 0, 0)
		}
	}
	if len(want.items) == 0 {
		want.outcome = notFound
	}
	all, err := a.client.Overview(ctx, scope)
	for _, t := range all {
		got.add(t.Scope, t.Ordered, t.ByKey, t.AtMostOnce, t.Paused, t.Queued, t.Running, t.Abandoned, t.Retrying, t.Failed, t.Skipped)
	}
	return before.compare(call, got, want, err)
}

// awaitsGroup reports whether the topic has no group, and an event that no removed group has had.
func (r *run) awaitsGroup(topic string) bool {
	newest := func(collection, field string) (stamp bson.Timestamp) {
		for _, stored := range r.documents(collection) {
			if own, _ := document.Get(stored, field).(bson.Timestamp); scopeOf(stored).Topic == topic && own.After(stamp) {
				stamp = own
			}
		}
		return stamp
	}
	return len(r.subscriptionsIn(operate.Scope{Topic: topic})) == 0 && newest("events", "sequence").After(newest("subscriptions", "removedAt"))
}

// mayStandStill reports whether some event is as old as the patience of Health. A stamp has whole
// seconds.
func (r *run) mayStandStill() bool {
	return len(r.messages) > 0 && r.world.Now()-r.messages[0].sentAt >= time.Minute-time.Second
}

func (a *actor) backlog(ctx context.Context, call Call) error {
	if err := a.engine.Ready(ctx); err != nil && !a.disturbed() {
		a.broken("expected %s to be ready without a fault; saw %v", a.process.Name(), err)
	}
	err := a.engine.Health(ctx)
	_, blocked := errors.AsType[*engine.BlockedError](err)
	_, stuck := errors.AsType[*engine.StuckError](err)
	isExpected := (blocked || stuck) && a.mayStandStill()
	if err != nil && !isExpected && !a.disturbed() {
		a.broken("expected %s to be healthy without a fault, unless work has waited for a minute; saw %v", a.process.Name(), err)
	}
	var got, want answer
	before := a.snapshot()
	for _, topic := range topics {
		if scope := a.ownScope(topic); a.subscriptions[topic] != nil {
			want.add(topic, before.count(scope, operate.Running, operate.Abandoned), before.count(scope, operate.Failed, operate.Skipped))
		}
	}
	all, err := a.engine.Backlog(ctx)
	for _, b := range all {
		got.add(b.Topic, b.Running, b.Failed)
	}
	return before.compare(call, got, want, err)
}

func historyQuery(call Call, attempts []bson.D) engine.HistoryQuery {
	q := engine.HistoryQuery{
		Status:    engine.AttemptStatus(withoutDefault(call.get("status"))),
		LockState: engine.LockState(withoutDefault(call.get("lock"))),
		Limit:     call.number("limit"),
	}
	if len(attempts) == 0 {
		return q
	}
	some := attempts[len(attempts)/2]
	switch call.get("scope") {
	case "group":
		q.ConsumerGroup = scopeOf(some).Group
	case "topic":
		q.Topic = scopeOf(some).Topic
	case "event":
		q.EventID = keyOf(some).event
	}
	if call.is("from") {
		q.From = date(some, "createdAt")
	}
	if call.is("to") {
		q.To = date(some, "createdAt")
	}
	return q
}

func lockState(attempt bson.D, now time.Time) engine.LockState {
	switch until := date(attempt, "lockedUntil"); {
	case !isPending(attempt):
		return ""
	case until.IsZero():
		return engine.LockQueued
	case until.After(now):
		return engine.LockActive
	}
	return engine.LockExpired
}

// selectsAttempt follows the documentation of engine.HistoryQuery.
func selectsAttempt(q engine.HistoryQuery, attempt bson.D, now time.Time) bool {
	key, created := keyOf(attempt), date(attempt, "createdAt")
	inState := q.Status == "" || string(q.Status) == document.Text(attempt, "status")
	if q.LockState != "" {
		inState = q.LockState == lockState(attempt, now)
	}
	return inState && selects(operate.Scope{Group: q.ConsumerGroup, Topic: q.Topic}, key.Scope) &&
		cmp.Or(q.EventID, key.event) == key.event && !created.Before(q.From) && (q.To.IsZero() || !created.After(q.To))
}

func (a *actor) history(ctx context.Context, call Call) error {
	var got, want answer
	before, attempts := a.snapshot(), a.documents("history")
	query := historyQuery(call, attempts)
	for _, stored := range attempts {
		if selectsAttempt(query, stored, before.at) {
			want.add(document.Text(stored, "_id"), integer(stored, "attempt"), document.Text(stored, "status"), lockState(stored, before.at))
		}
	}
	for range maxPages {
		page, err := a.engine.History(ctx, query)
		if err != nil {
			return err
		}
		for _, attempt := range page.Attempts {
			got.add(attempt.ID, attempt.Number, attempt.Status, attempt.LockState)
		}
		query.After = page.Next
		if page.Next == "" {
			break
		}
	}
	return before.compare(call, got, want, nil)
}
