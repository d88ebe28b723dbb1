package payload

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// lossError names a part of a value that a handler would not get as it was published.
type lossError struct {
	path   string
	reason string
}

func (e *lossError) Error() string { return "data" + e.path + " would be lost: " + e.reason }

// under prefixes the path. It returns nil for nil.
func (e *lossError) under(step string) *lossError {
	if e != nil {
		e.path = step + e.path
	}
	return e
}

// checkRoundTrip decodes the document as a consumer with the same type and the same client would,
// and compares the result with the value that was sent.
func (d dialect) checkRoundTrip(sent reflect.Value, document bson.Raw) *lossError {
	got, err := d.withWireFormat(sent.Type()).decodeAs(sent.Type(), document)
	if err != nil {
		return &lossError{reason: fmt.Sprintf("a %v cannot be read back: %v; "+
			`use a concrete type, register a codec, or tag the field bson:"-"`, sent.Type(), err)}
	}
	return d.compare(sent, got)
}

// decodeAs is decode for a type that is known only at run time. Null is the zero value.
func (d dialect) decodeAs(t reflect.Type, document bson.Raw) (got reflect.Value, err error) {
	received := reflect.New(reflect.StructOf([]reflect.StructField{{Name: "Data", Type: t, Tag: `bson:"data"`}}))
	if document.Lookup("data").Type != bson.TypeNull {
		err = d.decodeInto(received.Interface(), document)
	}
	return received.Elem().Field(0), err
}

// compare returns the first difference that matters. Nil and empty are alike, and so are two times
// within a millisecond, which is all that BSON keeps.
func (d dialect) compare(sent, got reflect.Value) *lossError {
	t := sent.Type()
	switch {
	case t == reflect.TypeFor[json.Number]():
		return d.checkNumber(json.Number(sent.String()))
	case t.Kind() == reflect.Pointer && d.hasOwnEncoder(sent) == d.hasOwnEncoder(sent.Elem()):
	case t == reflect.TypeFor[bson.D](), t == reflect.TypeFor[any]():
	case isMessage(t) && !d.hasOwnEncoder(sent):
		return compareMessages(sent, got)
	case d.hasOwnEncoder(sent):
		lost := d.checkPromoted(sent)
		if lost != nil || d.hasOwnDecoder(t) { // a decoder may normalize, so it alone knows what is equal
			return lost
		}
		return d.compareEncoded(sent, got)
	case d.hasOwnDecoder(t):
		return d.checkOnlyDecoded(sent)
	}
	return d.compareByKind(sent, got)
}

func (d dialect) compareByKind(sent, got reflect.Value) *lossError {
	switch t := sent.Type(); t.Kind() {
	case reflect.Interface:
		// The handler gets generic types, such as map[string]any, so what matters is that all of
		// the value is stored, and that it means the same without its type.
		if sent.IsNil() {
			return nil
		}
		if lost := d.compare(sent.Elem(), sent.Elem()); lost != nil {
			return lost
		}
		return d.checkUntyped(sent.Elem())
	case reflect.Pointer:
		if sent.IsNil() {
			return nil
		}
		return d.compare(sent.Elem(), orZero(got.Elem(), t.Elem()))
	case reflect.Struct:
		return d.compareFields(sent, got)
	case reflect.Map:
		return d.compareEntries(sent, got)
	case reflect.Slice, reflect.Array:
		return d.compareElements(sent, got)
	case reflect.Float32, reflect.Float64:
		if math.IsNaN(sent.Float()) {
			return nil
		}
	}
	if !sent.Comparable() || !sent.Equal(got) { // the values may be secrets, so they are not shown
		return &lossError{reason: "it is not read back with the same value; check its tag, and whether another field has its name"}
	}
	return nil
}

func orZero(v reflect.Value, t reflect.Type) reflect.Value {
	if !v.IsValid() {
		return reflect.Zero(t)
	}
	return v
}

// checkNumber refuses a number that BSON's integers and doubles cannot hold.
func (d dialect) checkNumber(sent json.Number) *lossError {
	const precision = 4096        // bits
	document, _ := d.encode(sent) // it was just encoded as a part of the data
	got, err := decode[json.Number](d, document)
	exact, _, sentErr := big.ParseFloat(sent.String(), 10, precision, big.ToZero)
	stored, _, gotErr := big.ParseFloat(got.String(), 10, precision, big.ToZero)
	if errors.Join(err, sentErr, gotErr) == nil && exact.Cmp(stored) != 0 {
		return &lossError{reason: "BSON would round this number; use a string or a bson.Decimal128"}
	}
	return nil
}

func (d dialect) compareElements(sent, got reflect.Value) *lossError {
	if sent.Len() != got.Len() {
		return &lossError{reason: "it is not read back with the same length; check its tag, and whether another field has its name"}
	}
	if sent.Type().Elem() == reflect.TypeFor[byte]() {
		return nil
	}
	for i := range sent.Len() {
		if lost := d.compare(sent.Index(i), got.Index(i)); lost != nil {
			return lost.under(fmt.Sprintf("[%d]", i))
		}
	}
	return nil
}

func (d dialect) compareEntries(sent, got reflect.Value) (first *lossError) {
	if sent.Len() != got.Len() {
		return &lossError{reason: "not all of its keys are read back; two may have the same text"}
	}
	for key, element := range sent.Seq2() {
		// A key that has a marshaler, such as a time, need not come back identical.
		lost := d.compare(element, cmp.Or(got.MapIndex(key), element))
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

func (d dialect) compareFields(sent, got reflect.Value) *lossError {
	t := sent.Type()
	for i := range t.NumField() {
		var lost *lossError
		switch field := t.Field(i); {
		case tagOf(field, d.JSONTags) == "-":
		case field.IsExported():
			lost = d.compare(sent.Field(i), got.Field(i))
		case sent.Field(i).IsZero() || isLock(t) || isLock(field.Type):
		case field.Anonymous:
			lost = &lossError{reason: "BSON ignores an embedded type that is not exported; export it"}
		case !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported):
			// Such a type is seldom the user's own, so its fields would mean nothing to them.
			return &lossError{reason: fmt.Sprintf("%v has no exported fields; "+
				`convert it, register a codec for it with the client, or tag the field bson:"-"`, t)}
		default:
			lost = &lossError{reason: `BSON ignores a field that is not exported; export it, or tag it bson:"-"`}
		}
		if lost != nil {
			return lost.under("." + t.Field(i).Name)
		}
	}
	return nil
}

// isLock reports whether the type is a mutex, or points to one. A publisher may well hold the lock
// of its data, and that is no part of the value.
func isLock(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.PkgPath() == "sync" && strings.HasSuffix(t.Name(), "Mutex")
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
