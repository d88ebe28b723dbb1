package payload

// A value in an any loses its Go type when it is stored. The handler gets Go's generic types for
// it, and the publisher refuses a value whose meaning depends on the type that is lost.

import (
	"encoding"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// wantsBSONTypes reports whether the client is set up to decode a document in an any as a bson.M.
func (d dialect) wantsBSONTypes() bool {
	if d.Registry == nil && d.Decoder == nil {
		return false
	}
	document, _ := dialect{}.encode(bson.D{}) // an empty document always encodes
	decoded, _ := decode[any](d, document)
	_, ok := decoded.(bson.M)
	return ok
}

// useGoTypes replaces BSON's types in each any of a value that was just decoded, and can be set. It
// leaves alone what is declared with one of BSON's types, and what a codec has decoded.
func (d dialect) useGoTypes(v reflect.Value) {
	t := v.Type()
	if !isContainer(t.Kind()) || isBSONContainer(t) || d.hasOwnDecoder(t) {
		return
	}
	switch t.Kind() {
	case reflect.Interface:
		if !v.IsNil() {
			v.Set(reflect.ValueOf(d.goValue(v.Interface())))
		}
	case reflect.Pointer:
		if !v.IsNil() {
			d.useGoTypes(v.Elem())
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				d.useGoTypes(value)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len() && !isScalar(t.Elem()); i++ {
			d.useGoTypes(v.Index(i))
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			settable := pointerToCopy(element).Elem()
			d.useGoTypes(settable)
			v.SetMapIndex(key, settable)
		}
	}
}

func isBSONContainer(t reflect.Type) bool {
	return t == reflect.TypeFor[bson.M]() || t == reflect.TypeFor[bson.A]() || t.ConvertibleTo(reflect.TypeFor[bson.D]())
}

// goValue converts what BSON has decoded into an any. It may reuse the memory of its argument.
func (d dialect) goValue(decoded any) any {
	switch value := decoded.(type) {
	case bson.D:
		return d.goMap(value)
	case map[string]any: // with the option DefaultDocumentMap
		d.useGoTypes(reflect.ValueOf(value))
	case bson.A:
		for i, element := range value {
			value[i] = d.goValue(element)
		}
		return []any(value)
	case bson.DateTime:
		return value.Time().UTC()
	case bson.Binary:
		if value.Subtype == bson.TypeBinaryGeneric {
			return value.Data
		}
	}
	return decoded
}

// goMap returns the document itself if it repeats a key, since a map would drop a value.
func (d dialect) goMap(document bson.D) any {
	fields := make(map[string]any, len(document))
	for _, field := range document {
		fields[field.Key] = nil
	}
	if len(fields) < len(document) {
		return document
	}
	for _, field := range document {
		fields[field.Key] = d.goValue(field.Value)
	}
	return fields
}

// checkUntyped refuses the content of an interface if it would mean something else without its
// type. It stops at a further interface, for which compare calls it again.
func (d dialect) checkUntyped(v reflect.Value) *lossError {
	switch t := v.Type(); {
	case t.Kind() == reflect.Interface, t == reflect.TypeFor[bson.D]():
		return nil
	case t == reflect.TypeFor[time.Time](), t == reflect.TypeFor[json.Number](): // compare checks them
		return nil
	case d.hasCodec(t): // a registered codec says what stands for the value
		return nil
	case t.Kind() == reflect.Pointer:
	case writesOwnJSON(v):
		return d.checkSameJSON(v)
	case d.hasOwnEncoder(v):
		return nil
	case isMessage(t) && compareMessages(v, d.readBack(v)) != nil:
		return &lossError{reason: fmt.Sprintf("in an interface, the protobuf message %v is stored as a map, which cannot hold "+
			"all of it; declare the field or the topic with its type", t)}
	case t.Kind() == reflect.Struct:
		if lost := d.checkJSONNames(t); lost != nil {
			return lost
		}
	}
	return d.checkParts(v, d.checkUntyped)
}

// checkJSONNames refuses a struct whose json tags describe another map than the one that would
// arrive. It judges the type, so that no value passes in a test and is refused in production. A
// field that is named for BSON arrives as its author has chosen.
func (d dialect) checkJSONNames(t reflect.Type) *lossError {
	for field := range t.Fields() {
		options := strings.Split(tagOf(field, d.JSONTags), ",")
		if !field.IsExported() || options[0] != "" || slices.Contains(options, "inline") {
			continue
		}
		stored := strings.ToLower(field.Name)
		name, forJSON, _ := strings.Cut(field.Tag.Get("json"), ",")
		if slices.Contains(strings.Split(forJSON, ","), "string") {
			return &lossError{path: "." + field.Name, reason: fmt.Sprintf("in an interface, this field of %v would not arrive "+
				"as a string, unlike in JSON; give it a bson tag, or declare the data with its type", t)}
		}
		isRenamed := name != "" && name != stored
		isFlattened := name == "" && field.Anonymous && hasJSONTags(field.Type)
		if isRenamed || isFlattened {
			return &lossError{path: "." + field.Name, reason: fmt.Sprintf("in an interface, this field of %v would arrive "+
				"under the key %q, unlike in JSON; give it a bson tag, or declare the data with its type", t, stored)}
		}
	}
	return nil
}

func hasJSONTags(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	isTagged := func(field reflect.StructField) bool { return field.Tag.Get("json") != "" }
	return t.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(t), isTagged)
}

var jsonMarshalers = []reflect.Type{
	reflect.TypeFor[json.Marshaler](), reflect.TypeFor[jsonv2.MarshalerTo](),
	reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextAppender](),
}

// writesOwnJSON reports whether package json would call a method of the value.
func writesOwnJSON(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() {
		t = reflect.PointerTo(t)
	}
	return slices.ContainsFunc(jsonMarshalers, t.Implements)
}

// checkSameJSON refuses a value that a handler would forward as other JSON.
func (d dialect) checkSameJSON(sent reflect.Value) *lossError {
	if kind := sent.Kind(); (kind == reflect.Slice || kind == reflect.Map) && sent.IsNil() {
		return nil
	}
	original := sent
	if sent.CanAddr() {
		original = sent.Addr()
	}
	document, _ := d.encodePart(sent) // it was just encoded as a part of the data
	got, err := decode[any](d, document)
	if err == nil && sameJSON(original.Interface(), d.goValue(got)) {
		return nil
	}
	return &lossError{reason: fmt.Sprintf("in an interface, a %v would arrive as another value; "+
		"declare the field with its type, or convert the value, for example to a string", sent.Type())}
}

// sameJSON ignores the order of keys.
func sameJSON(a, b any) bool {
	var parsed [2]any
	for i, value := range []any{a, b} {
		text, err := json.Marshal(value)
		if err != nil || json.Unmarshal(text, &parsed[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(parsed[0], parsed[1])
}
