package updates

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// The update operators on arrays. Source: MongoDB manual, "Array Update Operators".

// pushOptions are the modifiers of $push.
type pushOptions struct {
	each     bson.A
	slice    *int64
	position *int64
	sort     any // nil, a direction, or a sort document
}

func checkPush(c *change) error {
	d, ok := c.operand.(bson.D)
	if !ok || bsonval.IsMissing(bsonval.Get(d, "$each")) {
		if ok && len(d) > 0 && strings.HasPrefix(d[0].Key, "$") {
			return mongoerr.New(mongoerr.DollarPrefixedFieldName,
				"The dollar ($) prefixed field '%s' in '%s' is not allowed in the context of an "+
					"update's replacement document. Consider using an aggregation pipeline with $replaceWith.", d[0].Key, d[0].Key)
		}
		c.push = &pushOptions{each: bson.A{c.operand}}
		return nil
	}
	options := &pushOptions{}
	for _, field := range d {
		if err := options.read(field); err != nil {
			return err
		}
	}
	c.push = options
	return nil
}

func (p *pushOptions) read(field bson.E) error {
	switch field.Key {
	case "$each":
		a, ok := field.Value.(bson.A)
		if !ok {
			return mongoerr.New(mongoerr.BadValue,
				"The argument to $each in $push must be an array but it was of type: %s", bsonval.TypeName(field.Value))
		}
		p.each = a
	case "$slice", "$position":
		n, ok := bsonval.WholeNumber(field.Value)
		if !ok {
			return mongoerr.New(mongoerr.BadValue,
				"The value for %s must be an integer value but was given type: %s", field.Key, bsonval.TypeName(field.Value))
		}
		if field.Key == "$slice" {
			p.slice = &n
		} else {
			p.position = &n
		}
	case "$sort":
		switch v := field.Value.(type) {
		case bson.D:
			if len(v) == 0 {
				return mongoerr.New(mongoerr.BadValue, "The $sort pattern is empty when it should be a set of fields.")
			}
			for _, f := range v {
				if n, ok := bsonval.WholeNumber(f.Value); !ok || n != 1 && n != -1 {
					return mongoerr.New(mongoerr.BadValue, "The $sort element value must be either 1 or -1")
				}
			}
		default:
			if n, ok := bsonval.WholeNumber(v); !ok || n != 1 && n != -1 {
				return mongoerr.New(mongoerr.BadValue, "The $sort element value must be either 1 or -1")
			}
		}
		p.sort = field.Value
	default:
		return mongoerr.New(mongoerr.BadValue, "Unrecognized clause in $push: %s", field.Key)
	}
	return nil
}

func computePush(m *Modifiers, c *change, old any, _ *expr.Env) (any, error) {
	a, err := m.arrayOf(c, old)
	if err != nil {
		return nil, err
	}
	p := c.push
	index := len(a)
	if p.position != nil {
		index = int(min(*p.position, int64(len(a))))
		if index < 0 {
			index = max(0, len(a)+index)
		}
	}
	out := make(bson.A, 0, len(a)+len(p.each))
	out = append(append(append(out, a[:index]...), p.each...), a[index:]...)
	bsonval.SortElements(out, p.sort)
	if p.slice != nil {
		switch n := *p.slice; {
		case n >= 0:
			out = out[:min(n, int64(len(out)))]
		case -n < int64(len(out)):
			out = out[int64(len(out))+n:]
		}
	}
	return out, nil
}

// arrayOf returns the field's current array. A missing field counts as empty.
func (m *Modifiers) arrayOf(c *change, old any) (bson.A, error) {
	switch old := old.(type) {
	case bsonval.Missing:
		return nil, nil
	case bson.A:
		return old, nil
	}
	switch c.operator.name {
	case "$push":
		return nil, mongoerr.New(mongoerr.BadValue,
			"The field '%s' must be an array but is of type %s in document %s", c.path, bsonval.TypeName(old), m.documentLabel())
	case "$addToSet":
		return nil, mongoerr.New(mongoerr.BadValue,
			"Cannot apply $addToSet to non-array field. Field named '%s' has non-array type %s",
			bsonval.LastComponent(c.path), bsonval.TypeName(old))
	case "$pop":
		return nil, mongoerr.New(mongoerr.TypeMismatch,
			"Path '%s' contains an element of non-array type '%s'", c.path, bsonval.TypeName(old))
	}
	return nil, mongoerr.New(mongoerr.BadValue, "Cannot apply %s to a non-array value", c.operator.name)
}

