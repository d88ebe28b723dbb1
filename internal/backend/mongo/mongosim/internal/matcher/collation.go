package matcher

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// collated is a condition evaluated under a collation. Regular expressions ignore the collation and
// see the original document.
type collated struct {
	node     Node
	original bool
	parts    []collated // operands of a logical operator
}

// FoldCondition replaces the strings in a condition with their collation keys.
func FoldCondition(c *bsonval.Collation, n *Node) (out collated, err error) {
	out.node = *n
	switch n.Op {
	case OpAnd, OpOr, opNor, opNot:
		out.parts = make([]collated, len(n.Children))
		for i := range n.Children {
			if out.parts[i], err = FoldCondition(c, &n.Children[i]); err != nil {
				return out, err
			}
		}
		return out, nil
	case opExpr, opSchema, opRegex:
		out.original = true
		return out, nil
	case opIn:
		if n.details != nil {
			return out, mongoerr.Unmodelled("regular expressions in $in with a collation")
		}
	case opElemMatchValue, OpElemMatchObject:
		if out.node.Children, err = foldElements(c, n.Children); err != nil {
			return out, err
		}
	}
	out.node.Value = c.Fold(n.Value)
	return out, nil
}

// foldElements folds the conditions of $elemMatch.
func foldElements(c *bsonval.Collation, nodes []Node) ([]Node, error) {
	folded := slices.Clone(nodes)
	for i := range folded {
		n := &folded[i]
		if n.Op == opExpr || n.Op == opRegex || n.details != nil && n.Op == opIn {
			return nil, mongoerr.Unmodelled("expressions in $elemMatch with a collation")
		}
		var err error
		if n.Value = c.Fold(n.Value); n.Children != nil {
			if n.Children, err = foldElements(c, n.Children); err != nil {
				return nil, err
			}
		}
	}
	return folded, nil
}

func (n *collated) Matches(d, folded bson.D, env *expr.Env) (bool, error) {
	switch n.node.Op {
	case OpAnd, OpOr, opNor, opNot:
	default:
		if n.original {
			return n.node.Matches(d, env)
		}
		return n.node.Matches(folded, env)
	}
	decisive := n.node.Op == OpOr || n.node.Op == opNor
	for i := range n.parts {
		ok, err := n.parts[i].Matches(d, folded, env)
		if err != nil {
			return false, err
		}
		if ok == decisive {
			return n.node.Op == OpOr || n.node.Op == opNot && !ok, nil
		}
	}
	return n.node.Op == OpAnd || n.node.Op == opNor, nil
}

// Matcher returns a function that matches documents under a collation, which may be nil.
func (n *Node) Matcher(c *bsonval.Collation) (func(d bson.D, env *expr.Env) (bool, error), error) {
	if c == nil {
		return n.Matches, nil
	}
	condition, err := FoldCondition(c, n)
	return func(d bson.D, env *expr.Env) (bool, error) { return condition.Matches(d, c.Document(d), env) }, err
}
