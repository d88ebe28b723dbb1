package payload

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// A codec can call any other codec of its registry, so a part of a registry decodes nothing
// reliably. A consumer takes a whole one, if that has codecs exactly where the publisher's had.

// dialectsFor returns the dialects that fit the data, to be tried in order. A second one is there
// only for the decoders that an overridden registry has and the first lacks.
func (c Codec) dialectsFor(into reflect.Type, data bson.RawValue, format Format) ([]dialect, error) {
	jsonTags := format.Encoding == ClientJSONTags
	if format.Codecs == nil {
		return []dialect{{c.registry(jsonTags), jsonTags}}, nil
	}
	candidates := []dialect{c.own()}
	if overridden, ok := c.overriddenFor(into); ok {
		candidates = append(candidates, overridden)
	}
	f := fitter{Codec: c, publisherTags: jsonTags, unknown: slices.Contains(format.Codecs, anywhere)}
	listed := parsePaths(format.Codecs).under(root)
	if f.unknown {
		listed = nil
		if !c.hasRegistry() && !isRaw(into) {
			return nil, errors.New("its publisher used registered codecs; give this client the same registry")
		}
		if !c.survey(c.own(), into).hasCodecs() {
			candidates = candidates[len(candidates)-1:]
		}
	}
	var fitting []dialect
	var refusal error
	for _, f.dialect = range candidates {
		if err := f.check(into, data, listed, newTrail()); err != nil {
			refusal = err
			continue
		}
		if fitting = append(fitting, f.dialect); c.survey(f.dialect, into).hasCodecs() {
			break
		}
	}
	if len(fitting) > 0 {
		return fitting, nil
	}
	f.dialect = dialect{standardRegistry[jsonTags], jsonTags}
	if f.unknown && c.survey(candidates[0], into).hasCodecs() {
		return nil, refusal
	}
	if err := f.check(into, data, listed, newTrail()); err != nil {
		if c.survey(candidates[len(candidates)-1], into).hasCodecs() {
			err = refusal
		}
		return nil, err
	}
	return []dialect{f.dialect}, nil
}

func (c Codec) own() dialect { return dialect{c.registry(c.client.JSONTags), c.client.JSONTags} }

func (c Codec) hasRegistry() bool { return c.client.Registry != nil || c.client.Overridden != nil }

// overriddenFor returns the client's dialect, if the database overrides codecs for the type.
func (c Codec) overriddenFor(t reflect.Type) (dialect, bool) {
	d := dialect{c.client.Overridden, c.client.OverriddenJSONTags}
	return d, d.registry != nil && c.survey(d, t).hasCodecs()
}

func isRaw(t reflect.Type) bool {
	return slices.Contains([]reflect.Type{
		reflect.TypeFor[bson.RawValue](), reflect.TypeFor[bson.Raw](), reflect.TypeFor[bson.RawArray](),
	}, pointee(t))
}

// asStored reports whether a type asks for the stored value itself, as a service without the
// publisher's types does: a string for a UUID, or an int64 for milliseconds.
func asStored(t reflect.Type, stored bson.Type) bool {
	switch t.PkgPath() {
	case "": // predeclared, or a composite without a name
		return t.Name() != "" || t == reflect.TypeFor[[]byte]()
	case reflect.TypeFor[bson.Binary]().PkgPath():
		return true
	}
	return t == reflect.TypeFor[time.Time]() && stored == bson.TypeDateTime
}

// fitter walks stored data as a dialect would decode it.
type fitter struct {
	Codec
	dialect
	publisherTags bool
	unknown       bool // without paths, the publisher is taken to have the dialect's codecs
}

// check returns why the dialect would misread the value as a t.
func (f fitter) check(t reflect.Type, value bson.RawValue, all places, path trail) error {
	s, sameTags := f.survey(f.dialect, t), f.jsonTags == f.publisherTags
	listed, needsDecoder := all.here()
	nested := value.Type == bson.TypeEmbeddedDocument || value.Type == bson.TypeArray
	untyped := pointee(t).Kind() == reflect.Interface || isOrderedDocument(pointee(t))
	switch {
	case sameTags && len(all) == 0 && (f.unknown || !s.encoded), isRaw(t):
		return nil
	case value.Type == bson.TypeNull && (!listed || t.Kind() == reflect.Pointer):
		return nil
	case s.encoder && s.decoder && !listed && !f.unknown && !untyped && (nested || defaultMayWrite(pointee(t), value.Type)):
		return Unapplied{string(path), t}
	case s.decoder, s.encoder && (listed && !needsDecoder || f.unknown):
		if nested && !sameTags { // the codec may have encoded a struct
			return f.otherTags(path)
		}
		return nil
	case untyped, listed && asStored(pointee(t), value.Type):
		return nil
	case listed:
		return fmt.Errorf("its publisher encoded %s with a registered codec, and this client has no decoder for %v; "+
			"register one, or take the stored value in a plain type such as int64, string or bson.RawValue", path, t)
	case !nested, s.marshals && len(all) == 0 && sameTags:
		return nil
	}
	return f.checkElements(pointee(t), value.Value, all, path)
}

func (f fitter) checkElements(t reflect.Type, document bson.Raw, all places, path trail) error {
	elements, err := document.Elements()
	own := f.survey(f.dialect, t)
	for _, element := range elements {
		var into reflect.Type
		key := element.Key()
		switch t.Kind() {
		case reflect.Map, reflect.Slice, reflect.Array:
			into = t.Elem()
		case reflect.Struct:
			field, _ := own.field(key)
			if into = field.Type; f.jsonTags == f.publisherTags {
				break
			}
			meant, _ := f.survey(dialect{standardRegistry[f.publisherTags], f.publisherTags}, t).field(key)
			if !slices.Equal(field.Index, meant.Index) {
				return f.otherTags(path.to(key))
			}
		}
		if into != nil && err == nil {
			err = f.check(into, element.Value(), all.under(key), path.to(key))
		}
	}
	return err
}

func (f fitter) otherTags(path trail) error {
	return fmt.Errorf("its publisher used registered codecs with UseJSONStructTags set to %v, on which %s can depend; "+
		"give this client the same setting", f.publisherTags, path)
}
