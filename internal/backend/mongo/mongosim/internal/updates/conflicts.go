package updates

import (
	"slices"
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Two changes in one update conflict if one writes to the other's path, or below it. Positional
// paths can be checked only once the document is known. Source:
// src/mongo/db/update/update_node.cpp, update_array_node.cpp.

// sortAndCheck sorts the changes by path, numeric components as numbers, and rejects conflicts that
// do not depend on the document.
func (m *Modifiers) sortAndCheck() error {
	slices.SortStableFunc(m.changes, func(a, b change) int { return slices.CompareFunc(a.parts, b.parts, compareComponents) })
	for i := 1; i < len(m.changes); i++ {
		a, b := m.changes[i-1].parts, m.changes[i].parts
		if len(a) <= len(b) && slices.Equal(a, b[:len(a)]) {
			return conflictingUpdate(&m.changes[i], m.changes[i-1].path)
		}
	}
	m.positional = slices.ContainsFunc(m.changes, func(c change) bool { return c.positional })
	if !m.positional {
		return nil
	}
	for i := range m.changes {
		for j := range i {
			if err := m.changes[i].checkMixedAccess(&m.changes[j]); err != nil {
				return err
			}
		}
	}
	return nil
}

func conflictingUpdate(c *change, at string) error {
	return mongoerr.New(mongoerr.ConflictingUpdate, "Updating the path '%s' would create a conflict at '%s'", c.path, at)
}

// checkMixedAccess rejects two paths that continue from the same prefix, one with $[] or $[name]
// and the other with a field.
func (c *change) checkMixedAccess(other *change) error {
	for i, part := range c.parts {
		if i == len(other.parts) {
			return nil
		}
		if i > 0 && isElementSelector(part) != isElementSelector(other.parts[i]) {
			return conflictingUpdate(c, strings.Join(c.parts[:i], "."))
		}
		if part != other.parts[i] {
			return nil
		}
	}
	return nil
}

func isElementSelector(part string) bool { return strings.HasPrefix(part, "$[") }

// resolvePaths returns the concrete paths of each change, and rejects conflicts between them. Array
// filters see the document before the update.
func (m *Modifiers) resolvePaths(before bson.D, q Selection, inserting bool) ([][][]string, error) {
	all := make([][][]string, len(m.changes))
	for i := range m.changes {
		parts, err := m.resolve(&m.changes[i], q, inserting)
		if err != nil {
			return nil, err
		}
		if all[i], err = m.expand(nil, before, nil, parts, q); err != nil {
			return nil, err
		}
		for _, others := range all[:i] {
			if at := conflictingPath(all[i], others); at != nil {
				return nil, mongoerr.New(mongoerr.ConflictingUpdate, "Update created a conflict at '%s'", strings.Join(at, "."))
			}
		}
	}
	return all, nil
}

// conflictingPath returns a path in one list that equals or is a prefix of a path in the other, or
// nil.
func conflictingPath(paths, others [][]string) []string {
	for _, path := range paths {
		for _, other := range others {
			if n := min(len(path), len(other)); slices.Equal(path[:n], other[:n]) {
				return path[:n]
			}
		}
	}
	return nil
}

// expand appends the concrete paths in v that a path with $[] and $[name] resolves to.
func (m *Modifiers) expand(paths [][]string, v any, prefix, parts []string, q Selection) ([][]string, error) {
	if len(parts) == 0 {
		return append(paths, prefix), nil
	}
	if !isElementSelector(parts[0]) {
		return m.expand(paths, bsonval.Child(v, parts[0]), append(slices.Clip(prefix), parts[0]), parts[1:], q)
	}
	a, isArray := v.(bson.A)
	switch {
	case bsonval.IsMissing(v):
		return nil, mongoerr.New(mongoerr.BadValue,
			"The path '%s' must exist in the document in order to apply array updates.", strings.Join(prefix, "."))
	case !isArray:
		return nil, mongoerr.New(mongoerr.BadValue, "Cannot apply array updates to non-array element %s: %s",
			prefix[len(prefix)-1], bsonval.Format(v))
	}
	for i, e := range a {
		selected, err := m.selects(parts[0], e, q)
		if err != nil {
			return nil, err
		}
		if !selected {
			continue
		}
		if paths, err = m.expand(paths, e, append(slices.Clip(prefix), strconv.Itoa(i)), parts[1:], q); err != nil {
			return nil, err
		}
	}
	return paths, nil
}

// selects reports whether $[] or $[name] selects an element.
func (m *Modifiers) selects(part string, element any, q Selection) (bool, error) {
	filter := m.arrayFilter(part[2 : len(part)-1])
	if filter == nil {
		return true, nil
	}
	return filter.condition.Matches(bson.D{{Key: filter.name, Value: element}}, q.Env)
}
