// Package attempt tells guards about the handler call in which they run. The handler's context
// carries that, so it survives when a router builds another engine.Event.
package attempt

import (
	"context"
	"reflect"
	"sync"
)

// attempt is one call of a subscription's handler.
type attempt struct {
	dataType    reflect.Type    // of the topic
	allocations []reflect.Value // the pointers, slices and maps that the engine created for the event

	lock
	guarded    []guardedCall
	running    int  // guards
	concurrent bool // two guards have run side by side
}

type contextKey struct{}

// With returns the context of a handler of T.
func With[T any](ctx context.Context, allocations []reflect.Value) context.Context {
	return context.WithValue(ctx, contextKey{}, &attempt{dataType: reflect.TypeFor[T](), allocations: allocations})
}

// from returns a new, empty attempt if the engine has not called the handler.
func from(ctx context.Context) *attempt {
	if a, ok := ctx.Value(contextKey{}).(*attempt); ok {
		return a
	}
	return &attempt{}
}

// lock is needed since a handler may call guards concurrently. The host's turn would do too, but
// taking it is a step of a simulation, which would change the course of saved schedules.
type lock struct{ mutex sync.Mutex }

func (l *lock) locked(run func()) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	run()
}

// HasType reports whether the engine has called a handler of T. If not, a guard's Event[T] was
// built field by field.
func HasType[T any](ctx context.Context) bool {
	return from(ctx).dataType == reflect.TypeFor[T]()
}
