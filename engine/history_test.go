package engine_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
)

// Every kind of attempt is queried by every field, and the results are compared with the documents.
func TestHistoryMatchesStoredAttempts(t *testing.T) {
	w, err := sim.New(sim.Config{Limit: time.Minute, Plan: faults.Plan{Faults: []faults.Fault{{
		// Its lease expires, and no other replica reaps it.
		Kind: faults.Crash, Process: "shipping", Point: protocol.HandlerStart, Position: faults.After, Occurrence: 1,
	}}}})
	if err != nil {
		t.Fatal(err)
	}
	checked := false
	consume := func(group string, handler engine.Handler[int]) func(context.Context, *sim.Process) (*engine.Engine, error) {
		return func(ctx context.Context, p *sim.Process) (*engine.Engine, error) {
			eng, err := p.Open(ctx, engine.Options{ConsumerGroup: group})
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{
					Unordered: true, OffsetReset: engine.Earliest, MaxRetries: 1, RetryDelay: 10 * time.Second, RetryMultiplier: 1,
				}, handler)
			}
			return eng, err
		}
	}
	w.Add("shipping", func(ctx context.Context, p *sim.Process) error {
		_, err := consume("shipping", handle)(ctx, p)
		return err
	})
	w.Add("billing", func(ctx context.Context, p *sim.Process) error {
		eng, err := consume("billing", func(ctx context.Context, event engine.Event[int]) error {
			switch event.Data {
			case 1:
				return sim.Sleep(ctx, 1500*time.Millisecond)
			case 2:
				return errors.New("declined")
			case 4:
				panicBelow(100)
			}
			return sim.Sleep(ctx, time.Hour)
		})(ctx, p)
		for _, number := range []int{1, 2, 3, 4} {
			if err == nil {
				_, err = orders.Publish(ctx, eng, number)
			}
		}
		if err == nil {
			err = p.Sleep(ctx, 35*time.Second)
		}
		if err == nil { // it fails at once, and waits for its retry
			_, err = orders.Publish(ctx, eng, 2)
		}
		if err == nil {
			err = p.Sleep(ctx, time.Second)
		}
		if err == nil {
			checkHistory(ctx, t, eng, w.Model().Documents(sim.Database, "orionjs.pulse.history"), p.World().ServerNow())
			checked = true
		}
		return err
	})
	if w.Run(); !checked {
		t.Error("the history was not checked")
	}
}

// panicBelow panics at the given call depth.
func panicBelow(calls int) {
	if calls == 0 {
		panic("broken")
	}
	panicBelow(calls - 1)
}

func checkHistory(ctx context.Context, t *testing.T, eng *engine.Engine, stored []bson.D, now time.Time) {
	all := make([]engine.Attempt, len(stored))
	states := map[engine.LockState]int{}
	for i, d := range stored {
		all[i] = decodeAttempt(d, now)
		states[all[i].LockState]++
	}
	slices.SortFunc(all, func(a, b engine.Attempt) int { return cmp.Compare(b.ID, a.ID) })
	if states[engine.LockActive] == 0 || states[engine.LockQueued] == 0 || states[engine.LockExpired] == 0 || states[""] < 4 {
		t.Errorf("the attempts are too much alike: %v", states)
	}
	if !slices.ContainsFunc(all, func(a engine.Attempt) bool {
		return a.Error != nil && a.Error.Name == "panic" && a.Error.Message == "broken" &&
			strings.Contains(a.Error.Stack, "engine_test/history_test.go:")
	}) {
		t.Error("no attempt says where its handler panicked")
	}
	one := all[len(all)/2]
	for _, query := range []engine.HistoryQuery{
		{}, {Topic: orders.Name()}, {Topic: "others"}, {EventID: one.EventID}, {ConsumerGroup: "billing"}, {ConsumerGroup: "shipping"},
		{Status: engine.AttemptPending}, {Status: engine.AttemptSuccess}, {Status: engine.AttemptError},
		{LockState: engine.LockActive}, {LockState: engine.LockQueued}, {LockState: engine.LockExpired},
		{LockState: engine.LockQueued, Status: engine.AttemptSuccess},
		{LockState: engine.LockActive, Topic: "others"}, {LockState: engine.LockActive, ConsumerGroup: "shipping"},
		{From: one.CreatedAt}, {To: one.CreatedAt}, {From: one.CreatedAt, To: one.CreatedAt}, {After: one.ID},
		{From: all[0].CreatedAt}, {To: all[len(all)-1].CreatedAt},
	} {
		want := slices.DeleteFunc(slices.Clone(all), func(a engine.Attempt) bool { return !matches(query, a) })
		for limit := range len(all) + 2 { // zero is the default
			query := query
			query.Limit = limit
			var got []engine.Attempt
			for more := true; more; {
				page, err := eng.History(ctx, query)
				if err != nil || limit > 0 && len(page.Attempts) > limit || len(got) > 0 && len(page.Attempts) == 0 {
					t.Errorf("%+v: %d attempts, %v", query, len(page.Attempts), err)
					return
				}
				got = append(got, page.Attempts...)
				query.After, more = page.Next, page.Next != ""
			}
			if !slices.EqualFunc(got, want, sameAttempt) {
				t.Errorf("%+v:\n%+v\nwant\n%+v", query, got, want)
			}
		}
	}
}

