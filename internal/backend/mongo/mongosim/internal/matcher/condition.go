package matcher

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

func parseOperator(path, name string, value any, siblings bson.D) ([]Node, error) {
	switch name {
	case "$eq":
		if _, ok := value.(bson.Regex); ok {
			return one(NewCondition(path, OpEq, value), nil)
		}
		return parseEquality(nil, path, value)
	case "$gt", "$gte", "$lt", "$lte":
		switch value.(type) {
		case bson.Regex:
			return nil, mongoerr.New(mongoerr.BadValue, "Can't have RegEx as arg to predicate over field '%s'.", path)
		case bson.Undefined:
			return nil, mongoerr.New(mongoerr.BadValue, "cannot compare to undefined")
		}
		return one(NewCondition(path, comparisons[name], value), nil)
	case "$ne":
		if _, ok := value.(bson.Regex); ok {
			return nil, mongoerr.New(mongoerr.BadValue, "Can't have regex as arg to $ne.")
		}
		return one(Negation(NewCondition(path, OpEq, value)), nil)
	case "$in", "$nin":
		return parseIn(path, name, value)
	case "$exists":
		n := NewCondition(path, OpExists, nil)
		if !bsonval.Truthy(value) {
			n = Negation(n)
		}
		return one(n, nil)
	case "$not":
		return parseNot(path, value)
	case "$type":
		return parseType(path, value)
	case "$size":
		return parseSize(path, value)
	case "$mod":
		return parseMod(path, value)
	case "$regex":
		return parseRegex(path, value, siblings)
	case "$options":
		if bsonval.FieldIndex(siblings, "$regex") < 0 {
			return nil, mongoerr.New(mongoerr.BadValue, "$options needs a $regex")
		}
		return nil, nil
	case "$elemMatch":
		return parseElemMatch(path, value)
	case "$all":
		return parseAll(path, value)
	case "$comment":
		return nil, nil
	case "$bitsAllSet", "$bitsAllClear", "$bitsAnySet", "$bitsAnyClear", "$geoIntersects", "$geoWithin", "$near", "$nearSphere":
		return nil, mongoerr.Unmodelled(name)
	}
	return nil, mongoerr.New(mongoerr.BadValue, "unknown operator: %s", name)
}

func one(n Node, err error) ([]Node, error) { return []Node{n}, err }

var comparisons = map[string]operator{"$gt": opGt, "$gte": opGte, "$lt": opLt, "$lte": OpLte}

// Negation returns the negation of the conjunction of the nodes.
func Negation(n ...Node) Node { return Node{Op: opNot, Children: n} }

func parseIn(path, name string, value any) ([]Node, error) {
	array, ok := value.(bson.A)
	if !ok {
		return nil, mongoerr.New(mongoerr.BadValue, "%s needs an array", name)
	}
	n := NewCondition(path, opIn, array)
	for i, v := range array {
		if _, ok := IsOperators(v); ok {
			return nil, mongoerr.New(mongoerr.BadValue, "cannot nest $ under $in")
		}
		regex, ok := v.(bson.Regex)
		if !ok {
			continue
		}
		compiled, err := bsonval.CompileRegex(regex.Pattern, regex.Options)
		if err != nil {
			return nil, err
		}
		if n.details == nil {
			n.details = &details{patterns: make([]bsonval.Pattern, len(array))}
		}
		n.patterns[i] = compiled
	}
	if name == "$nin" {
		n = Negation(n)
	}
	return []Node{n}, nil
}

func parseNot(path string, value any) ([]Node, error) {
	if pattern, ok := value.(bson.Regex); ok {
		n, err := regexNode(path, pattern.Pattern, pattern.Options, value)
		return one(Negation(n), err)
	}
	operators, ok := IsOperators(value)
	if !ok {
		if d, isDocument := value.(bson.D); isDocument && len(d) == 0 {
			return nil, mongoerr.New(mongoerr.BadValue, "$not cannot be empty")
		}
		return nil, mongoerr.New(mongoerr.BadValue, "$not needs a regex or a document")
	}
	children, err := ParseField(nil, path, operators)
	return one(Negation(children...), err)
}

