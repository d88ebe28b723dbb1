package calls

// What all actions of an operator promise: they change what they name and nothing else, only if
// they take effect, and their result says so.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// The outcomes of a call.
const (
	changed   = "changed"
	unchanged = "unchanged"
	refused   = "refused"
	notFound  = "not-found"
	invalid   = "invalid"
	// noAnswer is any other error, after which the caller repeats the call.
	noAnswer = "no-answer"
)

func outcomeOf(result operate.Result, err error) string {
	switch {
	case errors.Is(err, operate.ErrRefused):
		return refused
	case errors.Is(err, operate.ErrNotFound):
		return notFound
	case errors.Is(err, operate.ErrInvalid):
		return invalid
	case err != nil:
		return noAnswer
	case result.Changed > 0:
		return changed
	}
	return unchanged
}

// promise is what the model expects of an action, from the state in which it begins.
type promise struct {
	// record is the Kind of the Action that it leaves in each document that it changes.
	record string
	// outcomes are those that the documentation allows.
	outcomes []string
	// changes has the deliveries to change. A key without an event stands for its subscription.
	changes []deliveryKey
	// refusals counts the deliveries that a bulk action must leave out.
	refusals int
	// concerns reports whether a concurrent change of the delivery can change the outcome.
	concerns func(deliveryKey) bool
}

func (p promise) outcome(outcomes ...string) promise {
	p.outcomes = outcomes
	return p
}

func (p promise) change(key deliveryKey) promise {
	p.changes = append(p.changes, key)
	return p.outcome(changed)
}

// effects is what happened during an action.
type effects struct {
	// recorded has what carries the action's record, and written what an operator's step has
	// changed or deleted.
	recorded, written []deliveryKey
	// contested has the deliveries that a replica, or the passing of time, has changed first.
	contested []deliveryKey
}

type actionFunc func(context.Context, operate.Request) (operate.Result, error)

// act makes an action in the call's transaction and timing, and judges it. It returns an error only
// if the action must be repeated.
func (a *actor) act(ctx context.Context, call Call, before snapshot, p promise, action actionFunc) (outcome string, err error) {
	a.requests++
	request := operate.Request{By: "oncall", Reason: fmt.Sprint("$request ", a.requests), DryRun: call.is("dry-run")}
	if call.get("timing") == "on-commit" && call.get("transaction") == "none" {
		p = promise{outcomes: []string{invalid}}
	}
	var result operate.Result
	tries := 0
	err = a.transact(ctx, call, func(ctx context.Context) (err error) {
		tries++
		result, err = action(timed(ctx, call), request)
		return err
	})
	outcome = outcomeOf(result, err)
	e := before.effects(p.record, request)
	for _, key := range e.written {
		if !takesEffect(call) || !slices.Contains(slices.Concat(p.changes, e.contested), key) {
			a.broken("expected %q to leave %v alone; saw it changed", call, key)
		}
	}
	if outcome == noAnswer {
		return outcome, err
	}
	// The driver and the transaction repeat a command after a fault, and then find it done.
	once := tries == 1 && !before.hadFault()
	if once && takesEffect(call) && result.Changed != len(e.recorded) {
		a.broken("expected %q to count and record the same changes; saw %d counted and %v recorded", call, result.Changed, e.recorded)
	}
	contested := p.concerns != nil && slices.ContainsFunc(e.contested, p.concerns)
	if takesEffect(call) && (err == nil || !contested) {
		for _, key := range p.changes {
			if !slices.Contains(slices.Concat(e.recorded, e.contested), key) {
				a.broken("expected %q to change %v; saw no record of that, and the result %+v, %v", call, key, result, err)
			}
		}
	}
	if once && !contested {
		a.checkResult(call, p, result, err)
	}
	return outcome, nil
}

func (a *actor) checkResult(call Call, p promise, result operate.Result, err error) {
	refusals := 0
	for _, refusal := range result.Refused {
		refusals += refusal.Count
	}
	outcome := outcomeOf(result, err)
	if !slices.Contains(p.outcomes, outcome) || result.Changed != len(p.changes) || refusals != p.refusals {
		a.broken("expected %q to end as %v, with %d changes and %d refusals; saw %+v, %v",
			call, p.outcomes, len(p.changes), p.refusals, result, err)
	}
	isReplaced := func(key deliveryKey) bool { return key.event != "" && a.isReplaced(key.Scope) }
	concernsSuccessor := p.record != "dismiss" // a failure stays behind
	if concernsSuccessor && slices.ContainsFunc(p.changes, isReplaced) && len(result.Warnings) == 0 {
		a.broken("expected %q to warn that it acts on a replaced group; saw %+v", call, result)
	}
	a.judged(call, outcome)
}

func timed(ctx context.Context, call Call) context.Context {
	switch timing := call.get("timing"); {
	case timing == "immediately":
		return operate.Immediately(ctx)
	case timing == "on-commit" || call.get("transaction") != "none": // a bare action is refused there
		return operate.OnCommit(ctx)
	}
	return ctx
}

func takesEffect(call Call) bool {
	return !call.is("dry-run") && (call.get("transaction") != "abort" || call.get("timing") == "immediately")
}

func (s snapshot) effects(record string, request operate.Request) (e effects) {
	add := func(keys *[]deliveryKey, key deliveryKey) {
		if !slices.Contains(*keys, key) {
			*keys = append(*keys, key)
		}
	}
	for _, event := range s.since() {
		write, ok := event.Data.(*journal.Write)
		if !ok || event.Kind != journal.Wrote {
			continue
		}
		key, byOperator := keyOf(write.Document), protocol.IsOperatorStep(store.Point(write.Point))
		switch {
		case byOperator && hasRecord(write.Document, record, request):
			add(&e.recorded, key)
			add(&e.written, key)
		case !isOfDelivery(write):
		case byOperator:
			add(&e.written, key)
		case !slices.Contains(e.written, key):
			add(&e.contested, key)
		}
	}
	now := s.world.ServerNow()
	for _, d := range s.deliveries {
		if d.state(s.at) == operate.Pending || d.state(s.at) != d.state(now) || d.waits(s.at) != d.waits(now) {
			add(&e.contested, d.deliveryKey)
		}
	}
	return e
}

func hasRecord(stored bson.D, kind string, request operate.Request) bool {
	all, _ := document.Get(stored, "actions").(bson.A)
	if len(all) == 0 {
		return false
	}
	last, _ := all[len(all)-1].(bson.D)
	return document.Text(last, "kind") == kind && document.Text(last, "by") == request.By && document.Text(last, "reason") == request.Reason
}
