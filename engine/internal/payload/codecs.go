package payload

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// The stored value does not show which codec wrote it: 5000 can be a time.Duration in milliseconds
// or in nanoseconds. So a publisher lists the types that its registry has encoded, and a consumer
// applies its registered codecs to exactly those.

var packageName = regexp.MustCompile(`[\w./-]+\.`)

// nameOf omits packages, since each service may declare the type itself. This is a stored format.
func nameOf(t reflect.Type) string { return packageName.ReplaceAllString(t.String(), "") }

// inInterface precedes a listed name if the value was in an interface. No consumer learns its type
// from the payload's type. This is a stored format.
const inInterface = "any:"

// differ compares two encoders or decoders of a type. Either is nil if there is none.
func differ[C any](own, standard C) bool {
	a, b := reflect.ValueOf(own), reflect.ValueOf(standard)
	if !a.IsValid() || !b.IsValid() {
		return a.IsValid()
	}
	return a.Type() != b.Type() || a.Kind() == reflect.Func && a.Pointer() != b.Pointer()
}

func hasEncoder(registry *bson.Registry, t reflect.Type) bool {
	if registry == nil {
		return false
	}
	own, _ := registry.LookupEncoder(t)
	standard, _ := standardRegistry[false].LookupEncoder(t)
	return differ(own, standard)
}

// registeredDecoder returns nil if the registry decodes the type as the standard one does.
func registeredDecoder(registry *bson.Registry, t reflect.Type) bson.ValueDecoder {
	if registry == nil {
		return nil
	}
	own, _ := registry.LookupDecoder(t)
	if standard, _ := standardRegistry[false].LookupDecoder(t); !differ(own, standard) {
		return nil
	}
	return own
}

// mappedTypes returns the registry's own choices of a Go type for a BSON type in an interface.
func mappedTypes(registry *bson.Registry) map[bson.Type]reflect.Type {
	mapped := map[bson.Type]reflect.Type{}
	for kind := bson.Type(0); registry != nil && kind <= bson.TypeDecimal128; kind++ {
		own, _ := registry.LookupTypeMapEntry(kind)
		if standard, _ := standardRegistry[false].LookupTypeMapEntry(kind); own != nil && own != standard {
			mapped[kind] = own
		}
	}
	return mapped
}

// walkTypes visits each type within t once, and the types within that if visit returns true.
func walkTypes(t reflect.Type, jsonTags bool, visit func(reflect.Type) bool) {
	seen := map[reflect.Type]bool{}
	var walk func(reflect.Type)
	walk = func(t reflect.Type) {
		if seen[t] {
			return
		}
		if seen[t] = true; !visit(t) {
			return
		}
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			walk(t.Elem())
		case reflect.Struct:
			for field := range t.Fields() {
				if field.IsExported() && !isSkipped(field, jsonTags) {
					walk(field.Type)
				}
			}
		}
	}
	walk(t)
}

// survey is what the client's registry does to a type or a value.
type survey struct {
	encoded []string // the names of the types that have a registered encoder
	decoded bool     // it changes how something is decoded
	dynamic bool     // the type has interfaces, so values must be surveyed too
}

func (c Codec) surveyType(t reflect.Type) (s survey) {
	if known, ok := c.cache.surveys.Load(t); ok {
		return known.(survey)
	}
	registry := c.client.Registry
	walkTypes(t, c.client.JSONTags, func(t reflect.Type) bool {
		if hasEncoder(registry, t) {
			s.encoded = append(s.encoded, nameOf(t))
			return false
		}
		s.decoded = s.decoded || registeredDecoder(registry, t) != nil
		s.dynamic = s.dynamic || t.Kind() == reflect.Interface
		return true
	})
	s.decoded = s.decoded || len(mappedTypes(registry)) > 0
	c.cache.surveys.Store(t, s)
	return s
}

