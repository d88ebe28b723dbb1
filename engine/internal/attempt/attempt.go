// Package attempt tells guards about the handler call in which they run. The handler's context
// carries that, so it survives when a router builds another engine.Event.
package attempt

import (
	"context"
	"sync"
)

// attempt is one call of a subscription's handler.
type attempt struct {
	data any // a func() (T, error), for the T of the topic

	mutex   sync.Mutex
	guarded []guardedCall
}

type contextKey struct{}

// With returns the context of a handler. Each call of data decodes the event's data anew.
func With[T any](ctx context.Context, data func() (T, error)) context.Context {
	return context.WithValue(ctx, contextKey{}, &attempt{data: data})
}

// from returns a new, empty attempt if the engine has not called the handler.
func from(ctx context.Context) *attempt {
	if a, ok := ctx.Value(contextKey{}).(*attempt); ok {
		return a
	}
	return &attempt{}
}

// locked is needed since a handler may call guards concurrently. The host's turn would do too, but
// taking it is a step of a simulation, which would change the course of saved schedules.
func (a *attempt) locked(run func()) {
	a.mutex.Lock()
	defer a.mutex.Unlock()
	run()
}

// HasType reports whether the engine has called a handler of T. If not, a guard's Event[T] was
// built field by field.
func HasType[T any](ctx context.Context) bool {
	_, same := from(ctx).data.(func() (T, error))
	return same
}
