package idempotency

// The codec of results that uses encoding/json.

import (
	"bytes"
	"encoding/json"
	"math/big"
	"reflect"
	"regexp"
	"strconv"
)

// JSON returns a Codec that uses encoding/json. A replay has the value of the first call, as far as
// JSON holds it: not unexported fields, invalid UTF-8, or the Go type of what is in an interface.
//
// A number in an interface is replayed as a float64, unless that would change its digits, as with a
// large ID. It is then an int64, a uint64 or a [json.Number], whichever is the first to hold it.
func JSON[T any]() Codec[T] { return jsonCodec[T]{} }

type jsonCodec[T any] struct{}

func (jsonCodec[T]) Encode(value T) ([]byte, error) { return json.Marshal(value) }

// longNumber matches every number with more digits than a float64 is sure to keep.
var longNumber = regexp.MustCompile(`[0-9.]{16}`)

func (jsonCodec[T]) Decode(stored []byte) (value T, err error) {
	if !longNumber.Match(stored) || !json.Valid(stored) {
		err = json.Unmarshal(stored, &value)
		return value, err
	}
	decoder := json.NewDecoder(bytes.NewReader(stored))
	decoder.UseNumber()
	err = decoder.Decode(&value)
	convertNumbers(reflect.ValueOf(&value).Elem())
	return value, err
}

// convertNumbers replaces each json.Number that the decoder has put into an interface.
func convertNumbers(v reflect.Value) {
	if reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[json.Unmarshaler]()) {
		return // it has decoded itself
	}
	switch v.Kind() {
	case reflect.Interface:
		if number, ok := v.Interface().(json.Number); ok {
			v.Set(exactNumber(number))
		} else if !v.IsNil() {
			convertNumbers(v.Elem())
		}
	case reflect.Pointer:
		if !v.IsNil() {
			convertNumbers(v.Elem())
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			convertNumbers(v.Index(i))
		}
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Type().Field(i)
			if field.IsExported() || (field.Anonymous && field.Type.Kind() == reflect.Struct) {
				convertNumbers(v.Field(i))
			}
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			element := reflect.New(v.Type().Elem()).Elem() // a map's own cannot be set
			element.Set(v.MapIndex(key))
			convertNumbers(element)
			v.SetMapIndex(key, element)
		}
	}
}

// exactNumber returns the number in the first type that encodes it with the same value.
func exactNumber(number json.Number) reflect.Value {
	text := number.String()
	if float, err := number.Float64(); err == nil && sameDecimal(text, strconv.FormatFloat(float, 'g', -1, 64)) {
		return reflect.ValueOf(float)
	}
	if signed, err := number.Int64(); err == nil {
		return reflect.ValueOf(signed)
	}
	if unsigned, err := strconv.ParseUint(text, 10, 64); err == nil {
		return reflect.ValueOf(unsigned)
	}
	return reflect.ValueOf(number)
}

func sameDecimal(a, b string) bool {
	x, validX := new(big.Rat).SetString(a)
	y, validY := new(big.Rat).SetString(b)
	return validX && validY && x.Cmp(y) == 0
}
