package wire

import (
	"math"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// arguments reads the fields of a command or of an embedded document. A missing field reads as the
// zero value. The first type mismatch sets err, which callers check before they use the values.
type arguments struct {
	document bson.D
	err      error
}

// fieldSet says which fields a document may have.
type fieldSet struct {
	known []string // implemented, or without effect here
	// valid in MongoDB but not implemented: refused unless they have their default value
	unsupported []string
}

// checkFields rejects unknown, unsupported and duplicate fields. what names the document in errors.
// Source of the codes: src/mongo/idl/idl_parser.cpp.
func (a *arguments) checkFields(what string, fields fieldSet) error {
	for i, field := range a.document {
		switch {
		case has(a.document[:i], field.Key):
			return refuse(codeDuplicateField, "BSON field '%s.%s' is a duplicate field", what, field.Key)
		case slices.Contains(fields.known, field.Key):
		case !slices.Contains(fields.unsupported, field.Key):
			return refuse(codeUnknownField, "BSON field '%s.%s' is an unknown field.", what, field.Key)
		case !hasDefaultValue(field):
			return notImplemented("the field %q", field.Key)
		}
	}
	return nil
}

// hasDefaultValue reports whether a field has its default value. The simple collation is a default.
func hasDefaultValue(field bson.E) bool {
	switch value := field.Value.(type) {
	case nil:
		return true
	case bool:
		return !value
	case int32:
		return value == 0
	case float64:
		return value == 0
	case bson.D:
		locale, _ := find(value, "locale")
		return len(value) == 0 || field.Key == "collation" && locale == "simple"
	case bson.A:
		return len(value) == 0
	}
	return false
}

func (a *arguments) value(key string) any {
	value, _ := find(a.document, key)
	return value
}

func (a *arguments) fail(err error) {
	if a.err == nil {
		a.err = err
	}
}

func (a *arguments) mismatch(key string, value any, wanted string) {
	a.fail(refuse(codeTypeMismatch, "BSON field '%s' is the wrong type '%s', expected type '%s'", key, typeName(value), wanted))
}

func typeName(v any) string { return mongosim.TypeName(v) }

// require fails if the field is missing.
func (a *arguments) require(key string) {
	if !has(a.document, key) {
		a.fail(refuse(codeMissingField, "BSON field '%s' is missing but a required field", key))
	}
}

func (a *arguments) text(key string) string {
	value := a.value(key)
	text, ok := value.(string)
	if !ok && value != nil {
		a.mismatch(key, value, "string")
	}
	return text
}

func (a *arguments) embedded(key string) bson.D {
	value := a.value(key)
	document, ok := value.(bson.D)
	if !ok && value != nil {
		a.mismatch(key, value, "object")
	}
	return document
}

func (a *arguments) array(key string) bson.A {
	value := a.value(key)
	array, ok := value.(bson.A)
	if !ok && value != nil {
		a.mismatch(key, value, "array")
	}
	return array
}

func (a *arguments) documents(key string) []bson.D {
	array := a.array(key)
	documents := make([]bson.D, len(array))
	for i, element := range array {
		var ok bool
		if documents[i], ok = element.(bson.D); !ok {
			a.mismatch(key, element, "object")
		}
	}
	return documents
}

// flag reads a boolean. Like MongoDB, it also accepts a number.
func (a *arguments) flag(key string) bool {
	if value, ok := a.value(key).(bool); ok {
		return value
	}
	return a.number64(key) != 0
}

// number64 reads an integer of any numeric type.
func (a *arguments) number64(key string) int64 {
	switch value := a.value(key).(type) {
	case nil:
		return 0
	case int32:
		return int64(value)
	case int64:
		return value
	case float64:
		if math.Abs(value) < math.MaxInt64 {
			return int64(value)
		}
		a.mismatch(key, value, "long")
	default:
		a.mismatch(key, value, "long")
	}
	return 0
}

func (a *arguments) notNegative(key string) int64 {
	n := a.number64(key)
	if n < 0 {
		a.fail(refuse(codeNegative, "BSON field '%s' value must be >= 0, actual value '%d'", key, n))
	}
	return n
}

// index reads a hint: the name of an index, or its key pattern.
func (a *arguments) index(key string) (name string, keys bson.D) {
	switch value := a.value(key).(type) {
	case nil:
	case string:
		return value, nil
	case bson.D:
		return "", value
	default:
		a.fail(refuse(codeFailedToParse, "Hint must be a string or an object"))
	}
	return "", nil
}

// pick returns the named fields that are present.
func (a *arguments) pick(keys ...string) (fields bson.D) {
	for _, field := range a.document {
		if slices.Contains(keys, field.Key) {
			fields = append(fields, field)
		}
	}
	return fields
}
