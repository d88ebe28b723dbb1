package once

// The codec of results that uses encoding/json.

import (
	"bytes"
	"encoding/json"
	"math/big"
	"reflect"
	"strconv"
)

// JSON returns a Codec that uses encoding/json. A result is not stored if JSON does not hold all of
// it: an unexported or omitted field with a value, invalid UTF-8, or a value in an interface that
// comes back as another type, such as an int. A time keeps its instant, and an empty slice or map
// may come back as nil.
//
// A number in an interface is read back as a float64, unless that would change its value, as with a
// large ID. It is then an int64, a uint64 or a [json.Number], whichever is the first to hold it. So
// map[string]any{"cents": 4999} is not stored: use a struct.
// What a MarshalJSON method writes without a fraction or an exponent counts as an integer.
//
// A type with an UnmarshalJSON method decides about its own numbers, and that of bson.D rounds
// them. Hold a type such as big.Int by pointer, or encoding/json does not see its MarshalJSON.
func JSON[T any]() Codec[T] { return jsonCodec[T]{} }

type jsonCodec[T any] struct{}

func (jsonCodec[T]) Encode(value T) ([]byte, error) {
	encoded, err := json.Marshal(value)
	if err != nil || !hasLongNumber(encoded) {
		return encoded, err
	}
	return markIntegers(reflect.ValueOf(&value).Elem(), encoded)
}

// hasLongNumber reports whether the JSON may have a number with more digits, or a larger exponent,
// than a float64 is sure to keep. Every result passes through it, and a regular expression would
// take longer than the encoding.
func hasLongNumber(text []byte) bool {
	const longMantissa, longExponent = 16, 3
	needed := longMantissa
	for _, c := range text {
		switch {
		case ('0' <= c && c <= '9') || c == '.':
			needed--
		case (c == 'e' || c == 'E') && needed < longMantissa:
			needed = longExponent
		case (c == '+' || c == '-') && needed == longExponent:
		default:
			needed = longMantissa
		}
		if needed == 0 {
			return true
		}
	}
	return false
}

func (jsonCodec[T]) Decode(stored []byte) (value T, err error) {
	if !hasLongNumber(stored) || !json.Valid(stored) {
		err = json.Unmarshal(stored, &value)
		return value, err
	}
	decoder := json.NewDecoder(bytes.NewReader(stored))
	decoder.UseNumber()
	err = decoder.Decode(&value)
	convertNumbers(reflect.ValueOf(&value).Elem(), bytes.HasSuffix(stored, []byte(exactIntegers)))
	return value, err
}

// convertNumbers replaces each json.Number that the decoder has put into an interface. marked says
// that the result ends with exactIntegers.
func convertNumbers(v reflect.Value, marked bool) {
	if decodesItself(v.Type()) {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		if number, ok := v.Interface().(json.Number); ok {
			v.Set(exactNumber(number, marked))
		} else if !v.IsNil() {
			convertNumbers(v.Elem(), marked)
		}
	case reflect.Pointer:
		if !v.IsNil() {
			convertNumbers(v.Elem(), marked)
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			convertNumbers(v.Index(i), marked)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Type().Field(i)
			if field.IsExported() || (field.Anonymous && field.Type.Kind() == reflect.Struct) {
				convertNumbers(v.Field(i), marked)
			}
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			element := reflect.New(v.Type().Elem()).Elem() // a map's own cannot be set
			element.Set(v.MapIndex(key))
			convertNumbers(element, marked)
			v.SetMapIndex(key, element)
		}
	}
}

// exactNumber returns the number in the first type that encodes it with the same value.
func exactNumber(number json.Number, marked bool) reflect.Value {
	text := number.String()
	isInteger := marked && isAmbiguous(number)
	float, err := number.Float64()
	if err == nil && !isInteger && sameDecimal(text, strconv.FormatFloat(float, 'g', -1, 64)) {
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