// surveyValue adds what the registry does to v, with the prefix before each name.
func (c Codec) surveyValue(v reflect.Value, prefix string, into *survey) {
	if !v.IsValid() {
		return
	}
	s := c.surveyType(v.Type())
	for _, name := range s.encoded {
		into.encoded = append(into.encoded, prefix+name)
	}
	into.decoded = into.decoded || s.decoded
	if !s.dynamic || (lossFinder{c.client.Registry, c.client.JSONTags}).hasOwnEncoder(v) {
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		c.surveyValue(v.Elem(), prefix, into)
	case reflect.Interface:
		c.surveyValue(v.Elem(), inInterface, into)
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && !isSkipped(field, c.client.JSONTags) {
				c.surveyValue(value, prefix, into)
			}
		}
	default:
		for _, element := range v.Seq2() {
			c.surveyValue(element, prefix, into)
		}
	}
}

// decoding is the key of a cached registry.
type decoding struct {
	into     reflect.Type
	jsonTags bool
	codecs   string
}

// registryFor returns the registry that decodes data of the format into the type.
func (c Codec) registryFor(into reflect.Type, format Format) (*bson.Registry, error) {
	jsonTags := format.Encoding == ClientJSONTags
	if format.Codecs == nil {
		return c.registry(jsonTags), nil
	}
	key := decoding{into, jsonTags, strings.Join(format.Codecs, "\n")}
	if known, ok := c.cache.registries.Load(key); ok {
		return known.(*bson.Registry), nil
	}
	names := make([]string, len(format.Codecs))
	for i, listed := range format.Codecs {
		var hidden bool
		if names[i], hidden = strings.CutPrefix(listed, inInterface); hidden && c.lacksCodecsFor(into) {
			return nil, fmt.Errorf("its publisher encoded a %s in an interface with a registered codec; "+
				"register the same codec with this client, or take the stored value as a bson.RawValue", names[i])
		}
	}
	registry, err := c.matchRegistry(into, jsonTags, names)
	if err == nil {
		c.cache.registries.Store(key, registry)
	}
	return registry, err
}

// lacksCodecsFor reports whether the type has an interface, and the client no registry. An
// interface gets the stored value, such as 5000 for 5 s, which only a program with the codec
// expects. A registry cannot be searched by name, so any registry counts as having it.
func (c Codec) lacksCodecsFor(into reflect.Type) bool {
	return c.client.Registry == nil && c.client.Overridden == nil && c.surveyType(into).dynamic
}

// matchRegistry returns the client's registry if that has codecs for the same types as the
// publisher's had. Otherwise it builds one that has.
func (c Codec) matchRegistry(into reflect.Type, jsonTags bool, codecs []string) (_ *bson.Registry, err error) {
	own, matched := c.client.Registry, bson.NewRegistry()
	same := jsonTags == c.client.JSONTags
	unmatched := slices.Clone(codecs)
	var unlisted []reflect.Type // have an encoder here, and are not among the codecs
	walkTypes(into, jsonTags, func(t reflect.Type) bool {
		name, decoder := nameOf(t), registeredDecoder(own, t)
		unmatched = slices.DeleteFunc(unmatched, func(listed string) bool { return listed == name })
		switch listed := slices.Contains(codecs, name); {
		case !listed && hasEncoder(own, t):
			unlisted = append(unlisted, t)
			return true
		case listed && decoder == nil && !hasEncoder(own, t):
			if decoder, same = registeredDecoder(c.client.Overridden, t), false; decoder == nil && !hasEncoder(c.client.Overridden, t) {
				err = fmt.Errorf("its publisher encoded %v with a registered codec; register the same codec with this client", t)
			}
		}
		if decoder != nil {
			matched.RegisterTypeDecoder(t, decoder)
		}
		return decoder == nil
	})
	for _, t := range unlisted {
		// If a listed type is missing here, this may be that type under another name.
		if decoder := registeredDecoder(own, t); decoder != nil && len(unmatched) > 0 {
			matched.RegisterTypeDecoder(t, decoder)
		} else {
			same = same && decoder == nil
		}
	}
	if same {
		return c.registry(jsonTags), err
	}
	for kind, t := range mappedTypes(own) {
		matched.RegisterTypeMapEntry(kind, t)
	}
	return matched, err
}
