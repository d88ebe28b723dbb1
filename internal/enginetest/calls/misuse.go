package calls

import (
	"context"
	"errors"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
)

// misuse makes a call that must store nothing. All but an empty batch must be refused.
func (a *actor) misuse(ctx context.Context, call Call) error {
	const tooLong = 101 * 365 * 24 * time.Hour
	topic, scope := engine.NewTopic[payload](topics[0]), operate.Scope{Group: billing, Topic: topics[0]}
	events, paused := len(a.documents("events")), isPaused(a.subscription(scope))
	var err error
	want := engine.ErrConfiguration
	switch call.get("by") {
	case "delay":
		_, err = topic.Publish(ctx, a.engine, payload{}, engine.PublishOptions{Delay: tooLong})
	case "delay-in-batch":
		_, err = topic.PublishAll(ctx, a.engine, []engine.Message[payload]{{}, {}, {Delay: tooLong}})
	case "ordering-key":
		_, err = topic.PublishAll(ctx, a.engine, []engine.Message[payload]{{}, {OrderingKey: "\xff"}})
	case "blank-topic":
		_, err = engine.NewTopic[payload](" ").PublishAll(ctx, a.engine, []engine.Message[payload]{{}})
	case "empty-batch":
		want = nil
		_, err = topic.PublishAll(ctx, a.engine, nil)
	case "no-reason":
		want = operate.ErrInvalid
		_, err = a.client.Pause(ctx, scope, operate.Request{By: "oncall"})
	case "no-operator":
		want = operate.ErrInvalid
		err = operate.Request{Reason: "none"}.Validate()
	case "half-scope":
		want = operate.ErrInvalid
		_, err = a.client.Pause(ctx, operate.Scope{Group: billing}, operate.Request{By: "oncall", Reason: "none"})
	case "unknown-group":
		return a.nameUnknownGroup(ctx, call)
	}
	if !errors.Is(err, want) {
		a.broken("expected %q to return %v; saw %v", call, want, err)
	}
	if len(a.documents("events")) != events || isPaused(a.subscription(scope)) != paused {
		a.broken("expected %q to store nothing; saw an event or a pause", call)
	}
	a.judged(call, invalid)
	return nil
}

// nameUnknownGroup checks that a misspelt name does not look like a group without work.
func (a *actor) nameUnknownGroup(ctx context.Context, call Call) error {
	scope, request := operate.Scope{Group: "misspelt", Topic: topics[0]}, operate.Request{By: "oncall", Reason: "none"}
	_, resumeErr := a.client.Resume(ctx, scope, request)
	_, retryErr := a.client.RetryAll(ctx, operate.Filter{Scope: scope}, request)
	_, listErr := a.client.List(ctx, operate.Query{Filter: operate.Filter{Scope: scope}})
	_, overviewErr := a.client.Overview(ctx, scope)
	for _, err := range []error{resumeErr, retryErr, listErr, overviewErr} {
		switch outcomeOf(operate.Result{}, err) {
		case noAnswer:
			return err
		case notFound:
		default:
			a.broken("expected %q to find no subscription; saw %v", call, err)
		}
	}
	a.judged(call, notFound)
	return nil
}
