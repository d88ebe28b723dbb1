package mongosim

import (
	"math"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// checkRename reports whether the source of a $rename exists. Neither end may lie in an array.
func (m *modifiers) checkRename(c *change) (exists bool, err error) {
	from := c.operand.([]string)
	var v any = m.before
	inArray := false
	for _, part := range from {
		_, numeric := arrayIndex(part)
		if kind := classOf(v); kind == classArray && numeric {
			inArray = true
		} else if kind != classObject {
			return false, refuse(codePathNotViable,
				"cannot use the part (%s) of (%s) to traverse the element (%s)",
				part, strings.Join(from, "."), format(v))
		}
		if v = inside(v, part); isMissing(v) {
			return false, nil
		}
	}
	if inArray {
		return false, refuse(codeBadValue, "The source field cannot be an array element")
	}
	v = m.before
	for _, part := range c.parts {
		if classOf(v) == classArray {
			return false, refuse(codeBadValue, "The destination field cannot be an array element")
		}
		v = inside(v, part)
	}
	return true, nil
}

func computeRename(m *modifiers, c *change, _ any, _ *moment) (any, error) {
	return follow(m.before, c.operand.([]string)), nil
}

func computeSet(_ *modifiers, c *change, _ any, _ *moment) (any, error) { return c.operand, nil }

func checkNumber(what string) func(*change) error {
	return func(c *change) error {
		if classOf(c.operand) != classNumber {
			return refuse(codeTypeMismatch,
				"Cannot %s with non-numeric argument: {%s: %s}", what, c.path, format(c.operand))
		}
		return nil
	}
}

func computeInc(m *modifiers, c *change, old any, _ *moment) (any, error) {
	if isMissing(old) {
		return c.operand, nil
	}
	return m.arithmetic(c, old, plus)
}

func computeMul(m *modifiers, c *change, old any, _ *moment) (any, error) {
	if isMissing(old) {
		old = int32(0)
	}
	return m.arithmetic(c, old, times)
}

// named names the document that is being changed, as servers do in errors.
func (m *modifiers) named() string {
	id := get(m.before, "_id")
	if isMissing(id) {
		return "{ no id }"
	}
	return "{_id: " + format(id) + "}"
}

// arithmetic is like that of expressions, but an int64 that overflows is an error.
// Source: manual, "$inc"; the message of arithmetic_node.cpp.
func (m *modifiers) arithmetic(c *change, old any, by *operation) (any, error) {
	if classOf(old) != classNumber {
		return nil, refuse(codeTypeMismatch,
			"Cannot apply %s to a value of non-numeric type. %s has the field '%s' of non-numeric type %s",
			c.operator.name, m.named(), last(c.path), typeName(old))
	}
	x, intX := integer(old)
	y, intY := integer(c.operand)
	if intX && intY {
		z, ok := by.ints(x, y)
		if !ok {
			return nil, refuse(codeBadValue,
				"Failed to apply %s operations to current value (%s) for document %s", c.operator.name, format(old), m.named())
		}
		return sameWidth(z, old, c.operand), nil
	}
	return widened(old, c.operand, by)
}

func computeExtreme(sign int) func(*modifiers, *change, any, *moment) (any, error) {
	return func(_ *modifiers, c *change, old any, _ *moment) (any, error) {
		if isMissing(old) || compare(c.operand, old)*sign > 0 {
			return c.operand, nil
		}
		return old, nil
	}
}

// checkCurrentDate reads the operand into the name of the wanted type. Source: manual,
// "$currentDate".
func checkCurrentDate(c *change) error {
	switch v := c.operand.(type) {
	case bool:
		c.operand = "date" // also for false
		return nil
	case bson.D:
		for _, field := range v {
			if field.Key != "$type" {
				return refuse(codeBadValue, "Unrecognized $currentDate option: %s", field.Key)
			}
		}
		if kind := get(v, "$type"); kind == "date" || kind == "timestamp" {
			c.operand = kind
			return nil
		}
		return refuse(codeBadValue,
			"The '$type' string field is required to be 'date' or 'timestamp': {$currentDate: {field : {$type: 'date'}}}")
	}
	return refuse(codeBadValue,
		"%s is not valid type for $currentDate. Please use a boolean ('true') or a $type expression "+
			"({$type: 'timestamp/date'}).", typeName(c.operand))
}

func computeCurrentDate(m *modifiers, c *change, _ any, at *moment) (any, error) {
	if c.operand == "timestamp" {
		return m.stamp(), nil
	}
	return at.time(), nil
}

func checkBit(c *change) error {
	d, ok := c.operand.(bson.D)
	if !ok || len(d) == 0 {
		return refuse(codeBadValue,
			"The $bit modifier is not compatible with a %s. You must pass in an embedded document: "+
				"{$bit: {field: {and/or/xor: #}}", typeName(c.operand))
	}
	for _, field := range d {
		switch field.Key {
		case "and", "or", "xor":
		default:
			return refuse(codeBadValue,
				"The $bit modifier only supports 'and', 'or', and 'xor', not '%s' which is an unknown operator", field.Key)
		}
		if _, ok := integer(field.Value); !ok {
			return refuse(codeBadValue,
				"The $bit modifier field must be an Integer(32/64 bit); a '%s' is not supported here", typeName(field.Value))
		}
	}
	return nil
}

func computeBit(m *modifiers, c *change, old any, _ *moment) (any, error) {
	if isMissing(old) {
		old = int32(0)
	}
	for _, field := range c.operand.(bson.D) {
		x, ok := integer(old)
		if !ok {
			return nil, refuse(codeBadValue,
				"Cannot apply $bit to a value of non-integral type.%s has the field %s of non-integer type %s", m.named(), last(c.path), typeName(old))
		}
		y, _ := integer(field.Value)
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
