package once

// How a stored result tells a large integer from a large float.
//
// encoding/json writes both the integer 1720349851526552000 and the float 1720349851526552064 as
// "1720349851526552000". By default such a number is replayed as the float, as in every release. A
// result in which it stands for the integer ends with exactIntegers, and has ".0" after each float
// of that kind. That is equivalent JSON, so earlier releases replay it as they always have.

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// exactIntegers is a stored format. json.Marshal never ends with white space.
const exactIntegers = "\n"

// isAmbiguous reports whether the number is an integer that also denotes a float of another value.
func isAmbiguous(number json.Number) bool {
	text := number.String()
	float, err := number.Float64()
	return err == nil && !strings.ContainsAny(text, ".eE") &&
		text == strconv.FormatFloat(float, 'f', -1, 64) && text != strconv.FormatFloat(float, 'f', 0, 64)
}

// markIntegers returns the value's JSON, which is unchanged unless it has an ambiguous integer.
//
// Only encoding/json knows which part of the value a number comes from. So the value is encoded
// again with its floats negated, and the numbers that change are the floats.
func markIntegers(value reflect.Value, encoded []byte) ([]byte, error) {
	numbers := numbersIn(encoded)
	if !slices.ContainsFunc(numbers, func(n numberToken) bool { return isAmbiguous(n.text) }) {
		return encoded, nil
	}
	negator := floatNegator{path: map[reference]bool{}}
	negated := negator.copyOf(value)
	if !negator.sawInterface { // the types say what each number is
		return encoded, nil
	}
	probe, err := json.Marshal(negated.Interface())
	if err != nil {
		return nil, err
	}
	probed := numbersIn(probe)

	var marked []byte
	copied := 0
	hasInteger := false
	for i, number := range numbers {
		switch {
		case !isAmbiguous(number.text):
		case i < len(probed) && (probed[i].text == "-"+number.text || "-"+probed[i].text == number.text):
			marked = append(marked, encoded[copied:number.end]...)
			marked = append(marked, ".0"...)
			copied = number.end
		default:
			hasInteger = true
		}
	}
	if !hasInteger {
		return encoded, nil
	}
	return slices.Concat(marked, encoded[copied:], []byte(exactIntegers)), nil
}

type numberToken struct {
	text json.Number
	end  int // the offset after it
}

func numbersIn(encoded []byte) (numbers []numberToken) {
	decoder := json.NewDecoder(bytes.NewReader(encoded))
	decoder.UseNumber()
	for {
		token, err := decoder.Token()
		if err != nil {
			return numbers
		}
		if number, ok := token.(json.Number); ok {
			numbers = append(numbers, numberToken{number, int(decoder.InputOffset())})
		}
	}
}

// floatNegator copies the part of a value that encoding/json reads, and negates its floats.
type floatNegator struct {
	path         map[reference]bool // a field that is not encoded can form a cycle
	sawInterface bool
}

type reference struct {
	kind    reflect.Type
	address uintptr
}

func (n *floatNegator) copyOf(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	n.negate(copied)
	return copied
}

// negate changes a shallow copy, and replaces whatever that shares with the original.
func (n *floatNegator) negate(v reflect.Value) {
	if v.IsZero() {
		return
	}
	if encodesItself(v.Type()) || (!v.CanSet() && v.Kind() != reflect.Struct) {
		// Unless it decodes itself too, its numbers may be replayed into interfaces.
		n.sawInterface = n.sawInterface || !decodesItself(v.Type())
		return
	}
	if v.Kind() == reflect.Pointer || v.Kind() == reflect.Map || v.Kind() == reflect.Slice {
		at := reference{v.Type(), v.Pointer()}
		if n.path[at] {
			return
		}
		n.path[at] = true
		defer delete(n.path, at)
	}
	switch v.Kind() {
	case reflect.Float32, reflect.Float64:
		v.SetFloat(-v.Float())
	case reflect.Interface:
		n.sawInterface = true
		v.Set(n.copyOf(v.Elem()))
	case reflect.Pointer:
		v.Set(n.copyOf(v.Elem()).Addr())
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			n.negate(v.Index(i))
		}
	case reflect.Map:
		copied := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, element := range v.Seq2() {
			copied.SetMapIndex(key, n.copyOf(element))
		}
		v.Set(copied)
	case reflect.Struct:
		for i := range v.NumField() {
			field := v.Type().Field(i)
			if (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-" {
				n.negate(v.Field(i))
			}
		}
	}
}

func encodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[json.Marshaler]()) ||
		pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

func decodesItself(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())
}
