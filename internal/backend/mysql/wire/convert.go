package wire

// Between Go's values and the protocol's, for the queries of checks.

import (
	"database/sql"
	"database/sql/driver"
	"fmt"
	"reflect"
	"strconv"
	"time"
)

// ValueOf accepts the arguments that database/sql does.
func ValueOf(argument any) (Value, error) {
	plain, err := driver.DefaultParameterConverter.ConvertValue(argument)
	switch plain := plain.(type) {
	case nil:
		return Value{}, err
	case string:
		return Value{Text, plain}, err
	case []byte:
		if plain == nil {
			return Value{}, err
		}
		return Value{Bytes, string(plain)}, err
	case time.Time:
		return Value{Time, plain.UTC().Format(time.DateTime + ".999999")}, err
	}
	return Value{Number, fmt.Sprint(plain)}, err
}

// plain returns what a driver would.
func (v Value) plain() driver.Value {
	switch v.Kind {
	case Null:
		return nil
	case Time:
		at, _ := time.Parse(time.DateTime[:min(len(v.Text), len(time.DateTime))], v.Text) // 0000-00-00 is the zero time
		return at
	}
	return []byte(v.Text)
}

// Scan stores the value through a pointer.
func (v Value) Scan(pointer any) error {
	if scanner, ok := pointer.(sql.Scanner); ok {
		return scanner.Scan(v.plain())
	}
	target := reflect.ValueOf(pointer).Elem()
	switch kind := target.Kind(); {
	case v.Kind == Null:
		if kind != reflect.Pointer && kind != reflect.Slice && kind != reflect.Interface {
			return fmt.Errorf("%s cannot hold NULL: use a pointer", target.Type())
		}
	case kind == reflect.Pointer:
		target.Set(reflect.New(target.Type().Elem()))
		return v.Scan(target.Interface())
	case kind == reflect.String:
		target.SetString(v.Text)
	case kind == reflect.Bool:
		truth, err := strconv.ParseBool(v.Text)
		target.SetBool(truth)
		return err
	case target.CanInt():
		number, err := strconv.ParseInt(v.Text, 10, target.Type().Bits())
		target.SetInt(number)
		return err
	case target.CanUint():
		number, err := strconv.ParseUint(v.Text, 10, target.Type().Bits())
		target.SetUint(number)
		return err
	case target.CanFloat():
		number, err := strconv.ParseFloat(v.Text, target.Type().Bits())
		target.SetFloat(number)
		return err
	case reflect.TypeOf(v.plain()).AssignableTo(target.Type()):
		target.Set(reflect.ValueOf(v.plain()))
	default:
		return fmt.Errorf("%s cannot hold its value", target.Type())
	}
	return nil
}
