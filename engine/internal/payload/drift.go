package payload

// The stored value does not show which codec wrote it: 5000 can be a time.Duration in milliseconds
// or in nanoseconds. So a publisher lists where it has written a defined type without a codec, and
// a consumer refuses an event if its own codec for that type would change such a value. A value of
// another type, such as an int64 that the consumer reads as a time.Duration, may be meant for the
// codec. A codec that only normalizes changes nothing in this sense: the consumer reads what it
// would have read had the publisher used the codec too.

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// maxUncoded bounds the bytes of Format.Uncoded, which must fit beside the largest event.
const maxUncoded = 2 << 10

// uncoded returns Format.Uncoded for the data, which the dialect has encoded.
func (d dialect) uncoded(data any) []string {
	found := map[string]bool{}
	walker{
		dialect: d, patternsOnly: true, reaches: map[reflect.Type]reach{},
		wants: func(t reflect.Type, coded bool) bool { return !coded && t.PkgPath() != "" },
		visit: func(p part) { found[typeName(p.value.Type())+"="+p.pattern] = true },
	}.walk(part{value: reflect.ValueOf(data), pattern: root})
	const overhead = 10 // of an element of a BSON array
	entries, size := []string{}, 0
	for _, entry := range slices.Sorted(maps.Keys(found)) {
		size += len(entry) + overhead
		if size <= maxUncoded {
			entries = append(entries, entry)
		}
	}
	return entries
}

func typeName(t reflect.Type) string { return t.PkgPath() + "." + t.Name() }

// showsUncoded reports whether the event says that no codec has written the part.
func (f Format) showsUncoded(p part) bool {
	if f.Uncoded == nil {
		return f.olderEventShowsUncoded(p)
	}
	name := typeName(p.value.Type()) + "="
	return slices.ContainsFunc(f.Uncoded, func(entry string) bool {
		pattern, sameType := strings.CutPrefix(entry, name)
		return sameType && covers(pattern, p.path)
	})
}

// covers reports whether the pattern matches the path, or a value that contains it.
func covers(pattern, path string) bool {
	want, have := strings.Split(pattern, "."), strings.Split(path, ".")
	return len(want) <= len(have) && slices.EqualFunc(want, have[:len(want)], func(w, h string) bool { return w == h || w == every })
}

// checkDrift returns an error if a codec of the dialect has changed a value that was written
// without one. Only a type with a registered encoder counts: a decoder alone is meant to read what
// the defaults write.
func (d dialect) checkDrift(data any, stored bson.RawValue, format Format) error {
	if len(format.Uncoded) == 0 && (format.Uncoded != nil || format.Codecs == nil) {
		return nil
	}
	var changed []string
	wants := func(t reflect.Type, coded bool) bool {
		names := func(entry string) bool { return strings.HasPrefix(entry, typeName(t)+"=") }
		return coded && (format.Uncoded == nil || slices.ContainsFunc(format.Uncoded, names))
	}
	walker{dialect: d, reaches: map[reflect.Type]reach{}, wants: wants, visit: func(p part) {
		if format.showsUncoded(p) && p.isChanged() && !d.onlyNormalizes(p) {
			changed = append(changed, fmt.Sprintf("%s was written without a codec, and this client's codec for %v would change it", p.path, p.value.Type()))
		}
	}}.walk(part{value: reflect.ValueOf(data), stored: stored, path: root, pattern: root})
	if len(changed) == 0 {
		return nil
	}
	advice := "give the publisher and the consumer the same codec for that type"
	if format.Uncoded == nil {
		advice += ". " + migrationAdvice
	}
	return fmt.Errorf("%s; %s", slices.Min(changed), advice)
}

// onlyNormalizes reports whether the part would be the same had the dialect's codec written it.
func (d dialect) onlyNormalizes(p part) (same bool) {
	defer func() { _ = recover() }() // a user's encoder need not expect a misread value
	t := p.value.Type()
	if p.codedAsPointer {
		t = reflect.PointerTo(t)
	}
	published := reflect.New(t)
	if p.stored.Unmarshal(published.Interface()) != nil {
		return false
	}
	document, err := d.encode(published.Elem().Interface())
	if err != nil {
		return false
	}
	read := reflect.New(t)
	if document.Lookup(root).UnmarshalWithRegistry(d.registry(), read.Interface()) != nil {
		return false
	}
	return reflect.Indirect(read.Elem()).Equal(p.value)
}

// The parts of a path, such as data.steps.*.wait. This is a stored format.
const (
	root  = "data"
	every = "*" // stands for each key of an array or a map
)

var escapeKey = strings.NewReplacer("%", "%25", ".", "%2E", "*", "%2A").Replace

// part is a part of an event's data, and what is stored for it.
type part struct {
	value  reflect.Value
	stored bson.RawValue
	// pattern is the path with every in place of the keys whose values all have one type.
	path, pattern string
	// codedAsPointer says that the codec is registered for a pointer to the value.
	codedAsPointer bool
}

// isChanged reports whether the defaults could have written the stored value, and read another.
func (p part) isChanged() bool {
	plain := reflect.New(p.value.Type())
	if p.stored.Unmarshal(plain.Interface()) != nil {
		return false
	}
	kind, want, err := bson.MarshalValue(plain.Elem().Interface())
	_, got, _ := bson.MarshalValue(p.value.Interface())
	isInteger := func(t bson.Type) bool { return t == bson.TypeInt32 || t == bson.TypeInt64 }
	return err == nil && (kind == p.stored.Type || isInteger(kind) && isInteger(p.stored.Type)) && !bytes.Equal(got, want)
}

