// Package samevalue compares a result with its replay. Unlike reflect.DeepEqual it says where they
// differ, and ignores what is only representation, such as the monotonic reading of a time.
package samevalue

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"reflect"
	"time"

	"google.golang.org/protobuf/proto"
)

// Difference returns the path of a part in which the values differ, such as ".Lines[2].cents". The
// path has no map key, since those are the user's data.
func Difference[T any](a, b T) (path string, differs bool) {
	return comparison{}.difference(reflect.ValueOf(&a).Elem(), reflect.ValueOf(&b).Elem())
}

// comparison has the pairs of references that are compared already, which ends cycles.
type comparison map[visit]bool

type visit struct {
	kind   reflect.Type
	a, b   uintptr
	length int
}

// difference takes two addressable values of one type.
func (c comparison) difference(a, b reflect.Value) (path string, differs bool) {
	if same, decided := byMeaning(a, b); decided {
		return "", !same
	}
	switch a.Kind() {
	case reflect.Pointer, reflect.Interface:
		if a.IsNil() || b.IsNil() {
			return "", a.IsNil() != b.IsNil()
		}
		if a.Elem().Type() != b.Elem().Type() {
			return fmt.Sprintf(".(%v)", a.Elem().Type()), true
		}
		if c.repeats(a, b) {
			return "", false
		}
		return c.difference(addressable(a.Elem()), addressable(b.Elem()))
	case reflect.Struct:
		for i := range a.NumField() {
			if path, differs := c.difference(exposed(a.Field(i)), exposed(b.Field(i))); differs {
				return "." + a.Type().Field(i).Name + path, true
			}
		}
		return "", false
	case reflect.Slice, reflect.Array, reflect.Map:
		if a.Len() != b.Len() {
			return "", true
		}
		if c.repeats(a, b) {
			return "", false
		}
		return c.differenceOfElements(a, b)
	case reflect.Func:
		return "", !a.IsNil() || !b.IsNil()
	}
	bothNaN := !a.Equal(a) && !b.Equal(b)
	return "", !a.Equal(b) && !bothNaN
}

func (c comparison) differenceOfElements(a, b reflect.Value) (path string, differs bool) {
	if a.Kind() == reflect.Map {
		for key, element := range a.Seq2() {
			other := b.MapIndex(key)
			if !other.IsValid() {
				other = lookUp(b, key)
			}
			if !other.IsValid() {
				return "[key]", true
			}
			if path, differs := c.difference(addressable(element), addressable(other)); differs {
				return "[key]" + path, true
			}
		}
		return "", false
	}
	if a.Type().Elem().Kind() == reflect.Uint8 {
		return "", !bytes.Equal(a.Bytes(), b.Bytes())
	}
	for i := range a.Len() {
		if path, differs := c.difference(a.Index(i), b.Index(i)); differs {
			return fmt.Sprintf("[%d]%s", i, path), true
		}
	}
	return "", false
}

// lookUp returns the element of a key that is the same but not ==, as a time can be.
func lookUp(in, key reflect.Value) reflect.Value {
	for other, element := range in.Seq2() {
		if _, differs := (comparison{}).difference(addressable(key), addressable(other)); !differs {
			return element
		}
	}
	return reflect.Value{}
}

// repeats reports whether the values are references that the comparison has followed before.
func (c comparison) repeats(a, b reflect.Value) bool {
	if a.Kind() == reflect.Interface || a.Kind() == reflect.Array {
		return false
	}
	at := visit{kind: a.Type(), a: a.Pointer(), b: b.Pointer()}
	if a.Kind() == reflect.Slice {
		at.length = a.Len()
	}
	repeats := c[at]
	c[at] = true
	return repeats
}

var timeType = reflect.TypeFor[time.Time]()

// byMeaning compares the types that have several representations of one value.
func byMeaning(a, b reflect.Value) (same, decided bool) {
	if a.Kind() == reflect.Struct && a.Type().ConvertibleTo(timeType) {
		return a.Convert(timeType).Interface().(time.Time).Equal(b.Convert(timeType).Interface().(time.Time)), true
	}
	if a.Addr().NumMethod() == 0 {
		return false, false
	}
	switch first := a.Addr().Interface().(type) {
	case *json.RawMessage: // encoding/json changes its white space and escapes
		x, errX := json.Marshal(first)
		y, errY := json.Marshal(b.Interface())
		return errX == nil && errY == nil && bytes.Equal(x, y), true
	case *net.IP: // an IPv4 address has 4 or 16 bytes
		return first.Equal(b.Interface().(net.IP)), true
	case proto.Message:
		if reflect.TypeOf(first.ProtoReflect().Interface()) == a.Addr().Type() { // and not one that embeds a message
			return proto.Equal(first, b.Addr().Interface().(proto.Message)), true
		}
	}
	// A number such as a big.Int or a decimal. A method Equal would not do: that of an entity may
	// compare only IDs.
	method := a.Addr().MethodByName("Cmp")
	if !method.IsValid() || method.Type().NumIn() != 1 || method.Type().NumOut() != 1 || method.Type().Out(0).Kind() != reflect.Int {
		return false, false
	}
	for _, other := range []reflect.Value{b, b.Addr()} {
		if other.Type() == method.Type().In(0) {
			return method.Call([]reflect.Value{other})[0].Int() == 0, true
		}
	}
	return false, false
}

func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

// exposed lifts the restrictions of an unexported field, which is only read.
func exposed(field reflect.Value) reflect.Value {
	return reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()
}
