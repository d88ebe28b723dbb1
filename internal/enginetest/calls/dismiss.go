package calls

// What a dismissal promises: it changes failed deliveries, and no others.

import (
	"context"

	"github.com/fencepost-sim/fencepost/engine/operate"
)

func (s snapshot) dismissPromise(ref operate.Ref) promise {
	p, d, ok := s.resolve(ref, "dismiss")
	switch {
	case !ok:
		return p
	case d.state(s.at) == operate.Dismissed:
		return p.outcome(unchanged)
	case d.state(s.at) == operate.Failed && (ref.Attempt == 0 || ref.Attempt == d.attempts):
		return p.change(d.deliveryKey)
	}
	return p.outcome(refused)
}

func (a *actor) dismiss(ctx context.Context, call Call) error {
	return a.onTarget(ctx, call, func(ctx context.Context, call Call, ref operate.Ref) error {
		ref.Group = a.scope(call).Group
		before := a.snapshot()
		_, err := a.act(ctx, call, before, before.dismissPromise(ref), func(ctx context.Context, request operate.Request) (operate.Result, error) {
			return a.clientFor(call).Dismiss(ctx, ref, request)
		})
		return err
	})
}

func (a *actor) dismissAll(ctx context.Context, call Call) error {
	f, err := a.filter(ctx, call)
	if err != nil {
		return err
	}
	before := a.snapshot()
	p := promise{record: "dismiss", outcomes: []string{unchanged}, concerns: func(key deliveryKey) bool { return selects(f.Scope, key.Scope) }}
	if len(a.subscriptionsIn(f.Scope)) == 0 {
		p = p.outcome(notFound)
	}
	f.Until = before.at
	for _, d := range before.deliveries {
		if d.matches(f, before.at) {
			p = p.change(d.deliveryKey)
		}
	}
	_, err = a.act(ctx, call, before, p, func(ctx context.Context, request operate.Request) (operate.Result, error) {
		return a.clientFor(call).DismissAll(ctx, f, request)
	})
	return err
}