func isScalar(t reflect.Type) bool {
	return reflect.Bool <= t.Kind() && t.Kind() <= reflect.Float64 || t.Kind() == reflect.String
}

func (d dialect) hasCodec(t reflect.Type) bool {
	own, _ := d.registry().LookupEncoder(t)
	standard, _ := standardRegistry[d.JSONTags].LookupEncoder(t)
	return differ(reflect.ValueOf(own), reflect.ValueOf(standard))
}

// walker visits numbers, strings and booleans. It does not enter a value that has an encoder of its
// own, or one whose type cannot contain what it wants.
type walker struct {
	dialect
	// wants is told whether the registry has an encoder for the type.
	wants func(t reflect.Type, coded bool) bool
	visit func(part)
	// patternsOnly ignores what is stored, and may visit only one part for each pattern.
	patternsOnly bool
	reaches      map[reflect.Type]reach
}

// reach says where the values of a type have parts that a walker wants.
type reach uint8

const (
	nowhere  reach = iota
	fixed          // at the same paths in every value
	variable       // behind a reference
)

func (w walker) reach(t reflect.Type) (r reach) {
	if known, ok := w.reaches[t]; ok {
		return known
	}
	w.reaches[t] = variable // for a type that contains itself
	switch kind := t.Kind(); {
	case isScalar(t):
		if w.wants(t, w.hasCodec(t)) {
			r = fixed
		}
	case w.isCodedPointer(t):
		if w.wants(t.Elem(), true) {
			r = variable
		}
	case kind == reflect.Struct:
		for field := range t.Fields() {
			if field.IsExported() {
				r = max(r, w.reach(field.Type))
			}
		}
	case kind == reflect.Interface, plainTypes[kind] != nil && w.reach(t.Elem()) != nowhere:
		r = variable
	}
	w.reaches[t] = r
	return r
}

func (d dialect) isCodedPointer(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer && isScalar(t.Elem()) && d.hasCodec(t)
}

func (w walker) walk(p part) {
	v := p.value
	switch kind := v.Kind(); {
	case !v.IsValid() || !w.patternsOnly && p.stored.IsZero() || w.reach(v.Type()) == nowhere:
	case isScalar(v.Type()):
		w.visit(p)
	case w.isCodedPointer(v.Type()):
		p.value = v.Elem()
		p.codedAsPointer = true
		if !v.IsNil() {
			w.visit(p)
		}
	case v.Type() != reflect.TypeFor[bson.D]() && w.hasOwnEncoder(v):
	case kind == reflect.Pointer || kind == reflect.Interface:
		p.value = v.Elem()
		w.walk(p)
	case w.patternsOnly || p.stored.Type == bson.TypeEmbeddedDocument || p.stored.Type == bson.TypeArray:
		w.walkElements(p)
	}
}

func (w walker) walkElements(p part) {
	v := p.value
	stored := map[string]bson.RawValue{}
	elements, _ := bson.Raw(p.stored.Value).Elements() // it was just decoded, or is empty
	for _, element := range elements {
		stored[element.Key()] = element.Value()
	}
	enter := func(key string, value reflect.Value, alike bool) {
		child := part{value: value, stored: stored[key], path: p.path + "." + escapeKey(key), pattern: p.pattern + "." + every}
		if !alike {
			child.pattern = p.pattern + "." + escapeKey(key)
		}
		w.walk(child)
	}
	if v.Kind() == reflect.Struct {
		for field, value := range v.Fields() {
			switch tag := strings.Split(tagOf(field, w.JSONTags), ","); {
			case !field.IsExported() || len(tag) == 1 && tag[0] == "-":
			case slices.Contains(tag, "inline"):
				w.walk(part{value: value, stored: p.stored, path: p.path, pattern: p.pattern})
			default:
				enter(cmp.Or(tag[0], strings.ToLower(field.Name)), value, false)
			}
		}
		return
	}
	for key, value := range v.Seq2() {
		if value.Type() == reflect.TypeFor[bson.E]() {
			enter(value.Field(0).String(), value.Field(1), false)
		} else {
			enter(w.keyName(key), value, value.Kind() != reflect.Interface)
		}
		if w.patternsOnly && w.reach(value.Type()) == fixed {
			return
		}
	}
}

// keyName returns the field name under which the key of a map, or an index, is stored.
func (d dialect) keyName(key reflect.Value) string {
	switch plain := key.Type().NumMethod() == 0; {
	case plain && key.Kind() == reflect.String:
		return key.String()
	case plain && key.CanInt():
		return strconv.FormatInt(key.Int(), 10)
	case plain && key.CanUint():
		return strconv.FormatUint(key.Uint(), 10)
	}
	// The driver chooses among the key's methods, by the client's options.
	single := reflect.MakeMap(reflect.MapOf(key.Type(), reflect.TypeFor[bool]()))
	single.SetMapIndex(key, reflect.ValueOf(true))
	document, err := dialect{Encoder: d.Encoder}.encode(single.Interface())
	if err != nil {
		return fmt.Sprint(key) // only StringifyMapKeysWithFmt can have stored it
	}
	return document.Lookup(root).Document().Index(0).Key()
}
