package payload

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// differ compares two encoders or decoders of a type. Either is nil if there is none.
func differ[C any](own, standard C) bool {
	a, b := reflect.ValueOf(own), reflect.ValueOf(standard)
	if !a.IsValid() || !b.IsValid() {
		return a.IsValid()
	}
	return a.Type() != b.Type() || a.Kind() == reflect.Func && a.Pointer() != b.Pointer()
}

func hasEncoder(registry *bson.Registry, t reflect.Type) bool {
	own, _ := registry.LookupEncoder(t)
	standard, _ := standardRegistry[false].LookupEncoder(t)
	return differ(own, standard)
}

func hasDecoder(registry *bson.Registry, t reflect.Type) bool {
	own, _ := registry.LookupDecoder(t)
	standard, _ := standardRegistry[false].LookupDecoder(t)
	return differ(own, standard)
}

// mapsTypes reports whether the registry has its own Go type for a BSON type in an interface.
func mapsTypes(registry *bson.Registry) bool {
	for kind := bson.Type(0); kind <= bson.TypeDecimal128; kind++ {
		own, _ := registry.LookupTypeMapEntry(kind)
		if standard, _ := standardRegistry[false].LookupTypeMapEntry(kind); own != nil && own != standard {
			return true
		}
	}
	return false
}

// dialect is a whole registry, with the only setting of JSON tags that it may be used with.
type dialect struct {
	registry *bson.Registry
	jsonTags bool
}

// survey is what a dialect does to a type.
type survey struct {
	// Of the type, or of what it points to:
	encoder, decoder bool // one is registered
	marshals         bool // instead, it has a marshaler or a built-in encoder

	// Of all types within it:
	encoded, decoded bool // one has a registered encoder, or decoder
	lenient          bool // one has a registered decoder, and no encoder
	dynamic          bool // one is an interface

	fields    map[string]reflect.StructField // of a struct, by key, with those that are inlined
	inlineMap *reflect.StructField
}

func (s *survey) hasCodecs() bool { return s.encoded || s.decoded }

// field finds the field that the driver decodes a key into.
func (s *survey) field(key string) (reflect.StructField, bool) {
	if field, ok := s.fields[key]; ok {
		return field, true
	}
	if field, ok := s.fields[strings.ToLower(key)]; ok {
		return field, true
	}
	if s.inlineMap == nil {
		return reflect.StructField{}, false
	}
	return reflect.StructField{Type: s.inlineMap.Type.Elem(), Index: s.inlineMap.Index}, true
}

type surveyed struct {
	dialect
	t reflect.Type
}

func (c Codec) survey(d dialect, t reflect.Type) *survey {
	if known, ok := c.surveys.Load(surveyed{d, t}); ok {
		return known.(*survey)
	}
	s := &survey{decoded: mapsTypes(d.registry)}
	for layer := t; ; layer = layer.Elem() {
		s.decoder = s.decoder || hasDecoder(d.registry, layer)
		if !s.encoder && !s.marshals {
			s.encoder = hasEncoder(d.registry, layer)
			s.marshals = !s.encoder && lossFinder(d).hasOwnEncoder(reflect.New(layer).Elem())
		}
		if layer.Kind() != reflect.Pointer {
			break
		}
	}
	s.addTypes(d, t, map[reflect.Type]bool{})
	if t.Kind() == reflect.Struct {
		s.fields = map[string]reflect.StructField{}
		s.addFields(t, nil, d.jsonTags)
	}
	c.surveys.Store(surveyed{d, t}, s)
	return s
}

func (s *survey) addTypes(d dialect, t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] {
		return
	}
	seen[t] = true
	encoder, decoder := hasEncoder(d.registry, t), hasDecoder(d.registry, t)
	s.encoded, s.decoded, s.lenient = s.encoded || encoder, s.decoded || decoder, s.lenient || decoder && !encoder
	switch t.Kind() {
	case reflect.Interface:
		s.dynamic = true
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		s.addTypes(d, t.Elem(), seen)
	case reflect.Struct:
		for field := range t.Fields() {
			if field.IsExported() && !isSkipped(field, d.jsonTags) {
				s.addTypes(d, field.Type, seen)
			}
		}
	}
}

// addFields names fields as the driver does. Of two with one key, the less deeply inlined wins.
func (s *survey) addFields(t reflect.Type, inlinedAt []int, jsonTags bool) {
	for field := range t.Fields() {
		if !field.IsExported() || isSkipped(field, jsonTags) {
			continue
		}
		field.Index = slices.Concat(inlinedAt, field.Index)
		tag := strings.Split(tagOf(field, jsonTags), ",")
		switch key := cmp.Or(tag[0], strings.ToLower(field.Name)); {
		case !slices.Contains(tag, "inline"):
			if other, taken := s.fields[key]; !taken || len(other.Index) > len(field.Index) {
				s.fields[key] = field
			}
		case pointee(field.Type).Kind() == reflect.Struct:
			s.addFields(pointee(field.Type), field.Index, jsonTags)
		case field.Type.Kind() == reflect.Map && inlinedAt == nil:
			s.inlineMap = &field
		}
	}
}

func pointee(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// isOrderedDocument is true for bson.D and the like.
func isOrderedDocument(t reflect.Type) bool {
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem() == reflect.TypeFor[bson.E]()
}

func tagOf(field reflect.StructField, jsonTags bool) string {
	tag, tagged := field.Tag.Lookup("bson")
	if !tagged && jsonTags {
		tag, tagged = field.Tag.Lookup("json")
	}
	if !tagged && !strings.Contains(string(field.Tag), ":") { // the driver accepts a bare tag
		tag = string(field.Tag)
	}
	return tag
}

func isSkipped(field reflect.StructField, jsonTags bool) bool { return tagOf(field, jsonTags) == "-" }
