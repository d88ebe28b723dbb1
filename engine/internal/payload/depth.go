package payload

import (
	"fmt"
	"reflect"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// maxDepth bounds the walk over a value, in which each pointer and interface counts too. MongoDB
// stores only 180 levels, so the limit refuses nothing that could be stored.
const maxDepth = 1000

// checkDepth refuses a value that refers to itself, at which the encoder would overflow the stack
// and end the process.
func (d dialect) checkDepth(v reflect.Value, depth int) *lossError {
	if !isContainer(v.Kind()) || d.hasOwnEncoder(v) && v.Type() != reflect.TypeFor[bson.D]() {
		return nil
	}
	if depth == maxDepth {
		return &lossError{reason: `it refers to itself, or is nested deeper than MongoDB allows; tag a field that points back bson:"-"`}
	}
	// The path names only the first steps, which show the cycle.
	visit := func(inner reflect.Value, step func() string) *lossError {
		lost := d.checkDepth(inner, depth+1)
		if lost != nil && depth < shownDepth {
			lost.under(step())
		}
		return lost
	}
	switch t := v.Type(); v.Kind() {
	case reflect.Pointer, reflect.Interface:
		return d.checkDepth(v.Elem(), depth+1)
	case reflect.Struct:
		for i := range t.NumField() {
			field := t.Field(i)
			if !field.IsExported() || tagOf(field, d.JSONTags) == "-" {
				continue
			}
			if lost := visit(v.Field(i), func() string { return "." + field.Name }); lost != nil {
				return lost
			}
		}
	default:
		if !isContainer(t.Elem().Kind()) {
			return nil
		}
		for key, element := range v.Seq2() {
			if lost := visit(element, func() string { return fmt.Sprintf("[%v]", key) }); lost != nil {
				return lost
			}
		}
	}
	return nil
}

const shownDepth = 8
