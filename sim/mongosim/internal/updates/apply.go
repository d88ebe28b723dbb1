package updates

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/mongoerr"
)

func (m *Modifiers) Apply(before bson.D, q Selection, inserting bool) (bson.D, bool, error) {
	m.before, m.Whole = before, nil
	var places [][][]string // by change
	if m.positional {
		var err error
		if places, err = m.places(before, q, inserting); err != nil {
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
		var did bool
		var err error
		switch {
		case len(c.parts) == 1:
			m.place = c.parts
			after, did, err = m.applyHere(after, c, c.parts[0], q)
		case c.positional:
			after, did, err = m.applyAt(after, c, places[i], q)
		default:
			m.place = c.parts
			after, did, err = m.applyBelow(after, c, c.parts, q)
		}
		if err != nil {
			return nil, false, err
		}
		changed = changed || did
	}
	if !changed {
		return before, false, nil
	}
	return after, true, nil
}

// applyHere changes one field of a document that it may write to.
func (m *Modifiers) applyHere(d bson.D, c *change, field string, q Selection) (bson.D, bool, error) {
	i := bsonval.Position(d, field)
	var old any = bsonval.Missing{}
	if i >= 0 {
		old = d[i].Value
	}
	value, err := c.operator.compute(m, c, old, q.At)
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
	did := c.modifies(old, value)
	if did {
		m.wrote(c, old, value)
	}
	d[i].Value = value
	if m.Before50 && did {
		err = storableField(d, i, c.path)
	}
	return d, did, err
}

// applyAt changes a field in all the places that a positional path stands for.
func (m *Modifiers) applyAt(d bson.D, c *change, places [][]string, q Selection) (bson.D, bool, error) {
	var changed [][]string
	for _, parts := range places {
		var did bool
		var err error
		m.place = parts
		if d, did, err = m.applyBelow(d, c, parts, q); err != nil {
			return nil, false, err
		}
		if did {
			changed = append(changed, parts)
		}
	}
	if len(places) > 1 && len(changed) > 0 {
		m.wroteElements(places, changed)
	}
	return d, len(changed) > 0, nil
}

// applyBelow changes a field of a document inside a document that it may write to; the inner one is
// copied.
func (m *Modifiers) applyBelow(d bson.D, c *change, parts []string, q Selection) (bson.D, bool, error) {
	i := bsonval.Position(d, parts[0])
	if i < 0 {
		if !c.operator.creates {
			return d, false, nil
		}
		value, did, err := m.applyInside(bson.D{}, c, parts[0], parts[1:], q)
		if err != nil || !did {
			return d, false, err
		}
		return append(d, bson.E{Key: parts[0], Value: value}), true, nil
	}
	value, did, err := m.applyInside(d[i].Value, c, parts[0], parts[1:], q)
	if err != nil || !did {
		return d, false, err
	}
	d[i].Value = value
	return d, true, nil
}

// applyInside returns a changed copy of a value that lies on the way.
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
	return v, false, m.endsAt(v, c, name, parts[0])
}

// endsAt is the error of a path that goes on beyond a value without fields. Of the operators that
// create nothing, only $unset does not mind. Source: src/mongo/db/update/modifier_node.cpp,
// allowNonViablePath; src/mongo/db/update/update_leaf_node.cpp, checkViability.
func (m *Modifiers) endsAt(v any, c *change, name, next string) error {
	switch {
	case c.operator.creates:
		return mongoerr.New(mongoerr.PathNotViable, "Cannot create field '%s' in element {%s: %s}", next, name, bsonval.Format(v))
	case c.operator.name == "$unset":
		return nil
	}
	return mongoerr.New(mongoerr.PathNotViable, "Cannot use the part (%s) of (%s) to traverse the element ({%s: %s})",
		next, strings.Join(m.place, "."), name, bsonval.Format(v))
}

func asAny(d bson.D, did bool, err error) (any, bool, error) { return d, did, err }

// maxPadding is how far beyond its end an array may be written. Source: the server's
// kMaxPaddingAllowed.
const maxPadding = 1500000

func (m *Modifiers) applyInArray(a bson.A, c *change, name string, parts []string, q Selection) (any, bool, error) {
	i, numeric := bsonval.ArrayIndex(parts[0])
	if !numeric {
		return a, false, m.endsAt(a, c, name, parts[0])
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
	var did bool
	var err error
	if len(parts) == 1 {
		if value, err = c.operator.compute(m, c, old, q.At); bsonval.IsMissing(value) {
			value = nil // $unset of an array's element leaves null in its place
		}
		if did = c.modifies(old, value); did {
			m.wrote(c, old, value)
		}
		if m.Before50 && did && err == nil {
			err = Storable(value, c.path)
		}
	} else {
		if bsonval.IsMissing(old) {
			old = bson.D{}
		}
		value, did, err = m.applyInside(old, c, parts[0], parts[1:], q)
	}
	if err != nil || !did {
		return a, false, err
	}
	if i >= len(a) {
		m.wroteBeyond(len(parts))
	}
	for len(copied) <= i {
		copied = append(copied, nil)
	}
	copied[i] = value
	return copied, true, nil
}

// modifies reports whether a server counts the write. It does for a $push that sorts, or whose
// elements $slice drops again.
func (c *change) modifies(old, value any) bool {
	pushes := c.operator.name == "$push" && (len(c.push.each) > 0 || c.push.sort != nil)
	return c.operator.always || pushes || !bsonval.Identical(old, value)
}
