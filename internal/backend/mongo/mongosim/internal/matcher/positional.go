package matcher

import (
	"cmp"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
)

// Locate returns the array index that the positional operator $ refers to.
func (n *Node) Locate(d bson.D, env *expr.Env) (position int, found bool) {
	return matchedElement(n.Children, d, env)
}

var evaluationOrder = []operator{
	OpAnd, OpOr, OpElemMatchObject, opElemMatchValue, opSize, opNot, opNor,
	OpEq, OpLte, opLt, opGt, opGte, opRegex, opMod, OpExists, opIn, opType,
}

// matchedElement returns the index of the array element that the filter matched. If several
// conditions match in arrays, the last one wins, after sorting by operator and path as the server
// does.
func matchedElement(nodes []Node, d bson.D, env *expr.Env) (position int, found bool) {
	nodes = slices.Clone(nodes)
	slices.SortStableFunc(nodes, func(a, b Node) int {
		rank := slices.Index(evaluationOrder, a.Op) - slices.Index(evaluationOrder, b.Op)
		return cmp.Or(rank, strings.Compare(a.Path, b.Path))
	})
	for i := range nodes {
		n := &nodes[i]
		switch n.Op {
		case OpAnd:
			if p, ok := matchedElement(n.Children, d, env); ok {
				position, found = p, true
			}
		case OpOr:
			for j := range n.Children {
				if ok, _ := n.Children[j].Matches(d, env); ok {
					if p, ok := matchedElement(n.Children[j:j+1], d, env); ok {
						position, found = p, true
					}
					break
				}
			}
		case opNor, opNot, opTrue, opFalse, opExpr, opSchema:
		default:
			if p, ok := n.element(bsonval.Get(d, n.field), n.rest, env); ok {
				position, found = p, true
			}
		}
	}
	return position, found
}

// element follows the rest of a path to the first array, and finds the first of its elements that
// matches.
func (n *Node) element(v any, rest []string, env *expr.Env) (int, bool) {
	switch v := v.(type) {
	case bson.D:
		if len(rest) > 0 {
			return n.element(bsonval.Get(v, rest[0]), rest[1:], env)
		}
	case bson.A:
		if len(rest) > 0 {
			if i, numeric := bsonval.ArrayIndex(rest[0]); numeric && i < len(v) {
				if p, ok := n.element(v[i], rest[1:], env); ok {
					return p, true
				}
			}
		}
		for i, e := range v {
			if n.matchesAt(e, rest, env) {
				return i, true
			}
		}
	}
	return 0, false
}

// matchesAt tests one element of an array.
func (n *Node) matchesAt(e any, rest []string, env *expr.Env) bool {
	var ok bool
	switch {
	case len(rest) == 0 && (n.Op == OpElemMatchObject || n.Op == opElemMatchValue):
		ok, _ = n.matchesElement(bson.A{e}, env)
	case n.Op == opSize:
	case len(rest) > 0:
		if d, isDocument := e.(bson.D); isDocument {
			ok, _ = n.walk(d, rest, env)
		}
	default:
		ok, _ = n.test(e, env)
	}
	return ok
}
