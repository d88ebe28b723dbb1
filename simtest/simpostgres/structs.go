package simpostgres

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
)

// rowToStruct scans a row like pgx.RowToStructByNameLax, which older versions of pgx lack.
func rowToStruct[T any](row pgx.CollectableRow) (value T, err error) {
	target := reflect.ValueOf(&value).Elem()
	if target.Kind() != reflect.Struct {
		return value, fmt.Errorf("%T is not a struct: use Values", value)
	}
	var pointers []any
	fields := columnFields(target)
	for _, column := range row.FieldDescriptions() {
		i := slices.IndexFunc(fields, func(f columnField) bool { return f.matches(column.Name) })
		if i < 0 {
			return value, fmt.Errorf("%T has no field for the column %s", value, column.Name)
		}
		pointers = append(pointers, fields[i].pointer)
		fields = slices.Delete(fields, i, i+1)
	}
	err = row.Scan(pointers...)
	return value, err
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
