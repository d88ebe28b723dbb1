package bsonval

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Missing represents an absent field. It is never stored.
type Missing struct{}

// IsMissing reports whether v is Missing.
func IsMissing(v any) bool {
	_, is := v.(Missing)
	return is
}

// Get returns the value of a top-level field, or Missing.
func Get(d bson.D, name string) any {
	for i := range d {
		if d[i].Key == name {
			return d[i].Value
		}
	}
	return Missing{}
}

// FieldIndex returns the index of a top-level field, or -1.
func FieldIndex(d bson.D, name string) int {
	for i := range d {
		if d[i].Key == name {
			return i
		}
	}
	return -1
}

// ArrayAsDocument converts an array to a document keyed by index, as BSON encodes it.
func ArrayAsDocument(a bson.A) bson.D {
	d := make(bson.D, len(a))
	for i, v := range a {
		d[i] = bson.E{Key: strconv.Itoa(i), Value: v}
	}
	return d
}

// WithIDFirst returns the document with _id as its first field, as the server stores it.
func WithIDFirst(d bson.D) bson.D {
	i := FieldIndex(d, "_id")
	if i <= 0 {
		return d
	}
	out := make(bson.D, 0, len(d))
	out = append(out, d[i])
	out = append(out, d[:i]...)
	return append(out, d[i+1:]...)
}

// Server limits. Source: MongoDB manual, "MongoDB Limits and Thresholds". MaxDepth is the server's
// maxBSONDepth (200) minus the 20 levels that it reserves (src/mongo/bson/bson_depth.h).
const (
	MaxDocumentSize = 16 * 1024 * 1024
	MaxDepth        = 180
)

// Size returns the length of the document's BSON encoding.
func Size(d bson.D) int {
	n := 5
	for i := range d {
		n += 2 + len(d[i].Key) + ValueSize(d[i].Value)
	}
	return n
}

// ValueSize returns the length of a value's BSON encoding, without type byte and field name.
func ValueSize(v any) int {
	switch v := v.(type) {
	case string:
		return 5 + len(v)
	case bson.Symbol:
		return 5 + len(v)
	case bson.JavaScript:
		return 5 + len(v)
	case bool:
		return 1
	case int32:
		return 4
	case int64, float64, bson.DateTime, bson.Timestamp:
		return 8
	case bson.ObjectID:
		return 12
	case bson.Decimal128:
		return 16
	case bson.Binary:
		return 5 + len(v.Data)
	case bson.Regex:
		return 2 + len(v.Pattern) + len(v.Options)
	case bson.DBPointer:
		return 17 + len(v.DB)
	case bson.CodeWithScope:
		return 9 + len(v.Code) + ValueSize(v.Scope)
	case bson.D:
		return Size(v)
	case bson.A:
		n := 5
		for i, e := range v {
			n += 2 + Digits(i) + ValueSize(e)
		}
		return n
	default:
		return 0 // null, undefined, MinKey, MaxKey
	}
}

// Digits returns the number of decimal digits of a non-negative integer.
func Digits(i int) int {
	n := 1
	for ; i >= 10; i /= 10 {
		n++
	}
	return n
}

// TooDeep reports whether a value is nested more than levels deep.
func TooDeep(v any, levels int) bool {
	switch v := v.(type) {
	case bson.D:
		return levels == 0 || slices.ContainsFunc(v, func(e bson.E) bool { return TooDeep(e.Value, levels-1) })
	case bson.A:
		return levels == 0 || slices.ContainsFunc(v, func(e any) bool { return TooDeep(e, levels-1) })
	}
	return false
}

// CheckID rejects values that are invalid as an _id. Source: MongoDB manual, "Documents", "The _id
// Field".
func CheckID(id any) *store.Error {
	switch id := id.(type) {
	case bson.A:
		return mongoerr.New(mongoerr.InvalidIDField, "The '_id' value cannot be of type array")
	case bson.Regex:
		return mongoerr.New(mongoerr.InvalidIDField, "The '_id' value cannot be of type regex")
	case bson.Undefined:
		return mongoerr.New(mongoerr.InvalidIDField, "The '_id' value cannot be of type undefined")
	case bson.D:
		for _, field := range id {
			if strings.HasPrefix(field.Key, "$") {
				return mongoerr.New(mongoerr.DollarPrefixedFieldName,
					"_id fields may not contain '$'-prefixed fields: %s is not valid for storage.", field.Key)
			}
		}
	}
	return nil
}

// WholeNumber returns the value of a number of any type, if it is an integer.
func WholeNumber(v any) (int64, bool) {
	if n, ok := Integer(v); ok {
		return n, true
	}
	if f, ok := v.(float64); ok && f == math.Trunc(f) && math.Abs(f) < 1<<62 {
		return int64(f), true
	}
	if d, ok := v.(bson.Decimal128); ok && !d.IsNaN() && d.IsInf() == 0 {
		if r := decimalRational(d); r.IsInt() && r.Num().IsInt64() {
			return r.Num().Int64(), true
		}
	}
	return 0, false
}

// Truthy converts a value to a boolean as MongoDB does: everything except false, zero, null,
// undefined and missing is true.
func Truthy(v any) bool {
	switch v := v.(type) {
	case bool:
		return v
	case nil, Missing, bson.Undefined:
		return false
	case int32, int64, float64, bson.Decimal128:
		return CompareNumbers(v, int32(0)) != 0
	}
	return true
}

// Float converts an int32, int64 or double to float64.
func Float(v any) (float64, bool) {
	if n, ok := Integer(v); ok {
		return float64(n), true
	}
	f, ok := v.(float64)
	return f, ok
}

// Truncated returns the integer part of a number.
func Truncated(v any) (int64, bool) {
	if n, ok := Integer(v); ok {
		return n, true
	}
	exact, special := Rational(v)
	if special != 0 || exact == nil {
		return 0, false
	}
	whole := exact.Num().Quo(exact.Num(), exact.Denom())
	return whole.Int64(), whole.IsInt64()
}

// IsNullish reports whether v is null, undefined or missing.
func IsNullish(v any) bool {
	c := ClassOf(v)
	return c == ClassNull || c == ClassUndefined
}

// IsNaN reports whether v is a double or decimal NaN.
func IsNaN(v any) bool {
	switch v := v.(type) {
	case float64:
		return math.IsNaN(v)
	case bson.Decimal128:
		return v.IsNaN()
	}
	return false
}
