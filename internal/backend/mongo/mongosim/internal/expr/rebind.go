package expr

import (
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// Rebind binds the constants of value to a compiled expression, so that it can be reused. It
// reports whether both have the same shape.
func (e *Expression) Rebind(value any) (same bool) {
	switch e.Kind {
	case kindConstant:
		if text, is := value.(string); is && strings.HasPrefix(text, "$") {
			return false
		}
		e.value, same = bsonval.Scalar(value)
		return same
	case kindLiteral:
		d, is := value.(bson.D)
		if !is || len(d) != 1 || d[0].Key != "$literal" {
			return false
		}
		var err error
		e.value, _, err = bsonval.Normalize(d[0].Value)
		return err == nil
	case kindVariable:
		return e.value != nil && e.value == value
	case kindDocument:
		return e.rebindDocument(value)
	case kindArray:
		list, is := value.(bson.A)
		return is && list != nil && e.rebindArguments(list)
	}
	return e.rebindCall(value)
}

func (e *Expression) rebindDocument(value any) bool {
	d, is := value.(bson.D)
	if !is || d == nil || len(d) != len(e.Args) {
		return false
	}
	for i := range d {
		if d[i].Key != e.Path[i] || !e.Args[i].Rebind(d[i].Value) {
			return false
		}
	}
	return true
}

// rebindCall handles only operators in the functions table. Those with named arguments get a new
// Function for each call, so they never match.
func (e *Expression) rebindCall(value any) bool {
	d, is := value.(bson.D)
	if !is || len(d) != 1 || e.constant { // Parse must check a constant call
		return false
	}
	if e.Given == &d[0] {
		return true
	}
	if e.Given = &d[0]; functions[d[0].Key] != e.Function {
		return false
	}
	if arguments, isArray := d[0].Value.(bson.A); isArray {
		return e.rebindArguments(arguments)
	}
	return len(e.Args) == 1 && e.Args[0].Rebind(d[0].Value)
}

func (e *Expression) rebindArguments(given bson.A) bool {
	if len(given) != len(e.Args) {
		return false
	}
	for i := range given {
		if !e.Args[i].Rebind(given[i]) {
			return false
		}
	}
	return true
}
