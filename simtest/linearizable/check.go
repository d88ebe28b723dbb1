package linearizable

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"sort"

	"github.com/anishathalye/porcupine"

	"github.com/fencepost-sim/fencepost/simtest"
)

// maxSteps bounds one search. It counts steps of the model, not time, so that a history gets the
// same verdict on every machine.
const maxSteps = 20_000

// check returns an error for the first object whose history is not linearizable.
func check[S, I, O any](model Model[S, I, O], all []*operation[I, O]) (undecided bool, err error) {
	byKey := map[string][]*operation[I, O]{}
	for _, o := range all {
		key := ""
		if model.Key != nil {
			key = model.Key(o.input)
		}
		if !o.hadNoEffect {
			byKey[key] = append(byKey[key], o)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		switch one := (object[S, I, O]{model, byKey[key]}); one.checkUntil(math.MaxInt64) {
		case porcupine.Illegal:
			return undecided, one.explain()
		case porcupine.Unknown:
			undecided = true
		}
	}
	return undecided, nil
}

// object is the history of one key, in the order of the calls.
type object[S, I, O any] struct {
	model      Model[S, I, O]
	operations []*operation[I, O]
}

// checkUntil checks the history as it was at a time. An operation with an unknown outcome never
// returns, so it can be ordered after all others, where it is as if it had not happened.
func (h object[S, I, O]) checkUntil(end int64) porcupine.CheckResult {
	var entries []porcupine.Operation
	for _, o := range h.operations {
		entry := porcupine.Operation{Input: o, Call: o.called, Return: math.MaxInt64}
		if o.returnedBy(end) {
			entry.Output, entry.Return = &o.output, o.returned
		}
		if o.called <= end {
			entries = append(entries, entry)
		}
	}
	steps, panicked := 0, any(nil)
	legal := porcupine.CheckOperations(porcupine.Model{
		Init:  func() any { return &h.model.Initial },
		Equal: reflect.DeepEqual,
		Step: func(state, input, output any) (legal bool, next any) {
			if steps++; steps > maxSteps || panicked != nil {
				return false, state
			}
			defer func() { panicked = recover() }() // this is porcupine's goroutine
			after, want := h.model.Step(*state.(*S), input.(*operation[I, O]).input)
			return output == nil || reflect.DeepEqual(output, &want), &after
		},
	}, entries)
	switch {
	case panicked != nil:
		panic(fmt.Sprint("Model.Step: ", panicked))
	case legal:
		return porcupine.Ok
	case steps > maxSteps:
		return porcupine.Unknown
	}
	return porcupine.Illegal
}

func (o *operation[I, O]) returnedBy(end int64) bool { return o.returned != 0 && o.returned <= end }

// maxShown is how many operations an explanation lists.
const maxShown = 12

// illegalHistory is a violation, with the lines of the operations that it lists.
type illegalHistory struct {
	text  string
	marks []simtest.Mark
}

func (e *illegalHistory) Error() string { return e.text }

// explain names the first result that no order explains, and lists the operations up to it.
func (h object[S, I, O]) explain() error {
	returned := slices.DeleteFunc(slices.Clone(h.operations), func(o *operation[I, O]) bool { return o.returned == 0 })
	slices.SortFunc(returned, func(a, b *operation[I, O]) int { return cmp.Compare(a.returned, b.returned) })
	first := returned[sort.Search(len(returned)-1, func(i int) bool {
		return h.checkUntil(returned[i].returned) == porcupine.Illegal
	})]
	text := fmt.Sprintf("the history is not linearizable: no order of the operations lets %s get %v → %v. "+
		"By the order of calls and returns:", first.process, first.input, first.output)
	earlier := slices.DeleteFunc(slices.Clone(h.operations), func(o *operation[I, O]) bool { return o.called > first.returned })
	if omitted := len(earlier) - maxShown; omitted > 0 {
		text, earlier = text+fmt.Sprintf("\n  … %d earlier operations", omitted), earlier[omitted:]
	}
	marks := []simtest.Mark{first.call, first.end}
	for _, o := range earlier {
		if o.returnedBy(first.returned) {
			marks = append(marks, o.end)
			text += fmt.Sprintf("\n  %3d–%-3d %s: %v → %v", o.called, o.returned, o.process, o.input, o.output)
		} else {
			marks = append(marks, o.call)
			text += fmt.Sprintf("\n  %3d–    %s: %v, outcome unknown", o.called, o.process, o.input)
		}
	}
	return &illegalHistory{text, marks}
}
