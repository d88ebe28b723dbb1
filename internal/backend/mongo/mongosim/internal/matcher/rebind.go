package matcher

import (
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// RebindConditions binds the values of a filter to compiled conditions, and reports whether both
// have the same shape. If not, the conditions must be discarded.
func RebindConditions(nodes []Node, filter bson.D) bool {
	for _, field := range filter {
		if len(nodes) == 0 {
			return false
		}
		same, count := nodes[0].rebindField(field.Key, field.Value), 1
		if operators, ok := IsOperators(field.Value); ok && !strings.HasPrefix(field.Key, "$") {
			same, count = rebindOperators(nodes, field.Key, operators), len(operators)
		}
		if !same {
			return false
		}
		nodes = nodes[count:]
	}
	return len(nodes) == 0
}

// rebindField handles a filter field without operators: $expr, a logical operator or an
// equality.
func (n *Node) rebindField(name string, value any) bool {
	switch name {
	case "$expr":
		return n.Op == opExpr && n.Expr.Rebind(value)
	case "$and", "$or", "$nor":
		branches, ok := value.(bson.A)
		if !ok || n.Op != junctions[name] || len(branches) != len(n.Children) {
			return false
		}
		for i := range branches {
			branch, is := branches[i].(bson.D)
			if !is || !RebindConditions(n.Children[i].Children, branch) {
				return false
			}
		}
		return true
	}
	return n.rebind(name, OpEq, value)
}

func rebindOperators(nodes []Node, path string, operators bson.D) bool {
	if len(nodes) < len(operators) {
		return false
	}
	for i, o := range operators {
		if !nodes[i].rebindOperator(path, o.Key, o.Value) {
			return false
		}
	}
	return true
}

func (n *Node) rebindOperator(path, name string, value any) bool {
	switch name {
	case "$eq":
		return n.rebind(path, OpEq, value)
	case "$gt", "$gte", "$lt", "$lte":
		return n.rebind(path, comparisons[name], value)
	case "$in":
		return n.rebindList(path, value)
	case "$exists":
		if value == false {
			return n.Op == opNot && len(n.Children) == 1 && n.Children[0].rebindOperator(path, name, true)
		}
		return value == true && n.Op == OpExists && n.Path == path
	}
	return false
}

func (n *Node) rebind(path string, op operator, value any) (same bool) {
	if n.Op != op || n.Path != path {
		return false
	}
	n.Value, same = bsonval.Scalar(value)
	return same
}

func (n *Node) rebindList(path string, value any) bool {
	list, is := value.(bson.A)
	if !is || list == nil || n.Op != opIn || n.Path != path || n.details != nil {
		return false
	}
	for _, v := range list {
		if _, is := bsonval.Scalar(v); !is {
			return false
		}
	}
	n.Value, _, _ = bsonval.Normalize(value) // cannot fail for scalars
	return true
}
