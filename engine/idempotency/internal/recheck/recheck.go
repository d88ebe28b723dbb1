// Package recheck tells a store's Check that a running guard repeats it. The context carries that,
// so it passes through any wrapper of the store.
package recheck

import "context"

// Recheck is one repeated check. The store changes nothing in it.
type Recheck struct {
	// Warning is a change that leaves the store safe for claims. The guard reports it to OnError.
	Warning error
}

type contextKey struct{}

// With returns the context of the check.
func With(ctx context.Context, r *Recheck) context.Context {
	return context.WithValue(ctx, contextKey{}, r)
}

// From returns nil if the check is that of a start.
func From(ctx context.Context) *Recheck {
	r, _ := ctx.Value(contextKey{}).(*Recheck)
	return r
}
