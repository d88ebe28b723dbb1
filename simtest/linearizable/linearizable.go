// Package linearizable checks that the operations of a simulation behave as if each took effect at
// one instant between its call and its return.
//
//	registers := linearizable.NewRegisters[string](w, "the cache is linearizable")
//	w.Go("client", func(ctx context.Context, p *simtest.Process) error {
//		return registers.Write(p, "color", "red", func() error {
//			return cache.Set(ctx, "color", "red")
//		})
//	})
//
// [NewRegisters] is for key-value stores. For anything else, give [New] a sequential [Model]. The
// history is checked with porcupine at the end of each run.
//
// An operation that returns an error, or whose process dies, has an unknown outcome: it may take
// effect at any time after its call, or never. Wrap the error in [NoEffect] if it rules that out.
//
// The checker gives up on a history that needs over 20,000 steps, and the result lists that under
// "not simulated".
package linearizable

import (
	"errors"
	"fmt"
	"sync"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Model specifies an object by what its operations do when they run one at a time. States and
// outputs are compared with reflect.DeepEqual. Inputs and outputs are printed with %v.
type Model[State, Input, Output any] struct {
	// Initial is the state before the first operation.
	Initial State
	// Step returns the state after an operation, and the output that it must have. It must not
	// change its arguments.
	Step func(State, Input) (State, Output)
	// Key, if set, names the object of an operation. Each has its own state and is checked alone,
	// which is much faster.
	Key func(Input) string
}

// History records the operations of one run.
type History[Input, Output any] struct {
	completed *simtest.Occurrence

	mutex      sync.Mutex
	clock      int64 // counts calls and returns: many share an instant of virtual time
	operations []*operation[Input, Output]
}

type operation[Input, Output any] struct {
	process     string
	input       Input
	output      Output
	called      int64
	returned    int64 // 0 if the outcome is unknown
	hadNoEffect bool
	call, end   simtest.Mark // its lines of the timeline
}

// New adds the invariant that the operations of [History.Do] are linearizable under the model. A
// search in which none succeeds fails. New panics if the model has no Step.
func New[State, Input, Output any](w *simtest.World, invariant string, model Model[State, Input, Output]) *History[Input, Output] {
	if model.Step == nil {
		panic(fmt.Sprintf("linearizable: the model of %q has no Step", invariant))
	}
	h := &History[Input, Output]{completed: w.Sometimes("a successful operation of " + invariant)}
	w.Finally(invariant, func() error {
		h.mutex.Lock()
		defer h.mutex.Unlock()
		undecided, err := check(model, h.operations)
		if undecided {
			w.Unchecked(fmt.Sprintf("a history of %q has too many concurrent or unknown operations to check; "+
				"use fewer, or set Model.Key", invariant))
		}
		if illegal, is := errors.AsType[*illegalHistory](err); is {
			return w.Cite(err, illegal.marks...)
		}
		return err
	})
	return h
}

// Do records an operation of p, which call performs, and returns its result. Neither the input nor
// the output may be changed later.
func (h *History[Input, Output]) Do(p *simtest.Process, input Input, call func() (Output, error)) (Output, error) {
	o := &operation[Input, Output]{process: p.Name(), input: input, call: p.Mark(fmt.Sprintf("▶ calls %v", input))}
	h.record(func(now int64) { o.called, h.operations = now, append(h.operations, o) })
	output, err := call()
	outcome := "has an unknown outcome"
	_, hasNoEffect := errors.AsType[noEffect](err)
	switch {
	case err == nil:
		h.record(func(now int64) { o.returned, o.output = now, output })
		h.completed.Happened()
		outcome = fmt.Sprintf("→ %v", output)
	case hasNoEffect:
		h.record(func(int64) { o.hadNoEffect = true })
		outcome = "has no effect"
	}
	end := p.Mark(fmt.Sprintf("■ %v %s", input, outcome))
	h.mutex.Lock()
	defer h.mutex.Unlock()
	o.end = end
	return output, err
}

func (h *History[Input, Output]) record(change func(now int64)) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.clock++
	change(h.clock)
}

// NoEffect marks the error of an operation that certainly did not take effect, such as one that was
// refused. It returns nil for nil.
func NoEffect(err error) error {
	if err == nil {
		return nil
	}
	return noEffect{err}
}

type noEffect struct{ error }

func (e noEffect) Unwrap() error { return e.error }
