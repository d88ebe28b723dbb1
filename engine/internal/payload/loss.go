package payload

import (
	"fmt"
	"reflect"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// lossError names a part of a value that BSON would drop without an error.
type lossError struct {
	path   string
	reason string
}

func (e *lossError) Error() string { return "data" + e.path + " would be lost: " + e.reason }

func (e *lossError) under(step string) *lossError {
	e.path = step + e.path
	return e
}

// lossFinder walks a value as the encoder does. It looks for the two kinds of struct that the
// encoder skips: one without exported fields, such as big.Int, and an embedded unexported one.
// Unexported fields beside exported ones are private by Go's convention, and are no loss.
type lossFinder struct {
	registry *bson.Registry
	jsonTags bool
}

// plainTypes have the registry's generic encoder of each kind that can contain a struct.
var plainTypes = map[reflect.Kind]reflect.Type{
	reflect.Struct:    reflect.TypeFor[struct{}](),
	reflect.Pointer:   reflect.TypeFor[*struct{}](),
	reflect.Slice:     reflect.TypeFor[[]struct{}](),
	reflect.Array:     reflect.TypeFor[[1]struct{}](),
	reflect.Map:       reflect.TypeFor[map[string]struct{}](),
	reflect.Interface: reflect.TypeFor[any](),
}

func (f lossFinder) find(v reflect.Value) *lossError {
	if plainTypes[v.Kind()] == nil || f.hasOwnEncoder(v) {
		return nil
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return f.find(v.Elem())
	case reflect.Struct:
		return f.findInStruct(v)
	}
	if plainTypes[v.Type().Elem().Kind()] == nil {
		return nil
	}
	if v.Kind() == reflect.Map {
		return f.findInMap(v)
	}
	for i := range v.Len() {
		if lost := f.find(v.Index(i)); lost != nil {
			return lost.under(fmt.Sprintf("[%d]", i))
		}
	}
	return nil
}

func (f lossFinder) findInMap(v reflect.Value) (first *lossError) {
	for key, element := range v.Seq2() {
		lost := f.find(element)
		if lost == nil {
			continue
		}
		lost.under(fmt.Sprintf("[%v]", key))
		if first == nil || lost.path < first.path { // the error must not depend on map order
			first = lost
		}
	}
	return first
}

func (f lossFinder) findInStruct(v reflect.Value) *lossError {
	t, opaque := v.Type(), true
	for i := range t.NumField() {
		field := t.Field(i)
		opaque = opaque && !field.IsExported()
		switch {
		case tagOf(field, f.jsonTags) == "-":
			opaque = false
		case field.IsExported():
			if lost := f.find(v.Field(i)); lost != nil {
				return lost.under("." + field.Name)
			}
		case field.Anonymous && hasExportedContent(reflect.Indirect(v.Field(i))):
			return &lossError{"." + field.Name, "BSON ignores an embedded type that is not exported; export it"}
		}
	}
	if opaque && !v.IsZero() && !hasOnlyRuntimeState(t) {
		return &lossError{"", fmt.Sprintf("%v has no exported fields; register a codec for it with the client, "+
			`use another type, or tag the field bson:"-"`, t)}
	}
	return nil
}

func tagOf(field reflect.StructField, jsonTags bool) string {
	tag, tagged := field.Tag.Lookup("bson")
	if !tagged && jsonTags {
		tag, tagged = field.Tag.Lookup("json")
	}
	if !tagged && !strings.Contains(string(field.Tag), ":") { // the driver accepts a bare tag
		return string(field.Tag)
	}
	return tag
}

// hasOwnEncoder reports whether a marshaler or a registered codec is responsible for the value.
func (f lossFinder) hasOwnEncoder(v reflect.Value) bool {
	own, err := f.registry.LookupEncoder(v.Type())
	if err != nil {
		return false // an interface, whose dynamic value is encoded
	}
	if reflect.TypeOf(own) == pointerMethodEncoder {
		return v.CanAddr()
	}
	generic, _ := f.registry.LookupEncoder(plainTypes[v.Kind()])
	return differ(reflect.ValueOf(own), reflect.ValueOf(generic))
}

// pointerMethodEncoder is the type of the encoder for a type whose marshaler has a pointer
// receiver. It falls back to the generic encoder for a value without an address.
var pointerMethodEncoder = func() reflect.Type {
	encoder, _ := standardRegistry[false].LookupEncoder(reflect.TypeFor[pointerMarshaler]())
	return reflect.TypeOf(encoder)
}()

type pointerMarshaler struct{}

func (*pointerMarshaler) MarshalBSON() ([]byte, error) { return nil, nil }

func hasExportedContent(v reflect.Value) bool {
	if v.Kind() != reflect.Struct {
		return false
	}
	for i := range v.NumField() {
		field := v.Type().Field(i)
		if field.IsExported() && !v.Field(i).IsZero() ||
			field.Anonymous && hasExportedContent(reflect.Indirect(v.Field(i))) {
			return true
		}
	}
	return false
}

// hasOnlyRuntimeState is true for locks, and for protobuf messages without fields.
func hasOnlyRuntimeState(t reflect.Type) bool {
	isLock := t.PkgPath() == "sync" && strings.HasSuffix(t.Name(), "Mutex")
	return isLock || reflect.PointerTo(t).Implements(reflect.TypeFor[interface{ ProtoMessage() }]())
}
