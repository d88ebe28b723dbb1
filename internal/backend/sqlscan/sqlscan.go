// Package sqlscan matches the columns of a check's query to the fields of a struct.
package sqlscan

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Pointers returns the address of each column's field.
func Pointers[T any](value *T, columns []string) (pointers []any, err error) {
	target := reflect.ValueOf(value).Elem()
	if target.Kind() != reflect.Struct {
		return nil, fmt.Errorf("%T is not a struct: use Values", *value)
	}
	fields := columnFields(target)
	for _, column := range columns {
		i := slices.IndexFunc(fields, func(f columnField) bool { return f.matches(column) })
		if i < 0 {
			return nil, fmt.Errorf("%T has no field for the column %s", *value, column)
		}
		pointers = append(pointers, fields[i].pointer)
		fields = slices.Delete(fields, i, i+1)
	}
	return pointers, nil
}

type columnField struct {
	name    string
	tagged  bool
	pointer any
}

// matches compares a tag exactly, and a field's name regardless of case and underscores.
func (f columnField) matches(column string) bool {
	if f.tagged {
		return f.name == column
	}
	return strings.EqualFold(strings.ReplaceAll(f.name, "_", ""), strings.ReplaceAll(column, "_", ""))
}

// columnFields lists the exported fields of a struct, and of those that it embeds.
func columnFields(target reflect.Value) (fields []columnField) {
	for field, value := range target.Fields() {
		tag, tagged := field.Tag.Lookup("db")
		name, _, _ := strings.Cut(tag, ",")
		switch {
		case field.Anonymous && field.Type.Kind() == reflect.Struct:
			fields = append(fields, columnFields(value)...)
		case !field.IsExported(), name == "-":
		case tagged:
			fields = append(fields, columnField{name, true, value.Addr().Interface()})
		default:
			fields = append(fields, columnField{field.Name, false, value.Addr().Interface()})
		}
	}
	return fields
}
