package attempt

// A guard's key names the event and not the handler. So of two handlers under one guard, the second
// finds the first one's record and is skipped. Other keys would repeat the effects that are already
// recorded, so the attempt fails instead.

import (
	"context"
	"fmt"
	"reflect"
	"slices"
)

// Key is what a guard records.
type Key struct {
	// Records identifies where the guard keeps them. It must be comparable.
	Records             any
	Group, Topic, Event string
}

// Step is one guarded handler. Its address tells it from the others.
type Step struct {
	// Address, if set, says where the guard seems to keep its records. Two guards with one address
	// can still have different ones, so it never keeps a handler from running: it only turns a skip
	// into an error.
	Address string
}

type guardedCall struct {
	key  Key
	step *Step
	data any // of the event that the step was given
}

// depthKey is the context's key for the number of enclosing guards.
type depthKey struct{}

// Remedy is the advice for two steps that share a key.
const Remedy = `guard both steps as one handler, or give the second its own key, as with event.ConsumerGroup += "/email"`

// Run calls guard, which returns whether it has skipped its handler as a duplicate. Run fails a
// skip if the attempt has used the key for another step, or for other data. It refuses a key that
// an enclosing guard holds, since guard would wait for itself.
func (s *Step) Run(ctx context.Context, key Key, data any, guard func(context.Context) (skipped bool, err error)) error {
	if ctx.Value(key) != nil {
		return fmt.Errorf("fencepost: event %s of topic %s is guarded again inside its guard; %s", key.Event, key.Topic, Remedy)
	}
	a := from(ctx)
	depth, _ := ctx.Value(depthKey{}).(int)
	ctx = context.WithValue(context.WithValue(ctx, key, s), depthKey{}, depth+1)
	if s.Address != "" {
		key.Records = s.Address
	}
	call := guardedCall{key, s, data}
	a.locked(func() {
		a.guarded = append(a.guarded, call)
		a.concurrent = a.concurrent || a.running > depth
		a.running++
	})
	defer a.locked(func() { a.running-- })
	skipped, err := guard(ctx)
	if err == nil {
		NoteRecord(ctx)
	}
	if skipped && err == nil && a.sharesKey(call) {
		return fmt.Errorf("fencepost: a step has not run for event %s of topic %s, because another one has the same key; %s",
			key.Event, key.Topic, Remedy)
	}
	return err
}

func (a *attempt) sharesKey(call guardedCall) (shares bool) {
	a.locked(func() {
		same := slices.DeleteFunc(slices.Clone(a.guarded), func(other guardedCall) bool { return other.key != call.key })
		shares = len(same) > 1 && slices.ContainsFunc(same, func(other guardedCall) bool {
			return other.step != call.step || !reflect.DeepEqual(other.data, call.data)
		})
	})
	return shares
}
