package payload

// BSON and protobuf both decode data into a type that was never meant for it, and report no error.
// So a publisher describes what the stored value does not show of its type, and a consumer checks
// that its own type has read what was meant.

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// describe sets Format.Protobuf and Format.Omitted for data that the dialect has encoded.
func (d dialect) describe(t reflect.Type, encoded bson.RawValue, format *Format) {
	declared := declarationOf(t)
	mayOmit := declared.omitsEmpty || d.Encoder != nil
	if !declared.hasMessage && !mayOmit {
		return
	}
	messages, omitted := messageTypes{}, map[string]bool{}
	_ = d.walkStored(node{goType: t, stored: encoded}, func(n node) error {
		switch {
		case n.stored.Type == bson.TypeBinary && isMessage(n.goType):
			messages.add(n)
		case mayOmit && n.goType.Kind() == reflect.Struct:
			for _, name := range d.absentFields(n) {
				omitted[n.pattern()+"."+escapeKey(name)] = true
			}
		}
		return nil
	})
	format.Protobuf = slices.Sorted(maps.Keys(messages))
	format.Omitted = slices.Sorted(maps.Keys(omitted))
}

// checkFit returns an error if the type, which the dialect has decoded, has misread the data or has
// read nothing of it.
func (d dialect) checkFit(t reflect.Type, stored bson.RawValue, format Format) error {
	data := node{goType: t, stored: stored}
	published := publishedTypes(format.Protobuf)
	if declarationOf(t).readsMessage || len(published) > 0 || format.hasWireFormat() {
		err := d.walkStored(data, func(n node) error {
			switch {
			case readsAsMessage(n.goType) && n.stored.Type == bson.TypeBinary:
				return published.check(n)
			case readsAsMessage(n.goType):
				return d.checkNames(n)
			case n.goType.Kind() == reflect.String && (published.at(n) != "" || (len(published) == 0 && format.hasWireFormat())):
				return fmt.Errorf("%s is a protobuf message, and no string", n.path())
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if !d.readsAny(data, format) && !isZero(stored) {
		return errors.New("the type has none of the fields that were published; keep the stored name of a renamed field " +
			"in its bson tag, or subscribe with struct{} to ignore the data")
	}
	return d.checkValues(data)
}

// readsAny reports whether the type takes any value of the node. A field that the publisher has
// omitted as empty counts, and so does a type without fields, which asks for nothing.
func (d dialect) readsAny(n node, format Format) bool {
	if !d.open(&n) {
		return n.goType != nil
	}
	if n.stored.Type == bson.TypeBinary && readsAsMessage(n.goType) {
		return publishedTypes(format.Protobuf).sharesField(n)
	}
	isEmpty := true
	for child := range d.children(n) {
		isEmpty = false
		if d.readsAny(child, format) {
			return true
		}
	}
	if isEmpty || n.goType.Kind() != reflect.Struct {
		return isEmpty
	}
	names := d.fieldsOf(n.goType).names
	if isMessage(n.goType) && len(names) == 0 { // the Opaque API has no exported fields
		return descriptorOf(n.goType).Fields().Len() == 0
	}
	if isMessage(n.goType) && d.JSONTags { // the json tags of a message omit every empty field
		return true
	}
	asksForNothing := len(names) == 0 && !d.fieldsOf(n.goType).hasPrivate
	return asksForNothing || slices.ContainsFunc(names, func(name string) bool {
		path := n.path() + "." + escapeKey(name)
		return slices.ContainsFunc(format.Omitted, func(pattern string) bool { return covers(pattern, path) })
	})
}

// checkNames is for a message that is stored as a document: by an earlier release, from a plain
// struct, or from protobuf's older APIs. A message may rename a field, which a document cannot
// follow. So it fails if a value is left over that fits a field which has got none. A value that
// fits no such field is one that the publisher has added.
func (d dialect) checkNames(n node) error {
	declared := d.fieldsOf(n.goType)
	var absent []string
	if !d.JSONTags { // with them, an absent field is an empty one
		absent = slices.DeleteFunc(d.absentFields(n), isBookkeeping)
	}
	for child := range d.children(n) {
		if child.goType != nil || isBookkeeping(child.key) || isZero(child.stored) {
			continue
		}
		fits := func(name string) bool {
			return child.stored.Unmarshal(reflect.New(declared.types[name]).Interface()) == nil
		}
		isOpaque := len(declared.names) == 0 && isMessage(n.goType) && descriptorOf(n.goType).Fields().Len() > 0
		if isOpaque || slices.ContainsFunc(absent, fits) {
			return fmt.Errorf("%s is stored by the names of its fields, and %v has no exported field for %s, which may have been "+
				"renamed; handle the event with the type that has published it", n.path(), n.goType, child.key)
		}
	}
	return nil
}

// isBookkeeping reports whether a stored name is that of a field, such as XXX_sizecache, which the
// generators of protobuf's older APIs add to each message.
func isBookkeeping(name string) bool { return strings.HasPrefix(name, "xxx_") }

// isZero reports whether a stored value has nothing but zero values.
func isZero(stored bson.RawValue) bool {
	switch stored.Type {
	case bson.TypeEmbeddedDocument, bson.TypeArray:
		values, _ := bson.Raw(stored.Value).Values() // it was just decoded
		return !slices.ContainsFunc(values, func(value bson.RawValue) bool { return !isZero(value) })
	case bson.TypeString:
		return stored.StringValue() == ""
	}
	return len(bytes.Trim(stored.Value, "\x00")) == 0
}
