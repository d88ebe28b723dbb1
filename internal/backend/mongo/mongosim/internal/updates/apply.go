package updates

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Apply implements Updater.
func (m *Modifiers) Apply(before bson.D, q Selection, inserting bool) (bson.D, bool, error) {
	m.before, m.Whole = before, nil
	var paths [][][]string // resolved paths, indexed like m.changes
	if m.positional {
		var err error
		if paths, err = m.resolvePaths(before, q, inserting); err != nil {
			return nil, false, err
		}
	}
	var after bson.D
	changed := false
	for i := range m.changes {
		c := &m.changes[i]
		if c.operator.name == "$setOnInsert" && !inserting {
			continue
		}
		if c.operator == renameOperator {
			if exists, err := m.checkRename(c); err != nil {
				return nil, false, err
			} else if !exists {
				continue
			}
		}
		// Only an insert may have such names. Source: manual, "Field Names with Periods and Dollar
		// Signs", "Insert operations".
		if c.parts[0][0] == '$' && !inserting {
			return nil, false, mongoerr.New(mongoerr.DollarPrefixedFieldName,
				"The dollar ($) prefixed field '%s' in '%s' is not allowed in the context of an "+
					"update's replacement document. Consider using an aggregation pipeline with $replaceWith.", c.parts[0], c.path)
		}
		if after == nil {
			after = make(bson.D, len(before), len(before)+len(m.changes)-i)
			copy(after, before)
		}
		var modified bool
		var err error
		switch {
		case len(c.parts) == 1:
			m.currentPath = c.parts
			after, modified, err = m.applyHere(after, c, c.parts[0], q)
		case c.positional:
			after, modified, err = m.applyAt(after, c, paths[i], q)
		default:
			m.currentPath = c.parts
			after, modified, err = m.applyBelow(after, c, c.parts, q)
		}
		if err != nil {
			return nil, false, err
		}
		changed = changed || modified
	}
	if !changed {
		return before, false, nil
	}
	return after, true, nil
}

// applyHere changes one field of d in place.
func (m *Modifiers) applyHere(d bson.D, c *change, field string, q Selection) (bson.D, bool, error) {
	i := bsonval.FieldIndex(d, field)
	var old any = bsonval.Missing{}
	if i >= 0 {
		old = d[i].Value
	}
	value, err := c.operator.compute(m, c, old, q.Env)
	if err != nil {
		return nil, false, err
	}
	switch {
	case bsonval.IsMissing(value) && i < 0:
		return d, false, nil
	case bsonval.IsMissing(value):
		return slices.Delete(d, i, i+1), true, nil
	case i < 0:
		i, d = len(d), append(d, bson.E{Key: field})
	}
	modified := c.modifies(old, value)
	if modified {
		m.recordWrite(c, old, value)
	}
	d[i].Value = value
	if m.Before50 && modified {
		err = checkStorableField(d, i, c.path)
	}
	return d, modified, err
}

// applyAt applies a change at every path that its positional path resolved to.
func (m *Modifiers) applyAt(d bson.D, c *change, paths [][]string, q Selection) (bson.D, bool, error) {
	var changed [][]string
	for _, parts := range paths {
		var modified bool
		var err error
		m.currentPath = parts
		if d, modified, err = m.applyBelow(d, c, parts, q); err != nil {
			return nil, false, err
		}
		if modified {
			changed = append(changed, parts)
		}
	}
	if len(paths) > 1 && len(changed) > 0 {
		m.recordElements(paths, changed)
	}
	return d, len(changed) > 0, nil
}

// applyBelow changes a nested field. It modifies d in place and copies the inner document.
func (m *Modifiers) applyBelow(d bson.D, c *change, parts []string, q Selection) (bson.D, bool, error) {
	i := bsonval.FieldIndex(d, parts[0])
	if i < 0 {
		if !c.operator.creates {
			return d, false, nil
		}
		value, modified, err := m.applyInside(bson.D{}, c, parts[0], parts[1:], q)
		if err != nil || !modified {
			return d, false, err
		}
		return append(d, bson.E{Key: parts[0], Value: value}), true, nil
	}
	value, modified, err := m.applyInside(d[i].Value, c, parts[0], parts[1:], q)
	if err != nil || !modified {
		return d, false, err
	}
	d[i].Value = value
	return d, true, nil
}

