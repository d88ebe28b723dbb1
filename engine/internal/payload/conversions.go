package payload

// The driver converts between some types without checking that the value survives, and skips a
// stored field whose name it does not expect. This file finds what a consumer has misread that way.

import (
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// checkValues returns an error for the first value in a decoded node that has changed its meaning.
func (d dialect) checkValues(n node) error {
	if n.goType != nil && isAlwaysExact(n.stored) {
		return nil
	}
	opened := d.open(&n)
	if problem := d.conversionProblem(n, opened); problem != "" {
		return fmt.Errorf("%s %s", n.path(), problem)
	}
	if !opened {
		return nil
	}
	for child := range d.children(n) {
		if err := d.checkValues(child); err != nil {
			return err
		}
	}
	return nil
}

// isAlwaysExact reports whether any type that accepts the value reads it right. Most values are,
// and need no look at their type.
func isAlwaysExact(stored bson.RawValue) bool {
	const objectIDAsText = 4 + len(bson.ObjectID{}) + 1 // with its length and its terminator
	isText := stored.Type == bson.TypeString && len(stored.Value) != objectIDAsText
	return isText || stored.Type == bson.TypeDateTime || stored.Type == bson.TypeBoolean || stored.Type == bson.TypeNull
}

// The driver reads an integer as a time in milliseconds. Outside of these bounds, the years 1973 to
// 5138, it may as well count seconds, microseconds or nanoseconds.
const minMilliseconds, maxMilliseconds = 1e11, 1e14

// conversionProblem says how the node's type misreads its value, in words that follow its path, or
// returns "". opened is the result of open.
func (d dialect) conversionProblem(n node, opened bool) string {
	if n.goType == nil {
		return d.skippedByTag(n)
	}
	if !opened {
		return d.driverTypeProblem(n)
	}
	integer, isInt64 := n.stored.Int64OK()
	switch kind := n.goType.Kind(); {
	case (kind == reflect.Float64 || kind == reflect.Float32) && isInt64:
		if _, accuracy := new(big.Float).SetInt64(integer).Float64(); accuracy != big.Exact {
			return fmt.Sprintf("is an integer that a %v would round", n.goType)
		}
	case kind == reflect.Bool:
		if number, ok := n.stored.AsFloat64OK(); ok && number != 0 && number != 1 {
			return "is a number other than 0 or 1, and no bool"
		}
	case kind == reflect.Array:
		if length := lengthOf(n.stored); length > 0 && length < n.goType.Len() {
			return fmt.Sprintf("has %d elements, which a %v would pad with zeros", length, n.goType)
		}
	case kind == reflect.Map:
		if key := reflect.Zero(n.goType.Key()); (key.CanInt() || key.CanUint()) && repeatsAnInteger(n.stored) {
			return fmt.Sprintf("has two keys that are one integer, which a %v would merge", n.goType)
		}
	}
	return ""
}

// driverTypeProblem is conversionProblem for the types that have a decoder in the driver.
func (d dialect) driverTypeProblem(n node) string {
	t := n.goType
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	problem := ""
	integer, _ := n.stored.Int64OK()
	switch t {
	case reflect.TypeFor[time.Time]():
		if magnitude := max(integer, -integer); integer != 0 && (magnitude < minMilliseconds || magnitude >= maxMilliseconds) {
			problem = fmt.Sprintf("is an integer, which a time.Time would take for milliseconds in the year %d",
				time.UnixMilli(integer).UTC().Year())
		}
	case reflect.TypeFor[bson.ObjectID]():
		if text, _ := n.stored.StringValueOK(); len(text) == len(bson.ObjectID{}) {
			problem = "is a text, and no ObjectID in hexadecimal"
		}
	}
	if problem == "" {
		return ""
	}
	own, _ := d.registry().LookupDecoder(t) // it has just decoded the value
	standard, _ := standardRegistry[d.JSONTags].LookupDecoder(t)
	if differ(reflect.ValueOf(own), reflect.ValueOf(standard)) {
		return "" // the user's codec knows what the value means
	}
	return problem
}

// skippedByTag is conversionProblem for a value that no field has taken. It is lost if a field that
// has got no value has its name in a json tag.
func (d dialect) skippedByTag(n node) string {
	field, ok := d.fieldsOf(n.parent.goType).byJSONName[n.key]
	if !ok || isZero(n.stored) || !slices.Contains(d.absentFields(*n.parent), strings.ToLower(field)) {
		return ""
	}
	return fmt.Sprintf("is not read into the field %s, since BSON ignores its json tag; add the tag bson:%q", field, n.key)
}

// repeatsAnInteger reports whether two keys of a document spell one number, as "1" and "01" do.
func repeatsAnInteger(stored bson.RawValue) bool {
	document, _ := stored.DocumentOK()
	elements, _ := document.Elements() // it was just decoded
	seen := map[int64]bool{}
	for _, element := range elements {
		if number, err := strconv.ParseInt(element.Key(), 10, 64); err == nil {
			if seen[number] {
				return true
			}
			seen[number] = true
		}
	}
	return false
}

// lengthOf counts the elements of an array or the bytes of a binary value.
func lengthOf(stored bson.RawValue) int {
	if array, ok := stored.ArrayOK(); ok {
		values, _ := array.Values() // it was just decoded
		return len(values)
	}
	_, data, _ := stored.BinaryOK()
	return len(data)
}
