package payload

import (
	"math/big"
	"reflect"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// Allocations returns the pointers, slices and maps that Decode has created for data. Call it
// before anyone else has the data. It leaves out what a codec has decoded, which may be shared
// with the application, except for a *big.Int. It returns nothing for data that holds a lock, since
// such data is meant to be changed concurrently.
func (c Codec) Allocations(data any) []reflect.Value {
	f := allocationFinder{reader: c.reader, layouts: map[reflect.Type]layout{}}
	f.find(reflect.ValueOf(data))
	if f.locks {
		return nil
	}
	return f.found
}

type allocationFinder struct {
	reader  dialect
	layouts map[reflect.Type]layout
	found   []reflect.Value
	locks   bool
}

// layout is what the finder needs to know of a type.
type layout struct {
	hasDecoder bool
	fields     []int // those that Decode sets, and that are no scalars
}

func (f *allocationFinder) find(v reflect.Value) {
	if !v.IsValid() || isScalar(v.Type()) {
		return
	}
	layout := f.layoutOf(v.Type())
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[*big.Int]():
		f.add(v)
	case layout.hasDecoder:
	case kind == reflect.Struct:
		for _, i := range layout.fields {
			f.findInField(v.Field(i))
		}
	case kind == reflect.Interface:
		f.find(v.Elem())
	case kind == reflect.Pointer:
		f.add(v)
		f.find(v.Elem())
	case kind == reflect.Array || kind == reflect.Slice || kind == reflect.Map:
		f.add(v)
		if !isScalar(v.Type().Elem()) {
			for _, element := range v.Seq2() {
				f.find(element)
			}
		}
	}
}

// findInField also enters the private field of an opaque protobuf message, whose content a handler
// can change through getters.
func (f *allocationFinder) findInField(field reflect.Value) {
	if field.CanInterface() {
		f.find(field)
	} else if field.CanAddr() {
		f.find(reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem())
	}
}

// add keeps the reference itself, and not the field that holds it, which a router may overwrite.
func (f *allocationFinder) add(v reflect.Value) {
	if v.Kind() != reflect.Array && !v.IsNil() {
		f.found = append(f.found, reflect.ValueOf(v.Interface()))
	}
}

func (f *allocationFinder) layoutOf(t reflect.Type) layout {
	l, known := f.layouts[t]
	if known {
		return l
	}
	own, _ := f.reader.registry().LookupDecoder(t)
	standard, _ := standardRegistry[f.reader.JSONTags].LookupDecoder(t)
	pointer := reflect.PointerTo(t)
	l.hasDecoder = differ(reflect.ValueOf(own), reflect.ValueOf(standard)) ||
		pointer.Implements(reflect.TypeFor[bson.Unmarshaler]()) || pointer.Implements(reflect.TypeFor[bson.ValueUnmarshaler]()) ||
		t.Kind() == reflect.Pointer && t.Elem().Name() != "" && t.Name() == "" && f.layoutOf(t.Elem()).hasDecoder
	if t.Kind() == reflect.Struct {
		f.locks = f.locks || holdsLock(t)
		for i := range t.NumField() {
			field := t.Field(i)
			ofMessage := field.Tag.Get("protobuf") != "" || field.Tag.Get("protobuf_oneof") != ""
			if (field.IsExported() || ofMessage) && !isScalar(field.Type) {
				l.fields = append(l.fields, i)
			}
		}
	}
	f.layouts[t] = l
	return l
}

func holdsLock(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		return t.Elem().PkgPath() == "sync"
	}
	holds := t.PkgPath() == "sync" || t.PkgPath() == "sync/atomic"
	for i := 0; !holds && t.Kind() == reflect.Struct && i < t.NumField(); i++ {
		holds = holdsLock(t.Field(i).Type)
	}
	return holds
}
