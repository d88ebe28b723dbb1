package attempt

// A transactional guard reruns its handler after a conflict. The database rolls back, but what the
// handler has changed in its event would remain. So the guard rolls back the memory that the engine
// allocated for the event. It follows no reference, and so never meets an object of the
// application. Decoding the event again would undo the work of a router, and hide the last run's
// changes from it.

import (
	"bytes"
	"context"
	"math/big"
	"reflect"
	"unsafe"
)

// Reruns returns a function to call before each run of a guarded handler of T. From its second
// call on, it restores the engine's event to what it is now, and forgets the steps of the run
// before, which the handler may create again. It leaves the event alone if a router has converted
// it, or if guards share it concurrently.
func Reruns[T any](ctx context.Context) func() {
	a, first := from(ctx), true
	var before int
	var saved []reflect.Value
	a.locked(func() {
		before = len(a.guarded)
		if HasType[T](ctx) && !a.concurrent {
			for _, allocation := range a.allocations {
				saved = append(saved, shallowCopy(allocation))
			}
		}
	})
	return func() {
		if first {
			first = false
			return
		}
		a.locked(func() {
			a.guarded = a.guarded[:min(before, len(a.guarded))]
			for i := 0; i < len(saved) && !a.concurrent; i++ {
				restore(a.allocations[i], saved[i])
			}
		})
	}
}

// shallowCopy copies what a pointer, a slice or a map refers to.
func shallowCopy(v reflect.Value) (copied reflect.Value) {
	switch number, isNumber := v.Interface().(*big.Int); {
	case isNumber:
		return reflect.ValueOf(new(big.Int).Set(number))
	case v.Kind() == reflect.Pointer:
		copied = reflect.New(v.Type().Elem())
	case v.Kind() == reflect.Slice:
		copied = reflect.MakeSlice(v.Type(), v.Len(), v.Len())
	default:
		copied = reflect.MakeMapWithSize(v.Type(), v.Len())
	}
	assign(copied, v)
	return copied
}

// restore writes only to an allocation that has changed, since other goroutines may read the rest.
func restore(v, saved reflect.Value) {
	if number, isNumber := v.Interface().(*big.Int); isNumber {
		if was := saved.Interface().(*big.Int); number.Cmp(was) != 0 {
			number.Set(was)
		}
	} else if differs(v, saved) {
		assign(v, saved)
	}
}

func assign(to, from reflect.Value) {
	switch to.Kind() {
	case reflect.Pointer:
		to.Elem().Set(from.Elem())
	case reflect.Slice:
		reflect.Copy(to, from)
	default:
		to.Clear()
		for key, element := range from.Seq2() {
			to.SetMapIndex(key, element)
		}
	}
}

// differs compares memory, because reflect.DeepEqual would follow references.
func differs(v, saved reflect.Value) bool {
	if v.Kind() != reflect.Map {
		return !bytes.Equal(memory(v), memory(saved))
	}
	is, was := reflect.New(v.Type().Elem()), reflect.New(v.Type().Elem())
	for key, element := range saved.Seq2() {
		current := v.MapIndex(key)
		if !current.IsValid() {
			return true
		}
		is.Elem().Set(current)
		was.Elem().Set(element)
		if differs(is, was) {
			return true
		}
	}
	return v.Len() != saved.Len()
}

// memory returns the bytes that a pointer or a slice refers to.
func memory(v reflect.Value) []byte {
	size := int(v.Type().Elem().Size())
	if v.Kind() == reflect.Slice {
		size *= v.Len()
	}
	return unsafe.Slice((*byte)(v.UnsafePointer()), size)
}