// applyInside returns a changed copy of an intermediate value on the path.
func (m *Modifiers) applyInside(v any, c *change, name string, parts []string, q Selection) (any, bool, error) {
	switch v := v.(type) {
	case bson.D:
		inner := append(make(bson.D, 0, len(v)+1), v...)
		if len(parts) == 1 {
			return asAny(m.applyHere(inner, c, parts[0], q))
		}
		return asAny(m.applyBelow(inner, c, parts, q))
	case bson.A:
		return m.applyInArray(v, c, name, parts, q)
	}
	return v, false, m.nonViablePath(v, c, name, parts[0])
}

// nonViablePath returns the error for a path that continues past a value without fields. Of the
// operators that create nothing, only $unset tolerates that. Source:
// src/mongo/db/update/modifier_node.cpp, allowNonViablePath;
// src/mongo/db/update/update_leaf_node.cpp, checkViability.
func (m *Modifiers) nonViablePath(v any, c *change, name, next string) error {
	switch {
	case c.operator.creates:
		return mongoerr.New(mongoerr.PathNotViable, "Cannot create field '%s' in element {%s: %s}", next, name, bsonval.Format(v))
	case c.operator.name == "$unset":
		return nil
	}
	return mongoerr.New(mongoerr.PathNotViable, "Cannot use the part (%s) of (%s) to traverse the element ({%s: %s})",
		next, strings.Join(m.currentPath, "."), name, bsonval.Format(v))
}

func asAny(d bson.D, modified bool, err error) (any, bool, error) { return d, modified, err }

// maxPadding is how far beyond its end an array may be written. Source: the server's
// kMaxPaddingAllowed.
const maxPadding = 1500000

func (m *Modifiers) applyInArray(a bson.A, c *change, name string, parts []string, q Selection) (any, bool, error) {
	i, numeric := bsonval.ArrayIndex(parts[0])
	if !numeric {
		return a, false, m.nonViablePath(a, c, name, parts[0])
	}
	if i >= len(a) && !c.operator.creates {
		return a, false, nil
	}
	if i-len(a) > maxPadding {
		return nil, false, mongoerr.New(mongoerr.BadValue,
			"cannot apply the update because it would pad an array by more than %d elements", maxPadding)
	}
	copied := append(make(bson.A, 0, max(len(a), i+1)), a...)
	var old any = bsonval.Missing{}
	if i < len(a) {
		old = a[i]
	}
	var value any
	var modified bool
	var err error
	if len(parts) == 1 {
		if value, err = c.operator.compute(m, c, old, q.Env); bsonval.IsMissing(value) {
			value = nil // $unset sets an array element to null
		}
		if modified = c.modifies(old, value); modified {
			m.recordWrite(c, old, value)
		}
		if m.Before50 && modified && err == nil {
			err = CheckStorable(value, c.path)
		}
	} else {
		if bsonval.IsMissing(old) {
			old = bson.D{}
		}
		value, modified, err = m.applyInside(old, c, parts[0], parts[1:], q)
	}
	if err != nil || !modified {
		return a, false, err
	}
	if i >= len(a) {
		m.recordPadding(len(parts))
	}
	for len(copied) <= i {
		copied = append(copied, nil)
	}
	copied[i] = value
	return copied, true, nil
}

// modifies reports whether the server counts the write as a modification. That includes a $push
// that sorts, or whose new elements $slice drops.
func (c *change) modifies(old, value any) bool {
	pushes := c.operator.name == "$push" && (len(c.push.each) > 0 || c.push.sort != nil)
	return c.operator.always || pushes || !bsonval.Identical(old, value)
}
