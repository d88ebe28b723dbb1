package payload

import (
	"errors"
	"maps"
	"strconv"

	"go.mongodb.org/mongo-driver/v2/bson"
)

var errOtherTags = errors.New("its publisher has a registry and another UseJSONStructTags; give this client the same setting")

// decodeMismatched is for a consumer with a registry whose publisher had none, or had other tags.
// Release 0.5 also said "none" of data that it relayed. The event's label decides, unless the
// other reading accounts for more of the stored values, as a codec does for text in a big.Int.
func decodeMismatched[T any](own, standard dialect, document bson.Raw, hadRegistry bool) (data T, usedOwn bool, err error) {
	withOwn, ownErr := decode[T](own, document)
	plain, plainErr := decode[T](standard, document)
	if plainErr != nil && own.JSONTags == standard.JSONTags {
		return withOwn, true, ownErr
	}
	agree := func(a, b dialect) bool {
		return maps.Equal(a.leavesOf(&withOwn), b.leavesOf(&withOwn)) && maps.Equal(a.leavesOf(&plain), b.leavesOf(&plain))
	}
	stored, ownTags := leaves{}, dialect{JSONTags: own.JSONTags}
	stored.add("", document)
	hasCodecs := !agree(own, ownTags)
	fitsBetter := stored.foundIn(own.leavesOf(&withOwn)) > stored.foundIn(standard.leavesOf(&plain))
	switch {
	case ownErr == nil && (hadRegistry || fitsBetter || !hasCodecs) && agree(ownTags, standard):
		return withOwn, true, nil
	case hadRegistry && hasCodecs:
		return data, false, errOtherTags
	}
	return plain, false, plainErr
}

// leaves are the scalar values of a document, by path. Unlike its bytes, they do not depend on the
// order of a map.
type leaves map[string]string

// leavesOf encodes a value with the registry and the tags alone.
func (d dialect) leavesOf(value any) (all leaves) {
	defer func() { _ = recover() }() // a user's encoder need not expect a misread value
	all, d.Encoder = leaves{}, nil
	if document, err := d.encode(value); err == nil {
		all.add("", document)
	}
	return all
}

func (l leaves) add(path string, document bson.Raw) {
	elements, _ := document.Elements() // it was just encoded
	for _, element := range elements {
		switch key, value := path+"."+element.Key(), element.Value(); value.Type {
		case bson.TypeEmbeddedDocument, bson.TypeArray:
			l.add(key, value.Value)
		case bson.TypeInt32, bson.TypeInt64: // IntMinSize chooses between them
			l[key] = strconv.FormatInt(value.AsInt64(), 10)
		default:
			l[key] = value.Type.String() + string(value.Value)
		}
	}
}

func (l leaves) foundIn(other leaves) (n int) {
	for path, value := range l {
		if other[path] == value {
			n++
		}
	}
	return n
}
