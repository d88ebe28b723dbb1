package payload

// The driver does not say which stored value has gone into which field. This file repeats its rules
// for that, so that a check can see each stored value beside the Go type that writes or reads it.

import (
	"cmp"
	"iter"
	"reflect"
	"slices"
	"strings"
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// node is a stored value with its Go type.
type node struct {
	goType reflect.Type // nil if no field takes the value
	stored bson.RawValue
	parent *node
	key    string
	// isElement says that the parent is a map or a list, whose values all have one type.
	isElement bool
}

// path is that of the value, as in data.steps.3.wait.
func (n node) path() string {
	if n.parent == nil {
		return root
	}
	return n.parent.path() + "." + escapeKey(n.key)
}

// pattern is the path with every in place of the keys of elements.
func (n node) pattern() string {
	switch {
	case n.parent == nil:
		return root
	case n.isElement:
		return n.parent.pattern() + "." + every
	}
	return n.parent.pattern() + "." + escapeKey(n.key)
}

// open removes the pointers from the node's type. It reports whether BSON's own rules read the
// value, and not a codec, an unmarshaler or an interface.
func (d dialect) open(n *node) bool {
	for n.goType != nil && n.goType.Kind() != reflect.Interface && !d.hasOwnDecoder(n.goType) {
		if n.goType.Kind() != reflect.Pointer {
			return true
		}
		n.goType = n.goType.Elem()
	}
	return false
}

// children yields the values in an opened node that is a document or an array.
func (d dialect) children(n node) iter.Seq[node] {
	return func(yield func(node) bool) {
		if !isNested(n.stored) || !isContainer(n.goType.Kind()) {
			return
		}
		elements, _ := bson.Raw(n.stored.Value).Elements() // it was just encoded or decoded
		for _, element := range elements {
			child := node{stored: element.Value(), parent: &n, key: element.Key(), isElement: n.goType.Kind() != reflect.Struct}
			if child.isElement {
				child.goType = n.goType.Elem()
			} else {
				child.goType = d.fieldsOf(n.goType).typeOf(child.key)
			}
			if !yield(child) {
				return
			}
		}
	}
}

func isNested(stored bson.RawValue) bool {
	return stored.Type == bson.TypeEmbeddedDocument || stored.Type == bson.TypeArray
}

// walkStored visits the opened documents, arrays and binary values in a node, until one fails.
func (d dialect) walkStored(n node, visit func(node) error) error {
	if (!isNested(n.stored) && n.stored.Type != bson.TypeBinary) || !d.open(&n) {
		return nil
	}
	if err := visit(n); err != nil {
		return err
	}
	for child := range d.children(n) {
		if err := d.walkStored(child, visit); err != nil {
			return err
		}
	}
	return nil
}

// fields are those that BSON writes and reads of a struct.
type fields struct {
	names  []string // in the order of their declaration
	types  map[string]reflect.Type
	others reflect.Type // of the values of an inline map, or nil
	// byJSONName has the Go names of the fields that have a json tag and no stored name.
	byJSONName map[string]string
	hasPrivate bool
}

func (f *fields) typeOf(key string) reflect.Type {
	return cmp.Or(f.types[key], f.types[strings.ToLower(key)], f.others)
}

// typeKey names a type under one of the two ways to read its tags.
type typeKey struct {
	goType   reflect.Type
	jsonTags bool
}

var structFields sync.Map // of typeKey to *fields

func (d dialect) fieldsOf(t reflect.Type) *fields {
	return cached(&structFields, typeKey{t, d.JSONTags}, func() *fields {
		f := &fields{types: map[string]reflect.Type{}, byJSONName: map[string]string{}}
		f.add(t, d.JSONTags)
		return f
	})
}

// add lists the struct's own fields before those of its inline structs, which they hide.
func (f *fields) add(t reflect.Type, jsonTags bool) {
	var inline []reflect.Type
	for field := range t.Fields() {
		tag := tagOf(field, jsonTags)
		options := strings.Split(tag, ",")
		name := cmp.Or(options[0], strings.ToLower(field.Name))
		switch isInline := slices.Contains(options, "inline"); {
		case tag == "-":
		case !field.IsExported():
			f.hasPrivate = true
		case isInline && field.Type.Kind() == reflect.Map:
			f.others = field.Type.Elem()
		case isInline && field.Type.Kind() == reflect.Pointer:
			inline = append(inline, field.Type.Elem())
		case isInline:
			inline = append(inline, field.Type)
		case f.types[name] == nil:
			f.names = append(f.names, name)
			f.types[name] = field.Type
			if jsonName, _, _ := strings.Cut(field.Tag.Get("json"), ","); options[0] == "" && jsonName != "" {
				f.byJSONName[jsonName] = field.Name
			}
		}
	}
	for _, inner := range inline {
		f.add(inner, jsonTags)
	}
}

// absentFields returns the fields of an opened struct that its stored document lacks.
func (d dialect) absentFields(n node) []string {
	absent := slices.Clone(d.fieldsOf(n.goType).names)
	for child := range d.children(n) {
		absent = slices.DeleteFunc(absent, func(name string) bool { return strings.EqualFold(name, child.key) })
	}
	return absent
}

// cached returns the value of the key, and computes it if it is missing.
func cached[K comparable, V any](cache *sync.Map, key K, compute func() V) V {
	value, ok := cache.Load(key)
	if !ok {
		value, _ = cache.LoadOrStore(key, compute())
	}
	return value.(V)
}
