package reports

// The text of a test reaches every format through one filter, so that printing a report cannot
// drive a terminal or a CI runner. The filter finds the strings by reflection, since a list of
// fields would miss the next one that is added.

import (
	"io"
	"reflect"
)

// filtered lets a format write the report of the results.
func filtered(write func(io.Writer, report) error) func(io.Writer, []Result) error {
	return func(out io.Writer, results []Result) error { return write(out, reportOf(results)) }
}

// deepCopy returns a copy in which change has been applied to every string that is exported.
func deepCopy[T any](value T, change func(string) string) T {
	changeStrings(reflect.ValueOf(&value).Elem(), change)
	return value
}

// changeStrings replaces each slice and pointer by a copy, before it changes what is behind it.
func changeStrings(v reflect.Value, change func(string) string) {
	switch {
	case !v.CanSet(), v.IsZero():
	case v.Kind() == reflect.String:
		v.SetString(change(v.String()))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			changeStrings(v.Field(i), change)
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			changeStrings(v.Index(i), change)
		}
	case v.Kind() == reflect.Pointer:
		target := reflect.New(v.Type().Elem())
		target.Elem().Set(v.Elem())
		changeStrings(target.Elem(), change)
		v.Set(target)
	}
}
