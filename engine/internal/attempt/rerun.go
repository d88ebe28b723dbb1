package attempt

// A transactional guard reruns its handler after a conflict. The database rolls back, but what the
// handler has changed in its event would remain.

import (
	"context"
	"maps"
	"math/big"
	"reflect"
	"slices"
)

// Reruns returns a function to call before each run of a guarded handler. Its first call returns
// the data and the headers, and later ones return copies of what these are now. A later call also
// forgets the steps of the run before, which the handler may create again.
func Reruns[T any](ctx context.Context, data T, headers map[string]string) func() (T, map[string]string) {
	a, first := from(ctx), true
	freshData, original := snapshot(a, data), maps.Clone(headers)
	var before int
	a.locked(func() { before = len(a.guarded) })
	return func() (T, map[string]string) {
		if first {
			first = false
			return data, headers
		}
		a.locked(func() { a.guarded = a.guarded[:min(before, len(a.guarded))] })
		return freshData(), maps.Clone(original)
	}
}

// snapshot prefers to decode the event again, which also renews the unexported fields that a codec
// fills. That would undo the work of a router that has changed the data.
func snapshot[T any](a *attempt, data T) func() T {
	original := deepCopy(data)
	decode, sameType := a.data.(func() (T, error))
	if sameType {
		decoded, err := decode()
		sameType = err == nil && reflect.DeepEqual(decoded, data)
	}
	return func() T {
		if sameType {
			if decoded, err := decode(); err == nil {
				return decoded
			}
		}
		return deepCopy(original)
	}
}

// deepCopy copies what exported fields reach. Unexported ones stay shared: they can hold locks and
// connections, or be compared by address.
func deepCopy[T any](data T) T {
	copier{}.unshare(reflect.ValueOf(&data).Elem())
	return data
}

// copier has the copy of each pointer, map and slice, which ends cycles.
type copier map[reference]reflect.Value

type reference struct {
	t       reflect.Type
	address uintptr
	length  int
}

// unshare replaces the references in a settable value by copies.
func (c copier) unshare(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			if value.CanSet() || field.Anonymous && value.Kind() == reflect.Struct {
				c.unshare(value)
			}
		}
	case reflect.Array:
		for i := range v.Len() {
			c.unshare(v.Index(i))
		}
	case reflect.Interface:
		if !v.IsNil() {
			v.Set(c.copyOf(v.Elem()))
		}
	case reflect.Pointer, reflect.Map, reflect.Slice:
		if !v.IsNil() {
			c.unshareReference(v)
		}
	}
}

func (c copier) copyOf(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	c.unshare(copied)
	return copied
}

func (c copier) unshareReference(v reflect.Value) {
	t, shared := v.Type(), reflect.ValueOf(v.Interface())
	id := reference{t: t, address: v.Pointer()}
	if t.Kind() == reflect.Slice {
		id.length = v.Len()
	}
	if copied, ok := c[id]; ok {
		v.Set(copied)
		return
	}
	switch number, isNumber := shared.Interface().(*big.Int); {
	case isNumber:
		c[id] = reflect.ValueOf(new(big.Int).Set(number))
	case t.Kind() == reflect.Map:
		c[id] = reflect.MakeMapWithSize(t, v.Len())
		for key, element := range shared.Seq2() {
			c[id].SetMapIndex(key, c.copyOf(element))
		}
	case t.Kind() == reflect.Slice:
		c[id] = reflect.AppendSlice(reflect.MakeSlice(t, 0, v.Len()), shared)
		for _, element := range c[id].Seq2() {
			c.unshare(element)
		}
	case isOpaque(t.Elem()):
		return
	default:
		c[id] = reflect.New(t.Elem())
		c[id].Elem().Set(shared.Elem())
		c.unshare(c[id].Elem())
	}
	v.Set(c[id])
}

func isOpaque(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}
