package invariant

import (
	"cmp"
	"hash/fnv"
	"slices"

	"github.com/anishathalye/porcupine"
)

// decision is the verdict on a delivery's history.
type decision uint8

const (
	linearizable decision = iota
	contradicted
	undecidable // the search exceeded its step limit
)

// The search's limit is baseSteps plus stepsPerOperation for each operation. It counts model steps,
// not time, so that a history gets the same decision on every machine.
const (
	stepsPerOperation = 200
	baseSteps         = 2000
)

// decide checks whether the operations of one delivery are linearizable.
func decide(operations []*operation) decision {
	if legal, sequential := checkSequential(operations); sequential {
		if legal {
			return linearizable
		}
		return contradicted
	}
	return search(operations, baseSteps+stepsPerOperation*len(operations))
}

// checkSequential decides a history in which all operations returned and none overlap, so that
// there is only one order. For any other history, sequential is false.
func checkSequential(operations []*operation) (legal, sequential bool) {
	if !slices.IsSortedFunc(operations, byCall) {
		operations = slices.SortedFunc(slices.Values(operations), byCall)
	}
	for i, o := range operations {
		if o.ret == never || i > 0 && operations[i-1].ret >= o.call {
			return false, false
		}
	}
	var state leaseState
	for _, o := range operations {
		if state, legal = state.step(o); !legal {
			return false, true
		}
	}
	return true, true
}

func byCall(a, b *operation) int { return cmp.Compare(a.call, b.call) }

// search looks for a linearization with porcupine. It adds an end marker after the last reply; only
// after that may an operation with an unknown result be a no-op. This is equivalent, since a no-op
// fits anywhere, and it spares the search from trying every position.
func search(operations []*operation, maxSteps int) decision {
	last := 0
	for _, o := range operations {
		last = max(last, o.call)
		if o.ret != never {
			last = max(last, o.ret)
		}
	}
	entries := make([]porcupine.Operation, 0, len(operations)+1)
	for i, o := range operations {
		// An unanswered renewal can only forbid a later reap, so it may as well have been lost. A
		// partitioned worker sends many, and the search would try each subset.
		if o.verb == renews && o.result == unknown && !o.mismatched {
			continue
		}
		ret := int64(o.ret)
		if o.ret == never {
			ret = int64(last + 2 + i)
		}
		entries = append(entries, porcupine.Operation{ClientId: o.process, Input: o, Call: int64(o.call), Return: ret})
	}
	entries = append(entries, porcupine.Operation{Call: int64(last + 1), Return: int64(last + 1)})
	steps := 0
	model := porcupine.Model{
		Init: func() any { return &leaseState{} },
		Step: func(state, input, _ any) (bool, any) {
			if steps++; steps > maxSteps {
				return false, state
			}
			next, legal := state.(*leaseState).stepEntry(input)
			return legal, &next
		},
		Equal: func(a, b any) bool { return a.(*leaseState).equal(b.(*leaseState)) },
		Hash:  func(state any) uint64 { return state.(*leaseState).hash() },
	}
	switch {
	case porcupine.CheckOperations(model, entries):
		return linearizable
	case steps > maxSteps:
		return undecidable
	}
	return contradicted
}

// stepEntry is step for an entry of the search: an operation, or the end marker.
func (st *leaseState) stepEntry(input any) (next leaseState, legal bool) {
	if o, is := input.(*operation); is {
		return st.step(o)
	}
	next = *st
	next.historyEnded = true
	return next, true
}

func (st *leaseState) hash() uint64 {
	digest := fnv.New64a()
	digest.Write([]byte(st.token))
	digest.Write([]byte{byte(st.attempts), byte(st.phase), byte(len(st.status))})
	return digest.Sum64()
}

// firstContradiction returns the first operation whose reply makes the history non-linearizable.
func firstContradiction(operations []*operation) *operation {
	answered := slices.DeleteFunc(slices.Clone(operations), func(o *operation) bool { return o.ret == never })
	slices.SortFunc(answered, func(a, b *operation) int { return cmp.Compare(a.ret, b.ret) })
	for _, o := range answered {
		if decide(prefixAt(operations, o.ret)) == contradicted {
			return o
		}
	}
	return answered[len(answered)-1] // no prefix could be decided
}

// prefixAt returns the history as it was known at the event.
func prefixAt(operations []*operation, event int) (known []*operation) {
	for _, o := range operations {
		switch {
		case o.call > event:
		case o.ret > event:
			open := *o
			open.ret, open.result, open.mismatched = never, unknown, false
			known = append(known, &open)
		default:
			known = append(known, o)
		}
	}
	return known
}
