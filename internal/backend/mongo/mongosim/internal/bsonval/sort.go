package bsonval

import (
	"bytes"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// SortKey appends a document's sort key. An array sorts by its smallest element, or by its largest
// if descending. Source: manual, "Comparison/Sort Order", "Arrays".
func SortKey(b []byte, d bson.D, fields []KeyField) ([]byte, error) {
	if key, single := AppendSingleKey(b, d, fields); single {
		return key, nil
	}
	rows, err := IndexRows(d, fields)
	if err != nil {
		return b, mongoerr.New(mongoerr.BadValue, "cannot sort with keys that are parallel arrays")
	}
	var minKey []byte
	for i, row := range rows {
		if key := EncodeRow(nil, row, fields); i == 0 || bytes.Compare(key, minKey) < 0 {
			minKey = key
		}
	}
	return append(b, minKey...), nil
}

// KeyField is one field of an index key pattern or a sort order.
type KeyField struct {
	Path       string
	Components []string
	Descending bool
}

// FieldsOf parses an index key pattern or a sort order.
func FieldsOf(pattern bson.D) []KeyField {
	fields := make([]KeyField, len(pattern))
	for i := range pattern {
		fields[i] = KeyField{Path: pattern[i].Key, Components: SplitPath(pattern[i].Key), Descending: IsDescending(pattern[i].Value)}
	}
	return fields
}

// IsDescending reports whether a direction is a negative number.
func IsDescending(direction any) bool {
	return ClassOf(direction) == ClassNumber && CompareNumbers(direction, int32(0)) < 0
}

// ParseSort compiles a canonical sort order. natural is the direction of {$natural: …}, or 0.
func ParseSort(sort bson.D) (fields []KeyField, natural int, err error) {
	if len(sort) == 0 {
		return nil, 0, nil
	}
	for _, field := range sort {
		if _, meta := field.Value.(bson.D); meta {
			return nil, 0, mongoerr.Unmodelled("sorting by " + Format(field.Value))
		}
		n, _ := Truncated(field.Value) // as servers do
		switch {
		case ClassOf(field.Value) != ClassNumber:
			return nil, 0, mongoerr.New(15974, "Illegal key in $sort specification: %s: %s", field.Key, Format(field.Value))
		case n != 1 && n != -1:
			return nil, 0, mongoerr.New(15975, "$sort key ordering must be 1 (for ascending) or -1 (for descending)")
		case field.Key == "$natural" && len(sort) == 1:
			return nil, int(n), nil
		}
		if err := CheckFieldPath(field.Key, SplitPath(field.Key)); err != nil {
			return nil, 0, err
		}
	}
	return FieldsOf(sort), 0, nil
}

// SortElements sorts an array in place by a direction or a sort document. A nil order does nothing.
func SortElements(a bson.A, by any) {
	switch by := by.(type) {
	case nil:
	case bson.D:
		fields := FieldsOf(by)
		slices.SortStableFunc(a, func(x, y any) int { return strings.Compare(elementKey(x, fields), elementKey(y, fields)) })
	default:
		sign := 1
		if IsDescending(by) {
			sign = -1
		}
		slices.SortStableFunc(a, func(x, y any) int { return sign * Compare(x, y) })
	}
}

func elementKey(v any, fields []KeyField) string {
	d, _ := v.(bson.D)
	var b []byte
	for i := range fields {
		found := ResolvePath(d, fields[i].Components)
		if IsMissing(found) {
			found = nil
		}
		b = AppendKey(b, found, fields[i].Descending)
	}
	return string(b)
}
