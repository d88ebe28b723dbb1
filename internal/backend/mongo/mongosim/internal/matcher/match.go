package matcher

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
)

// Matches reports whether d satisfies the condition. Evaluating $expr may fail, as on a server.
func (n *Node) Matches(d bson.D, env *expr.Env) (bool, error) {
	switch n.Op {
	case OpAnd:
		return All(n.Children, d, env)
	case OpOr, opNor:
		for i := range n.Children {
			ok, err := n.Children[i].Matches(d, env)
			if ok || err != nil {
				return n.Op == OpOr, err
			}
		}
		return n.Op == opNor, nil
	case opNot:
		ok, err := All(n.Children, d, env)
		return !ok, err
	case opTrue, opFalse:
		return n.Op == opTrue, nil
	case opSchema:
		return n.schema(d), nil
	case opExpr:
		v, err := n.Expr.Evaluate(d, env)
		return bsonval.Truthy(v), err
	}
	if n.rest == nil {
		return n.leaf(bsonval.Get(d, n.field), env)
	}
	return n.walk(bsonval.Get(d, n.field), n.rest, env)
}

// All reports whether d satisfies all the conditions.
func All(nodes []Node, d bson.D, env *expr.Env) (bool, error) {
	for i := range nodes {
		if ok, err := nodes[i].Matches(d, env); !ok || err != nil {
			return false, err
		}
	}
	return true, nil
}

// walk follows the rest of a dotted path. At an array it tries each embedded document and, if the
// next component is a number, the element at that index. Source: manual, "Query an Array of
// Embedded Documents".
func (n *Node) walk(v any, rest []string, env *expr.Env) (bool, error) {
	switch v := v.(type) {
	case bson.D:
		next := bsonval.Get(v, rest[0])
		if len(rest) == 1 {
			return n.leaf(next, env)
		}
		return n.walk(next, rest[1:], env)
	case bson.A:
		return n.walkArray(v, rest, env)
	}
	return n.test(bsonval.Missing{}, env)
}

func (n *Node) walkArray(a bson.A, rest []string, env *expr.Env) (bool, error) {
	for _, e := range a {
		if d, ok := e.(bson.D); ok {
			if ok, err := n.walk(d, rest, env); ok || err != nil {
				return ok, err
			}
		}
	}
	i, numeric := bsonval.ArrayIndex(rest[0])
	if !numeric || i >= len(a) {
		return false, nil
	}
	if len(rest) == 1 {
		return n.test(a[i], env) // an array at that index is not expanded
	}
	switch a[i].(type) {
	case bson.D, bson.A:
		return n.walk(a[i], rest[1:], env)
	}
	return false, nil
}

// leaf tests the value at the end of the path. For an array it tests each element and the array
// itself; $size and $elemMatch test only the array.
func (n *Node) leaf(v any, env *expr.Env) (bool, error) {
	if a, ok := v.(bson.A); ok && n.Op != opSize && n.Op != OpElemMatchObject && n.Op != opElemMatchValue {
		for _, e := range a {
			if ok, err := n.test(e, env); ok || err != nil {
				return ok, err
			}
		}
	}
	return n.test(v, env)
}

// test applies the operator to one value.
func (n *Node) test(v any, env *expr.Env) (bool, error) {
	switch n.Op {
	case OpEq:
		return matchesEqual(v, n.Value), nil
	case opGt, opGte, opLt, OpLte:
		return matchesRange(n.Op, v, n.Value), nil
	case opIn:
		return n.matchesIn(v)
	case OpExists:
		return !bsonval.IsMissing(v), nil
	case opType:
		name := bsonval.TypeName(v)
		return slices.ContainsFunc(n.types, func(t string) bool {
			return t == name || t == "number" && bsonval.ClassOf(v) == bsonval.ClassNumber
		}), nil
	case opSize:
		a, ok := v.(bson.A)
		return ok && int64(len(a)) == n.Value.(int64), nil
	case opMod:
		whole, ok := int64(0), bsonval.ClassOf(v) == bsonval.ClassNumber
		if ok {
			whole, ok = bsonval.Truncated(v)
		}
		return ok && whole%n.divisor == n.modulus, nil
	case opRegex:
		return n.patterns[0].Matches(v, n.Value)
	case opElemMatchValue, OpElemMatchObject:
		return n.matchesElement(v, env)
	}
	panic("mongosim: a filter has a condition without a meaning")
}

// matchesEqual is equality in which null also matches missing. Source: manual, "Query for Null or
// Missing Fields".
func matchesEqual(v, want any) bool {
	if want == nil {
		return v == nil || bsonval.IsMissing(v)
	}
	return bsonval.Equal(v, want)
}

// matchesRange compares within one type only, with two exceptions: missing equals null, and
// everything compares with MinKey and MaxKey. NaN matches only an inclusive bound of NaN. Source:
// manual, "Comparison Query Operators", "Type Bracketing".
func matchesRange(op operator, v, bound any) bool {
	cv, cb := bsonval.ClassOf(v), bsonval.ClassOf(bound)
	if cv != cb {
		if cb == bsonval.ClassNull {
			return bsonval.IsMissing(v) && (op == opGte || op == OpLte)
		}
		if cb != bsonval.ClassMinKey && cb != bsonval.ClassMaxKey {
			return false
		}
	}
	c := bsonval.Compare(v, bound)
	if cv == cb && cv == bsonval.ClassNumber && (bsonval.IsNaN(v) || bsonval.IsNaN(bound)) {
		return c == 0 && (op == opGte || op == OpLte)
	}
	switch op {
	case opGt:
		return c > 0
	case opGte:
		return c >= 0
	case opLt:
		return c < 0
	}
	return c <= 0
}

func (n *Node) matchesIn(v any) (matches bool, err error) {
	for i, want := range n.Value.(bson.A) {
		if n.details != nil && n.patterns[i] != (bsonval.Pattern{}) {
			matches, err = n.patterns[i].Matches(v, want)
		} else {
			matches = matchesEqual(v, want)
		}
		if matches || err != nil {
			break
		}
	}
	return matches, err
}

func (n *Node) matchesElement(v any, env *expr.Env) (bool, error) {
	a, ok := v.(bson.A)
	if !ok {
		return false, nil
	}
	for _, e := range a {
		if n.Op == opElemMatchValue {
			if ok, err := allOf(n.Children, e, env); ok || err != nil {
				return ok, err
			}
			continue
		}
		d, ok := e.(bson.D)
		if nested, isArray := e.(bson.A); isArray {
			d, ok = bsonval.ArrayAsDocument(nested), true
		}
		if !ok {
			continue
		}
		if ok, err := All(n.Children, d, env); ok || err != nil {
			return ok, err
		}
	}
	return false, nil
}

// allOf tests one array element against all nodes. A nested array is not expanded
// (src/mongo/db/matcher/expression_array.cpp).
func allOf(nodes []Node, element any, env *expr.Env) (bool, error) {
	for i := range nodes {
		var ok bool
		var err error
		switch n := &nodes[i]; n.Op {
		case opNot:
			ok, err = allOf(n.Children, element, env)
			ok = !ok
		case OpAnd:
			ok, err = allOf(n.Children, element, env)
		case opTrue, opFalse:
			ok = n.Op == opTrue
		default:
			ok, err = n.test(element, env)
		}
		if !ok || err != nil {
			return false, err
		}
	}
	return true, nil
}