func parseSize(path string, value any) ([]Node, error) {
	n, ok := bsonval.WholeNumber(value)
	if !ok {
		return nil, mongoerr.New(mongoerr.FailedToParse,
			"Failed to parse $size. Expected an integer in: $size: %s", bsonval.Format(value))
	}
	if n < 0 {
		return nil, mongoerr.New(mongoerr.FailedToParse,
			"Failed to parse $size. Expected a non-negative number in: $size: %s", bsonval.Format(value))
	}
	return []Node{NewCondition(path, opSize, n)}, nil
}

func parseMod(path string, value any) ([]Node, error) {
	array, ok := value.(bson.A)
	if !ok {
		return nil, mongoerr.New(mongoerr.BadValue, "malformed mod, needs to be an array")
	}
	if len(array) != 2 {
		return nil, mongoerr.New(mongoerr.BadValue,
			"malformed mod, %s elements", map[bool]string{true: "not enough", false: "too many"}[len(array) < 2])
	}
	n := NewCondition(path, opMod, nil)
	n.details = &details{}
	for i, to := range []*int64{&n.divisor, &n.modulus} {
		whole, ok := bsonval.Truncated(array[i])
		if !ok {
			return nil, mongoerr.New(mongoerr.BadValue, "malformed mod, %s not a number", []string{"divisor", "remainder"}[i])
		}
		*to = whole
	}
	if n.divisor == 0 {
		return nil, mongoerr.New(mongoerr.BadValue, "divisor cannot be 0")
	}
	return []Node{n}, nil
}

func parseElemMatch(path string, value any) ([]Node, error) {
	conditions, ok := value.(bson.D)
	if !ok {
		return nil, mongoerr.New(mongoerr.BadValue, "$elemMatch needs an Object")
	}
	operators, onValue := IsOperators(conditions)
	if onValue {
		switch operators[0].Key {
		case "$and", "$or", "$nor", "$expr", "$where":
			onValue = false
		}
	}
	n := NewCondition(path, OpElemMatchObject, nil)
	var err error
	if onValue {
		n.Op = opElemMatchValue
		n.Children, err = ParseField(nil, "", conditions)
	} else {
		n.Children, err = ParseConditions(nil, conditions)
	}
	return []Node{n}, err
}

func isElemMatch(v any) bool {
	operators, ok := IsOperators(v)
	return ok && len(operators) == 1 && operators[0].Key == "$elemMatch"
}

func parseAll(path string, value any) ([]Node, error) {
	array, ok := value.(bson.A)
	if !ok {
		return nil, mongoerr.New(mongoerr.BadValue, "$all needs an array")
	}
	if len(array) == 0 {
		return []Node{{Op: opFalse}}, nil
	}
	var nodes []Node
	elements := isElemMatch(array[0])
	for _, v := range array {
		var err error
		operators, ok := IsOperators(v)
		switch {
		case elements && !isElemMatch(v):
			return nil, mongoerr.New(mongoerr.BadValue, "$all/$elemMatch has to be consistent")
		case ok && !elements:
			return nil, mongoerr.New(mongoerr.BadValue, "no $ expressions in $all")
		case elements:
			nodes, err = ParseField(nodes, path, operators)
		default:
			nodes, err = parseEquality(nodes, path, v)
		}
		if err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

func parseType(path string, value any) ([]Node, error) {
	wanted, ok := value.(bson.A)
	if !ok {
		wanted = bson.A{value}
	}
	if len(wanted) == 0 {
		return nil, mongoerr.New(mongoerr.FailedToParse, "%s must match at least one type", path)
	}
	n := NewCondition(path, opType, nil)
	n.details = &details{}
	for _, w := range wanted {
		name, err := bsonval.ParseTypeAlias(w)
		if err != nil {
			return nil, err
		}
		n.types = append(n.types, name)
	}
	return []Node{n}, nil
}
