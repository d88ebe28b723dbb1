package payload

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// The stored value does not show which codec wrote it: 5000 can be a time.Duration in milliseconds
// or in nanoseconds. So a publisher lists the paths at which a registered encoder has written,
// such as data.steps.*.wait. The names of Go types would not do: they differ between services, and
// are not unique.

// The parts of a list of paths. This is a stored format.
const (
	root = "data"
	// every stands for each key of an array or a map.
	every = "*"
	// anywhere is the whole list if the registry was used, and the paths are unknown or too many.
	anywhere = "*"
	// writeOnly precedes a path if the publisher has an encoder for the value, but no decoder.
	writeOnly = "write-only:"
)

// maxListed bounds the stored size of a list, which must fit beside the largest data and headers.
const maxListed = 3 << 10

var escapeKey = strings.NewReplacer("%", "%25", ".", "%2E", "*", "%2A").Replace

// trail is the path that a walk has taken. Siblings reuse its memory, so it must not be kept.
type trail []byte

func newTrail() trail { return append(make(trail, 0, 64), root...) }

func (t trail) to(key string) trail { return append(append(t, '.'), key...) }

// lister walks a value as the encoder does, and collects the paths.
type lister struct {
	Codec
	dialect
	paths   map[string]bool
	size    int
	decoded bool // the registry changes how a part of the value is decoded
}

func (l *lister) list() []string {
	if l.size > maxListed {
		return []string{anywhere}
	}
	return append([]string{}, slices.Sorted(maps.Keys(l.paths))...)
}

func (l *lister) add(path trail) {
	const overhead = 10 // of an element of a BSON array
	if !l.paths[string(path)] {
		l.paths[string(path)], l.size = true, l.size+len(path)+overhead
	}
}

func (l *lister) walk(v reflect.Value, path trail) {
	if !v.IsValid() || l.size > maxListed {
		return
	}
	s := l.survey(l.dialect, v.Type())
	l.decoded = l.decoded || s.decoded
	switch {
	case !s.encoded && !s.dynamic:
	case s.encoder && s.decoder:
		l.add(path)
	case s.encoder:
		l.add(append(trail(writeOnly), path...))
	case s.marshals && lossFinder(l.dialect).hasOwnEncoder(v):
	case v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface:
		l.walk(v.Elem(), path)
	case v.Kind() == reflect.Struct:
		for key, field := range s.fields {
			if value, err := v.FieldByIndexErr(field.Index); err == nil { // else a nil pointer is inlined
				l.walk(value, path.to(escapeKey(key)))
			}
		}
		if s.inlineMap != nil {
			l.walkByKey(v.FieldByIndex(s.inlineMap.Index), path)
		}
	case isOrderedDocument(v.Type()):
		for i := range v.Len() {
			e := v.Index(i).Interface().(bson.E)
			l.walk(reflect.ValueOf(e.Value), path.to(escapeKey(e.Key)))
		}
	case v.Kind() == reflect.Map && s.dynamic && v.Type().Key() == reflect.TypeFor[string]():
		l.walkByKey(v, path) // its values differ in type
	case v.Kind() == reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			l.walk(entry.Value(), path.to(every))
		}
	case v.Kind() == reflect.Slice || v.Kind() == reflect.Array:
		for i := range v.Len() {
			l.walk(v.Index(i), path.to(every))
		}
	}
}

func (l *lister) walkByKey(entries reflect.Value, path trail) {
	for key, value := range entries.Seq2() {
		l.walk(value, path.to(escapeKey(key.String())))
	}
}

// place is the rest of a listed path, from the value that is being looked at.
type place struct {
	keys      []string
	writeOnly bool
}

type places []place

func parsePaths(paths []string) (all places) {
	for _, path := range paths {
		path, marked := strings.CutPrefix(path, writeOnly)
		all = append(all, place{strings.Split(path, "."), marked})
	}
	return all
}

func (all places) under(key string) (rest places) {
	key = escapeKey(key)
	for _, p := range all {
		if len(p.keys) > 0 && (p.keys[0] == key || p.keys[0] == every) {
			rest = append(rest, place{p.keys[1:], p.writeOnly})
		}
	}
	return rest
}

// here reports whether a codec wrote this very value, and whether its publisher has a decoder.
func (all places) here() (listed, decoded bool) {
	for _, p := range all {
		if len(p.keys) == 0 {
			listed, decoded = true, decoded || !p.writeOnly
		}
	}
	return listed, decoded
}
