package updates

import (
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/expr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// An update is compiled once for each command. The compiled form is checked for conflicts between
// its paths and is sorted by them, since servers apply operators in the order of their paths
// (manual, "Update Operators", "Update Operators Behavior").

// Updater turns one version of a document into the next.
type Updater interface {
	// Apply returns the new version, and whether it counts as a change. inserting is true for a
	// document that an upsert builds. before is not modified.
	Apply(before bson.D, q Selection, inserting bool) (after bson.D, changed bool, err error)
}

// Selection is how the command found the document that it updates.
type Selection struct {
	Filter *matcher.Node
	Env    *expr.Env
}

// Modifiers is an update made of operators.
type Modifiers struct {
	changes     []change
	components  []string // backing array for single-component paths
	filters     []arrayFilter
	positional  bool                  // some change has a positional path
	before      bson.D                // the document being updated
	currentPath []string              // the concrete path being written
	Whole       [][]string            // paths written as a whole, for Describe
	Stamp       func() bson.Timestamp // advances the logical clock
	Before50    bool                  // the server is older than MongoDB 5.0
	Before80    bool
}

// change is one operator on one path.
type change struct {
	operator *modifier
	path     string
	parts    []string
	operand  any
	// positional is true if the path contains $, $[] or $[name].
	positional bool
	push       *pushOptions
	pull       *matcher.Node
	values     bson.A // values to remove for $pull and $pullAll, if pull is nil
}

// Parse compiles a canonical update document. It compiles operators into m, and returns a
// Replacement for any other document.
func (m *Modifiers) Parse(update bson.D, arrayFilters []bson.D, multi bool) (Updater, error) {
	if len(update) == 0 || !strings.HasPrefix(update[0].Key, "$") {
		if len(arrayFilters) > 0 {
			return nil, mongoerr.New(mongoerr.FailedToParse, "arrayFilters may not be specified for replacement updates")
		}
		if multi {
			return nil, mongoerr.New(mongoerr.FailedToParse, "multi update is not supported for replacement-style update")
		}
		return parseReplacement(update, m.Stamp)
	}
	m.changes, m.components = m.changes[:0], m.components[:0]
	var err error
	if m.filters, err = parseArrayFilters(arrayFilters); err != nil {
		return nil, err
	}
	for i := range update {
		fields, ok := update[i].Value.(bson.D)
		operator, known := modifierTable[update[i].Key]
		switch {
		case !known:
			return nil, mongoerr.New(mongoerr.FailedToParse,
				"Unknown modifier: %s. Expected a valid update modifier or pipeline-style update "+
					"specified as an array", update[i].Key)
		case !ok:
			return nil, mongoerr.New(mongoerr.FailedToParse,
				"Modifiers operate on fields but we found type %s instead. For example: {$mod: "+
					"{<field>: ...}} not {%s: %s}", bsonval.TypeName(update[i].Value), update[i].Key, bsonval.Format(update[i].Value))
		case m.Before50 && len(fields) == 0: // source: manual, "$set", "Behavior"
			return nil, mongoerr.New(mongoerr.FailedToParse,
				"'%s' is empty. You must specify a field like so: {%s: {<field>: ...}}", update[i].Key, update[i].Key)
		}
		for j := range fields {
			var err error
			if operator == renameOperator {
				err = m.addRename(fields[j].Key, fields[j].Value)
			} else {
				err = m.add(operator, fields[j].Key, fields[j].Value)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	if err := m.checkFiltersUsed(update); err != nil {
		return nil, err
	}
	return m, m.sortAndCheck()
}

func (m *Modifiers) add(operator *modifier, path string, operand any) error {
	if path == "" {
		return mongoerr.New(mongoerr.EmptyFieldName, "An empty update path is not valid.")
	}
	if err := bsonval.CheckPathLength(path); err != nil {
		return err
	}
	m.changes = append(m.changes, change{operator: operator, path: path, parts: m.split(path), operand: operand})
	c := &m.changes[len(m.changes)-1] // built in place: a local would escape to the heap
	for i, part := range c.parts {
		if part != "" && part[0] == '$' {
			positional, err := m.positionalPart(c, i)
			if err != nil {
				return err
			}
			if positional {
				c.positional = true
				continue
			}
		}
		if part == "" {
			return mongoerr.New(mongoerr.EmptyFieldName,
				"The update path '%s' contains an empty field name, which is not allowed.", path)
		}
	}
	if operator.check != nil {
		return operator.check(c)
	}
	return nil
}

func (m *Modifiers) addRename(from string, to any) error {
	target, ok := to.(string)
	switch {
	case !ok:
		return mongoerr.New(mongoerr.BadValue, "The 'to' field for $rename must be a string: %s: %s", from, bsonval.Format(to))
	case target == from:
		return mongoerr.New(mongoerr.BadValue, "The source and target field for $rename must differ: %s: %s",
			from, bsonval.Format(to))
	case strings.HasPrefix(target, from+".") || strings.HasPrefix(from, target+"."):
		return mongoerr.New(mongoerr.BadValue,
			"The source and target field for $rename must not be on the same path: %s: %s", from, bsonval.Format(to))
	case strings.Contains("."+from, ".$"):
		return mongoerr.New(mongoerr.BadValue, "The source field for $rename may not be dynamic: %s", from)
	case strings.Contains("."+target, ".$"):
		return mongoerr.New(mongoerr.BadValue, "The destination field for $rename may not be dynamic: %s", target)
	}
	if err := m.add(modifierTable["$unset"], from, ""); err != nil {
		return err
	}
	return m.add(renameOperator, target, bsonval.SplitPath(from))
}

// split is SplitPath without an allocation for single-component paths.
func (m *Modifiers) split(path string) []string {
	if strings.IndexByte(path, '.') >= 0 {
		return bsonval.SplitPath(path)
	}
	m.components = append(m.components, path)
	n := len(m.components)
	return m.components[n-1 : n : n]
}

func compareComponents(a, b string) int {
	x, numericX := bsonval.ArrayIndex(a)
	y, numericY := bsonval.ArrayIndex(b)
	if numericX && numericY {
		return x - y
	}
	return strings.Compare(a, b)
}
