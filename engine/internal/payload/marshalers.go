package payload

import (
	"fmt"
	"maps"
	"reflect"
)

// The losses of types that have an encoder or a decoder of their own.

// compareEncoded is for a type that has an encoder, but no decoder to match it.
func (d dialect) compareEncoded(sent, got reflect.Value) *lossError {
	if sent.CanAddr() { // for a marshaler with a pointer receiver
		sent, got = sent.Addr(), pointerToCopy(got)
	}
	if !d.encodeAlike(sent, got) {
		return &lossError{reason: fmt.Sprintf("%v has an encoder, but no decoder that reads its output", sent.Type())}
	}
	return nil
}

// checkOnlyDecoded is for a value that its own decoder reads, although the generic encoder writes
// it. The decoder may normalize it, but cannot bring back what was not stored.
func (d dialect) checkOnlyDecoded(sent reflect.Value) *lossError {
	got := d.readBack(sent)
	if reflect.DeepEqual(sent.Interface(), got.Interface()) {
		return nil
	}
	if pointer := pointerToCopy(sent); d.hasOwnEncoder(pointer.Elem()) && !d.encodeAlike(pointer, pointerToCopy(got)) {
		return &lossError{reason: fmt.Sprintf("the marshaler of %v has a pointer receiver, so BSON does not call it here; "+
			"give it a value receiver, or use a pointer", sent.Type())}
	}
	return d.compareByKind(sent, sent)
}

// checkPromoted refuses a struct that has inherited the marshaler of an embedded field, which
// writes that field alone.
func (d dialect) checkPromoted(sent reflect.Value) *lossError {
	t := sent.Type()
	if t.Kind() != reflect.Struct || t.NumField() < 2 {
		return nil
	}
	for embedded := range t.Fields() {
		if !embedded.Anonymous || !d.hasOwnEncoder(reflect.New(embedded.Type).Elem()) {
			continue
		}
		// Reflection cannot tell an inherited method from the struct's own, but the result can.
		got := d.readBack(sent)
		for i := range t.NumField() {
			field := t.Field(i)
			if i == embedded.Index[0] || !field.IsExported() || tagOf(field, d.JSONTags) == "-" {
				continue
			}
			if got.Field(i).IsZero() && !sent.Field(i).IsZero() && d.compareByKind(sent.Field(i), got.Field(i)) != nil {
				return &lossError{path: "." + field.Name, reason: fmt.Sprintf("the marshaler of the embedded %v writes the whole struct; "+
					`give that field a name, or tag this one bson:"-"`, embedded.Type)}
			}
		}
	}
	return nil
}

// readBack returns what a part of the data is decoded to by itself, as its own type. Inside an
// interface, the round trip of the whole data does not show that.
func (d dialect) readBack(sent reflect.Value) reflect.Value {
	document, err := d.encodePart(sent)
	if err != nil {
		return reflect.Zero(sent.Type())
	}
	got, _ := d.decodeAs(sent.Type(), document) // what cannot be read stays zero
	return got
}

func (d dialect) encodeAlike(a, b reflect.Value) bool {
	return maps.Equal(d.leavesOf(a.Interface()), d.leavesOf(b.Interface()))
}

func pointerToCopy(v reflect.Value) reflect.Value {
	pointer := reflect.New(v.Type())
	pointer.Elem().Set(v)
	return pointer
}
