package attempt

// A transactional guard runs its handler in a transaction that the handler has not asked for. A
// write to a subscription cannot finish there: discovery moves the subscription's cursor with every
// new event, so each rerun would conflict again.

import "context"

// transaction is one run of a guarded handler.
type transaction struct {
	owner *attempt // its lock protects bypassed
	leave func(context.Context) context.Context
	// bypassed says that the handler has written outside, which the snapshot does not show.
	bypassed bool
}

type transactionKey struct{}

// WithTransaction marks the context of a guard's transaction. leave removes that transaction from
// a derived context, and keeps one that the handler has started itself.
func WithTransaction(ctx context.Context, leave func(context.Context) context.Context) context.Context {
	return context.WithValue(ctx, transactionKey{}, &transaction{owner: from(ctx), leave: leave})
}

// BypassTransaction returns a context for writes that do not join a guard's transaction.
func BypassTransaction(ctx context.Context) context.Context {
	t, ok := ctx.Value(transactionKey{}).(*transaction)
	if !ok {
		return ctx
	}
	t.owner.locked(func() { t.bypassed = true })
	return t.leave(ctx)
}

// FollowBypass returns a context that sees what [BypassTransaction] has let the handler write.
// Without such a write it returns ctx.
func FollowBypass(ctx context.Context) context.Context {
	t, ok := ctx.Value(transactionKey{}).(*transaction)
	if !ok {
		return ctx
	}
	var bypassed bool
	t.owner.locked(func() { bypassed = t.bypassed })
	if !bypassed {
		return ctx
	}
	return t.leave(ctx)
}
