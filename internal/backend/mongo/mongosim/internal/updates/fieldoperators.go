package updates

import (
	"math"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// checkRename reports whether the source of a $rename exists. Neither path may traverse an array.
func (m *Modifiers) checkRename(c *change) (exists bool, err error) {
	from := c.operand.([]string)
	var v any = m.before
	inArray := false
	for _, part := range from {
		_, numeric := bsonval.ArrayIndex(part)
		if kind := bsonval.ClassOf(v); kind == bsonval.ClassArray && numeric {
			inArray = true
		} else if kind != bsonval.ClassObject {
			return false, mongoerr.New(mongoerr.PathNotViable,
				"cannot use the part (%s) of (%s) to traverse the element (%s)",
				part, strings.Join(from, "."), bsonval.Format(v))
		}
		if v = bsonval.Child(v, part); bsonval.IsMissing(v) {
			return false, nil
		}
	}
	if inArray {
		return false, mongoerr.New(mongoerr.BadValue, "The source field cannot be an array element")
	}
	v = m.before
	for _, part := range c.parts {
		if bsonval.ClassOf(v) == bsonval.ClassArray {
			return false, mongoerr.New(mongoerr.BadValue, "The destination field cannot be an array element")
		}
		v = bsonval.Child(v, part)
	}
	return true, nil
}

func computeRename(m *Modifiers, c *change, _ any, _ *expr.Env) (any, error) {
	return bsonval.ResolvePath(m.before, c.operand.([]string)), nil
}

func computeSet(_ *Modifiers, c *change, _ any, _ *expr.Env) (any, error) { return c.operand, nil }

func checkNumber(what string) func(*change) error {
	return func(c *change) error {
		if bsonval.ClassOf(c.operand) != bsonval.ClassNumber {
			return mongoerr.New(mongoerr.TypeMismatch,
				"Cannot %s with non-numeric argument: {%s: %s}", what, c.path, bsonval.Format(c.operand))
		}
		return nil
	}
}

func computeInc(m *Modifiers, c *change, old any, _ *expr.Env) (any, error) {
	if bsonval.IsMissing(old) {
		return c.operand, nil
	}
	return m.arithmetic(c, old, bsonval.Plus)
}

func computeMul(m *Modifiers, c *change, old any, _ *expr.Env) (any, error) {
	if bsonval.IsMissing(old) {
		old = int32(0)
	}
	return m.arithmetic(c, old, bsonval.Times)
}

// documentLabel identifies the document being updated, as the server does in errors.
func (m *Modifiers) documentLabel() string {
	id := bsonval.Get(m.before, "_id")
	if bsonval.IsMissing(id) {
		return "{ no id }"
	}
	return "{_id: " + bsonval.Format(id) + "}"
}

// arithmetic follows the rules of expressions, except that int64 overflow is an error. Source:
// manual, "$inc"; the message is from arithmetic_node.cpp.
func (m *Modifiers) arithmetic(c *change, old any, by *bsonval.Operation) (any, error) {
	if bsonval.ClassOf(old) != bsonval.ClassNumber {
		return nil, mongoerr.New(mongoerr.TypeMismatch,
			"Cannot apply %s to a value of non-numeric type. %s has the field '%s' of non-numeric type %s",
			c.operator.name, m.documentLabel(), bsonval.LastComponent(c.path), bsonval.TypeName(old))
	}
	x, intX := bsonval.Integer(old)
	y, intY := bsonval.Integer(c.operand)
	if intX && intY {
		z, ok := by.Ints(x, y)
		if !ok {
			return nil, mongoerr.New(mongoerr.BadValue,
				"Failed to apply %s operations to current value (%s) for document %s",
				c.operator.name, bsonval.Format(old), m.documentLabel())
		}
		return bsonval.SameWidth(z, old, c.operand), nil
	}
	return bsonval.Calculate(old, c.operand, by)
}

func computeExtreme(sign int) func(*Modifiers, *change, any, *expr.Env) (any, error) {
	return func(_ *Modifiers, c *change, old any, _ *expr.Env) (any, error) {
		if bsonval.IsMissing(old) || bsonval.Compare(c.operand, old)*sign > 0 {
			return c.operand, nil
		}
		return old, nil
	}
}

// checkCurrentDate replaces the operand with the name of the requested type. Source: manual,
// "$currentDate".
func checkCurrentDate(c *change) error {
	switch v := c.operand.(type) {
	case bool:
		c.operand = "date" // also for false
		return nil
	case bson.D:
		for _, field := range v {
			if field.Key != "$type" {
				return mongoerr.New(mongoerr.BadValue, "Unrecognized $currentDate option: %s", field.Key)
			}
		}
		if kind := bsonval.Get(v, "$type"); kind == "date" || kind == "timestamp" {
			c.operand = kind
			return nil
		}
		return mongoerr.New(mongoerr.BadValue,
			"The '$type' string field is required to be 'date' or 'timestamp': {$currentDate: {field : {$type: 'date'}}}")
	}
	return mongoerr.New(mongoerr.BadValue,
		"%s is not valid type for $currentDate. Please use a boolean ('true') or a $type expression "+
			"({$type: 'timestamp/date'}).", bsonval.TypeName(c.operand))
}

func computeCurrentDate(m *Modifiers, c *change, _ any, env *expr.Env) (any, error) {
	if c.operand == "timestamp" {
		return m.Stamp(), nil
	}
	return env.Time(), nil
}

func checkBit(c *change) error {
	d, ok := c.operand.(bson.D)
	if !ok || len(d) == 0 {
		return mongoerr.New(mongoerr.BadValue,
			"The $bit modifier is not compatible with a %s. You must pass in an embedded document: "+
				"{$bit: {field: {and/or/xor: #}}", bsonval.TypeName(c.operand))
	}
	for _, field := range d {
		switch field.Key {
		case "and", "or", "xor":
		default:
			return mongoerr.New(mongoerr.BadValue,
				"The $bit modifier only supports 'and', 'or', and 'xor', not '%s' which is an unknown operator", field.Key)
		}
		if _, ok := bsonval.Integer(field.Value); !ok {
			return mongoerr.New(mongoerr.BadValue,
				"The $bit modifier field must be an Integer(32/64 bit); a '%s' is not supported here", bsonval.TypeName(field.Value))
		}
	}
	return nil
}

func computeBit(m *Modifiers, c *change, old any, _ *expr.Env) (any, error) {
	if bsonval.IsMissing(old) {
		old = int32(0)
	}
	for _, field := range c.operand.(bson.D) {
		x, ok := bsonval.Integer(old)
		if !ok {
			return nil, mongoerr.New(mongoerr.BadValue,
				"Cannot apply $bit to a value of non-integral type.%s has the field %s of non-integer type %s",
				m.documentLabel(), bsonval.LastComponent(c.path), bsonval.TypeName(old))
		}
		y, _ := bsonval.Integer(field.Value)
		z := x
		switch field.Key {
		case "and":
			z &= y
		case "or":
			z |= y
		case "xor":
			z ^= y
		}
		if _, wide := old.(int64); !wide {
			if _, wide := field.Value.(int64); !wide && z >= math.MinInt32 && z <= math.MaxInt32 {
				old = int32(z)
				continue
			}
		}
		old = z
	}
	return old, nil
}
