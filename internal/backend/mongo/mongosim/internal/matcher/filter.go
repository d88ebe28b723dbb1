package matcher

import (
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// A filter is compiled once per command into a tree of nodes, and evaluated for each document.
// Compiling validates it, so a malformed filter fails even if there are no documents.

type operator uint8

// The operators of a Node.
const (
	OpAnd operator = iota
	OpOr
	opNor
	opNot // negates the conjunction of its children
	opTrue
	opFalse
	opExpr
	opSchema
	OpEq
	opGt
	opGte
	opLt
	OpLte
	opIn
	OpExists
	opType
	opSize
	opMod
	opRegex
	opElemMatchValue  // children apply to the element itself
	OpElemMatchObject // children apply to the element's fields
)

// Node is one condition of a filter.
type Node struct {
	Op       operator
	field    string   // first component of the path
	rest     []string // the other components
	Path     string
	Value    any    // the operand; a bson.A for opIn
	Children []Node // OpAnd, OpOr, opNor, opNot and $elemMatch
	Expr     *expr.Expression
	*details
}

// details holds the fields that only some operators need.
type details struct {
	patterns []bsonval.Pattern // opRegex: one; opIn: nil, or for each value nil or its pattern
	types    []string
	divisor  int64
	modulus  int64
	schema   schema
}

// Parse compiles a canonical filter. The root is always OpAnd.
func Parse(filter bson.D) (Node, error) {
	if len(filter) == 0 {
		return Node{Op: OpAnd}, nil
	}
	children, err := ParseConditions(make([]Node, 0, len(filter)), filter)
	return Node{Op: OpAnd, Children: children}, err
}

// ParseConditions compiles the fields of a filter and appends them to nodes.
func ParseConditions(nodes []Node, filter bson.D) ([]Node, error) {
	for i := range filter {
		var err error
		if name := filter[i].Key; strings.HasPrefix(name, "$") {
			nodes, err = parseTopLevel(nodes, name, filter[i].Value)
		} else {
			nodes, err = ParseField(nodes, name, filter[i].Value)
		}
		if err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

func parseTopLevel(nodes []Node, name string, value any) ([]Node, error) {
	switch name {
	case "$and", "$or", "$nor":
		branches, err := parseBranches(name, value)
		if err != nil {
			return nil, err
		}
		return append(nodes, Node{Op: junctions[name], Children: branches}), nil
	case "$expr":
		expr, err := expr.Parse(value)
		return append(nodes, Node{Op: opExpr, Expr: expr}), err
	case "$comment":
		return nodes, nil
	case "$ref", "$id", "$db": // DBRef fields, which $elemMatch can query
		return parseEquality(nodes, name, value)
	case "$alwaysTrue", "$alwaysFalse":
		if n, ok := bsonval.Integer(value); !ok || n != 1 {
			return nil, mongoerr.New(mongoerr.FailedToParse, "%s must be an integer value of 1", name)
		}
		return append(nodes, Node{Op: map[string]operator{"$alwaysTrue": opTrue, "$alwaysFalse": opFalse}[name]}), nil
	case "$jsonSchema":
		valid, err := parseSchema(value)
		return append(nodes, Node{Op: opSchema, details: &details{schema: valid}}), err
	case "$where", "$text", "$sampleRate":
		return nil, mongoerr.Unmodelled(name)
	}
	return nil, mongoerr.New(mongoerr.BadValue,
		"unknown top level operator: %s. If you have a field name that starts with a '$' "+
			"symbol, consider using $getField or $setField.", name)
}

var junctions = map[string]operator{"$and": OpAnd, "$or": OpOr, "$nor": opNor}

func parseBranches(name string, value any) ([]Node, error) {
	array, ok := value.(bson.A)
	if !ok {
		return nil, mongoerr.New(mongoerr.BadValue, "%s must be an array", name)
	}
	if len(array) == 0 {
		return nil, mongoerr.New(mongoerr.BadValue, "$and/$or/$nor must be a nonempty array")
	}
	branches := make([]Node, len(array))
	for i, branch := range array {
		conditions, ok := branch.(bson.D)
		if !ok {
			return nil, mongoerr.New(mongoerr.BadValue, "$or/$and/$nor entries need to be full objects")
		}
		var err error
		if branches[i], err = Parse(conditions); err != nil {
			return nil, err
		}
	}
	return branches, nil
}

// IsOperators reports whether a value in a filter is a set of operators rather than a document to
// compare with. DBRefs ($ref, $id, $db) are documents.
func IsOperators(value any) (bson.D, bool) {
	d, ok := value.(bson.D)
	if !ok || len(d) == 0 || !strings.HasPrefix(d[0].Key, "$") {
		return nil, false
	}
	switch d[0].Key {
	case "$ref", "$id", "$db":
		return nil, false
	}
	return d, true
}

// NewCondition returns a condition on a path.
func NewCondition(path string, op operator, value any) Node {
	n := Node{Op: op, Path: path, field: path, Value: value}
	if i := strings.IndexByte(path, '.'); i >= 0 {
		n.field, n.rest = path[:i], strings.Split(path[i+1:], ".")
	}
	return n
}

// ParseField compiles the conditions on one path and appends them to nodes.
func ParseField(nodes []Node, path string, value any) ([]Node, error) {
	if err := bsonval.CheckPathLength(path); err != nil {
		return nil, err
	}
	operators, ok := IsOperators(value)
	if !ok {
		return parseEquality(nodes, path, value)
	}
	for i := range operators {
		n, err := parseOperator(path, operators[i].Key, operators[i].Value, operators)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n...)
	}
	return nodes, nil
}

func parseEquality(nodes []Node, path string, value any) ([]Node, error) {
	if pattern, ok := value.(bson.Regex); ok {
		n, err := regexNode(path, pattern.Pattern, pattern.Options, value)
		return append(nodes, n), err
	}
	if _, ok := value.(bson.Undefined); ok {
		return nil, mongoerr.New(mongoerr.BadValue, "cannot compare to undefined")
	}
	return append(nodes, NewCondition(path, OpEq, value)), nil
}

// UsesExpr reports whether the filter contains $expr.
func (n *Node) UsesExpr() bool {
	for i := range n.Children {
		if n.Children[i].UsesExpr() {
			return true
		}
	}
	return n.Op == opExpr
}