// matches reports whether the query selects the attempt.
func matches(q engine.HistoryQuery, a engine.Attempt) bool {
	status := q.LockState != "" || q.Status == "" || q.Status == a.Status
	return status && (q.Topic == "" || q.Topic == a.Topic) && (q.EventID == "" || q.EventID == a.EventID) &&
		(q.ConsumerGroup == "" || q.ConsumerGroup == a.ConsumerGroup) && (q.LockState == "" || q.LockState == a.LockState) &&
		(q.From.IsZero() || !a.CreatedAt.Before(q.From)) && (q.To.IsZero() || !a.CreatedAt.After(q.To)) && (q.After == "" || a.ID < q.After)
}

func sameAttempt(a, b engine.Attempt) bool {
	if a.Error != nil && b.Error != nil && *a.Error == *b.Error {
		a.Error, b.Error = nil, nil
	}
	return a == b
}

// decodeAttempt decodes a document as the comments of engine.Attempt specify.
func decodeAttempt(d bson.D, now time.Time) engine.Attempt {
	date := func(key string) (at time.Time) {
		if stored, is := document.Get(d, key).(bson.DateTime); is {
			at = stored.Time()
		}
		return at
	}
	a := engine.Attempt{
		ID: document.Text(d, "_id"), DeliveryID: document.Text(d, "deliveryId"), EventID: document.Text(d, "eventId"),
		ConsumerGroup: document.Text(d, "consumerGroup"), Topic: document.Text(d, "topic"),
		Number: int(document.Integer(document.Get(d, "attempt"))),
		Status: engine.AttemptStatus(document.Text(d, "status")), CreatedAt: date("createdAt"), NextAttemptAt: date("nextAttemptAt"),
		LockOwner: document.Text(d, "lockOwner"), LockToken: document.Text(d, "lockToken"),
		StartedAt: date("startedAt"), LockedAt: date("lockedAt"), LockedUntil: date("lockedUntil"), HeartbeatAt: date("heartbeatAt"),
		EndedAt: date("endedAt"), ExpiresAt: date("expiresAt"),
	}
	if !a.EndedAt.IsZero() {
		a.Duration = a.EndedAt.Sub(a.StartedAt)
	}
	if failure, failed := document.Get(d, "error").(bson.D); failed {
		a.Error = &engine.AttemptFailure{
			Code: document.Text(failure, "code"), Name: document.Text(failure, "name"),
			Message: document.Text(failure, "message"), Stack: document.Text(failure, "stack"),
		}
	}
	switch {
	case a.Status != engine.AttemptPending:
	case a.LockToken == "":
		a.LockState = engine.LockQueued
	case a.LockedUntil.After(now):
		a.LockState = engine.LockActive
	default:
		a.LockState = engine.LockExpired
	}
	return a
}
