package payload

import (
	"reflect"
	"sync"
	"sync/atomic"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// isEmpty reports whether nothing was registered since bson.NewRegistry. The driver cannot list a
// registry's codecs, so this reads its private fields. A registry of unknown layout is not empty.
func isEmpty(registry *bson.Registry) (empty bool) {
	defer func() { _ = recover() }()
	standard := bson.NewRegistry()
	own, fresh := reflect.ValueOf(registry).Elem(), reflect.ValueOf(standard).Elem()
	same := true
	for side, lookup := range map[string]func(reflect.Type) (any, error){
		"Encoders": func(t reflect.Type) (any, error) { return standard.LookupEncoder(t) },
		"Decoders": func(t reflect.Type) (any, error) { return standard.LookupDecoder(t) },
	} {
		same = same && own.FieldByName("interface"+side).Len() == fresh.FieldByName("interface"+side).Len()
		for t, codec := range private[sync.Map](own.FieldByName("type" + side).Elem().Field(0)).Range {
			want, _ := lookup(t.(reflect.Type))
			same = same && !differ(reflect.ValueOf(codec), reflect.ValueOf(want))
		}
		for kind := range reflect.UnsafePointer {
			same = same && !differ(kindCodec(own, side, kind), kindCodec(fresh, side, kind))
		}
	}
	for kind, t := range private[sync.Map](own.FieldByName("typeMap")).Range {
		want, _ := standard.LookupTypeMapEntry(kind.(bson.Type))
		same = same && t == want
	}
	return same
}

func kindCodec(registry reflect.Value, side string, kind reflect.Kind) reflect.Value {
	entry := private[atomic.Value](registry.FieldByName("kind" + side).Elem().Field(0).Index(int(kind))).Load()
	if entry == nil {
		return reflect.Value{}
	}
	return reflect.ValueOf(entry).Elem().Field(0).Elem()
}

// private panics unless the field is a T.
func private[T any](field reflect.Value) *T {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*T)
}

// differ compares two encoders or decoders of a type. Either is invalid if there is none.
func differ(own, standard reflect.Value) bool {
	if !own.IsValid() || !standard.IsValid() {
		return own.IsValid()
	}
	return own.Type() != standard.Type() || own.Kind() == reflect.Func && own.Pointer() != standard.Pointer()
}