func checkAddToSet(c *change) error {
	d, ok := c.operand.(bson.D)
	if !ok || len(d) == 0 || d[0].Key != "$each" {
		c.push = &pushOptions{each: bson.A{c.operand}}
		return nil
	}
	if len(d) > 1 {
		return mongoerr.New(mongoerr.BadValue, "Found unexpected fields after $each in $addToSet: %s", bsonval.Format(d))
	}
	each, ok := d[0].Value.(bson.A)
	if !ok {
		return mongoerr.New(mongoerr.TypeMismatch,
			"The argument to $each in $addToSet must be an array but it was of type %s", bsonval.TypeName(d[0].Value))
	}
	c.push = &pushOptions{each: each}
	return nil
}

func computeAddToSet(m *Modifiers, c *change, old any, _ *expr.Env) (any, error) {
	a, err := m.arrayOf(c, old)
	if err != nil {
		return nil, err
	}
	out := append(make(bson.A, 0, len(a)+len(c.push.each)), a...)
	for _, v := range c.push.each {
		if !slices.ContainsFunc(out, func(e any) bool { return bsonval.Equal(e, v) }) {
			out = append(out, v)
		}
	}
	return out, nil
}

func checkPop(c *change) error {
	n, ok := bsonval.WholeNumber(c.operand)
	if !ok || n != 1 && n != -1 {
		return mongoerr.New(mongoerr.FailedToParse, "$pop expects 1 or -1, found: %s", bsonval.Format(c.operand))
	}
	c.operand = n
	return nil
}

func computePop(m *Modifiers, c *change, old any, _ *expr.Env) (any, error) {
	a, err := m.arrayOf(c, old)
	if err != nil || len(a) == 0 {
		return old, err
	}
	if c.operand == int64(1) {
		return a[:len(a)-1], nil
	}
	return a[1:], nil
}

// checkPull compiles the condition on elements: a filter on documents, operators on values, or a
// value.
func checkPull(c *change) error {
	n := matcher.Node{Op: matcher.OpAnd}
	var err error
	if _, isPattern := c.operand.(bson.Regex); isPattern {
		n.Children, err = matcher.ParseField(nil, "", c.operand)
	} else if d, ok := c.operand.(bson.D); !ok {
		c.values = bson.A{c.operand}
		return nil
	} else if _, operators := matcher.IsOperators(d); operators &&
		!slices.Contains([]string{"$and", "$or", "$nor", "$expr"}, d[0].Key) {
		n.Children, err = matcher.ParseField(nil, "", d)
	} else {
		n.Children, err = matcher.ParseConditions(nil, d)
		n.Op = matcher.OpElemMatchObject // marks a filter on the fields of elements
	}
	c.pull = &n
	return err
}

func checkPullAll(c *change) error {
	values, ok := c.operand.(bson.A)
	if !ok {
		return mongoerr.New(mongoerr.BadValue, "$pullAll requires an array argument but was given a %s",
			bsonval.TypeName(c.operand))
	}
	c.values = values
	return nil
}

func computePull(m *Modifiers, c *change, old any, env *expr.Env) (any, error) {
	if bsonval.IsMissing(old) {
		return old, nil
	}
	a, err := m.arrayOf(c, old)
	if err != nil {
		return nil, err
	}
	out := bson.A{}
	for _, e := range a {
		drop, err := c.pulls(e, env)
		if err != nil {
			return nil, err
		}
		if !drop {
			out = append(out, e)
		}
	}
	if len(out) == len(a) {
		return old, nil
	}
	return out, nil
}

// pulls reports whether to remove an element. Values are compared with the whole element: a nested
// array is not expanded (src/mongo/db/update/pull_node.cpp).
func (c *change) pulls(element any, env *expr.Env) (bool, error) {
	if c.pull == nil {
		return slices.ContainsFunc(c.values, func(v any) bool { return bsonval.Equal(element, v) }), nil
	}
	if c.pull.Op == matcher.OpAnd {
		return matcher.All(c.pull.Children, bson.D{{Key: "", Value: element}}, env)
	}
	d, ok := element.(bson.D)
	if !ok {
		return false, nil
	}
	return matcher.All(c.pull.Children, d, env)
}
