package payload

import (
	"cmp"
	"reflect"
)

// Which types the registry handles by their kind, and which have a codec or a marshaler of their
// own.

// plainTypes have the registry's generic codecs of each kind that can contain other values.
var plainTypes = map[reflect.Kind]reflect.Type{
	reflect.Struct:    reflect.TypeFor[struct{}](),
	reflect.Pointer:   reflect.TypeFor[*struct{}](),
	reflect.Slice:     reflect.TypeFor[[]struct{}](),
	reflect.Array:     reflect.TypeFor[[1]struct{}](),
	reflect.Map:       reflect.TypeFor[map[string]struct{}](),
	reflect.Interface: reflect.TypeFor[any](),
}

func isContainer(kind reflect.Kind) bool { return plainTypes[kind] != nil }

// plainType returns a type of the same kind that has no codec of its own, or nil.
func plainType(t reflect.Type) reflect.Type {
	return cmp.Or(plainTypes[t.Kind()], scalarTypes[t.Kind()])
}

var scalarTypes = func() map[reflect.Kind]reflect.Type {
	types := map[reflect.Kind]reflect.Type{}
	for _, zero := range []any{
		false, "", 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0), uint64(0), float32(0), 0.0,
	} {
		types[reflect.TypeOf(zero).Kind()] = reflect.TypeOf(zero)
	}
	return types
}()

// hasOwnEncoder reports whether a marshaler or a registered codec writes the value.
func (d dialect) hasOwnEncoder(v reflect.Value) bool {
	if !v.IsValid() || plainType(v.Type()) == nil {
		return false
	}
	own, err := d.registry().LookupEncoder(v.Type())
	if err != nil {
		return false // an interface, whose dynamic value is encoded
	}
	if reflect.TypeOf(own) == pointerMethodEncoder {
		return v.CanAddr()
	}
	generic, _ := standardRegistry[d.JSONTags].LookupEncoder(plainType(v.Type()))
	return differ(reflect.ValueOf(own), reflect.ValueOf(generic))
}

// hasOwnDecoder reports whether an unmarshaler or a registered codec reads the type.
func (d dialect) hasOwnDecoder(t reflect.Type) bool {
	own, err := d.registry().LookupDecoder(t)
	if err != nil || plainType(t) == nil {
		return err == nil
	}
	generic, _ := standardRegistry[d.JSONTags].LookupDecoder(plainType(t))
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

// differ compares two encoders or decoders of a type. Either is invalid if there is none.
func differ(own, standard reflect.Value) bool {
	if !own.IsValid() || !standard.IsValid() {
		return own.IsValid()
	}
	return own.Type() != standard.Type() || own.Kind() == reflect.Func && own.Pointer() != standard.Pointer()
}
