package payload

import (
	"fmt"
	"iter"
	"reflect"
	"slices"
	"strings"
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// partsOf yields what the generic encoder writes of a container, each part with its step of a path.
// It omits the elements of a collection unless their kind is wanted.
func (d dialect) partsOf(v reflect.Value, wanted func(reflect.Kind) bool) iter.Seq2[reflect.Value, func() string] {
	return func(yield func(reflect.Value, func() string) bool) {
		switch t := v.Type(); v.Kind() {
		case reflect.Pointer, reflect.Interface:
			if !v.IsNil() {
				yield(v.Elem(), func() string { return "" })
			}
		case reflect.Struct:
			for i := range t.NumField() {
				field := t.Field(i)
				if field.IsExported() && tagOf(field, d.JSONTags) != "-" && !yield(v.Field(i), func() string { return "." + field.Name }) {
					return
				}
			}
		case reflect.Map, reflect.Slice, reflect.Array:
			if !wanted(t.Elem().Kind()) {
				return
			}
			for key, element := range v.Seq2() {
				if !yield(element, func() string { return fmt.Sprintf("[%v]", key) }) {
					return
				}
			}
		}
	}
}

// checkParts returns the first loss that check finds in a part of the container, with its path. It
// skips the elements of a collection if they have a predeclared type, such as byte.
func (d dialect) checkParts(v reflect.Value, check func(reflect.Value) *lossError) (first *lossError) {
	wanted := func(kind reflect.Kind) bool { return v.Type().Elem() != scalarTypes[kind] }
	for inner, step := range d.partsOf(v, wanted) {
		lost := check(inner)
		if lost == nil {
			continue
		}
		lost.under(step())
		if v.Kind() != reflect.Map {
			return lost
		}
		if first == nil || lost.path < first.path { // the error must not depend on map order
			first = lost
		}
	}
	return first
}

// declaration is what a type declares, at any depth.
type declaration struct {
	hasAny       bool
	hasMessage   bool // see isMessage
	readsMessage bool // see readsAsMessage
	omitsEmpty   bool // a field outside of messages has omitempty in a tag
}

var declarations sync.Map // of reflect.Type to declaration

func declarationOf(t reflect.Type) declaration {
	return cached(&declarations, t, func() declaration {
		types := declaredTypes(t, nil)
		return declaration{
			hasAny:     slices.Contains(types, reflect.TypeFor[any]()),
			hasMessage: slices.ContainsFunc(types, isMessage), readsMessage: slices.ContainsFunc(types, readsAsMessage),
			omitsEmpty: slices.ContainsFunc(types, omitsEmpty),
		}
	})
}

func omitsEmpty(t reflect.Type) bool {
	omits := func(field reflect.StructField) bool { return strings.Contains(tagOf(field, true), "omitempty") }
	return t.Kind() == reflect.Struct && !isMessage(t) && slices.ContainsFunc(reflect.VisibleFields(t), omits)
}

// declaredTypes appends t, and the types of its elements and exported fields at any depth, unless
// they are listed already. It does not look into a protobuf message.
func declaredTypes(t reflect.Type, listed []reflect.Type) []reflect.Type {
	if slices.Contains(listed, t) {
		return listed
	}
	listed = append(listed, t)
	if !isContainer(t.Kind()) || t.Kind() == reflect.Interface || isMessage(t) {
		return listed
	}
	if t.Kind() != reflect.Struct {
		return declaredTypes(t.Elem(), listed)
	}
	for field := range t.Fields() {
		if field.IsExported() {
			listed = declaredTypes(field.Type, listed)
		}
	}
	return listed
}

// encodePart encodes a part of the data by itself, with the marshaler that it has in its place.
func (d dialect) encodePart(v reflect.Value) (bson.Raw, error) {
	if v.CanAddr() {
		v = v.Addr()
	}
	return d.encode(v.Interface())
}

// pathOf returns the path of the innermost part that the encoder refuses with the error, since the
// driver's errors name no field.
func (d dialect) pathOf(refusal error, v reflect.Value) (first string) {
	if d.hasOwnEncoder(v) && v.Type() != reflect.TypeFor[bson.D]() {
		return ""
	}
	for inner, step := range d.partsOf(v, func(reflect.Kind) bool { return true }) {
		if _, err := d.encodePart(inner); err == nil || err.Error() != refusal.Error() {
			continue
		}
		path := step() + d.pathOf(refusal, inner)
		if v.Kind() != reflect.Map {
			return path
		}
		if first == "" || path < first { // the error must not depend on map order
			first = path
		}
	}
	return first
}
