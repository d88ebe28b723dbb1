package expr

import (
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
)

// Refill binds the constants of value to a compiled expression, so that it can be reused. It
// reports whether both have the same shape.
func (e *Expression) Refill(value any) (same bool) {
	switch e.Kind {
	case kindConstant:
		if text, is := value.(string); is && strings.HasPrefix(text, "$") {
			return false
		}
		e.value, same = bsonval.Plain(value)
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
		return e.refillDocument(value)
	case kindArray:
		list, is := value.(bson.A)
		return is && list != nil && e.refillArguments(list)
	}
	return e.refillCall(value)
}

func (e *Expression) refillDocument(value any) bool {
	d, is := value.(bson.D)
	if !is || d == nil || len(d) != len(e.Args) {
		return false
	}
	for i := range d {
		if d[i].Key != e.Path[i] || !e.Args[i].Refill(d[i].Value) {
			return false
		}
	}
	return true
}

// refillCall handles only operators in the functions table. Those with named arguments get a new
// Function for each call, so they never match.
func (e *Expression) refillCall(value any) bool {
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
		return e.refillArguments(arguments)
	}
	return len(e.Args) == 1 && e.Args[0].Refill(d[0].Value)
}

func (e *Expression) refillArguments(given bson.A) bool {
	if len(given) != len(e.Args) {
		return false
	}
	for i := range given {
		if !e.Args[i].Refill(given[i]) {
			return false
		}
	}
	return true
}
