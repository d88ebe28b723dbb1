package updates

import (
	"slices"
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// A change event describes an update as the oplog records it. An update operator logs what it wrote
// (src/mongo/db/update/modifier_node.cpp, logUpdate). A pipeline logs a diff, or the new document
// if that is smaller, in which case the event is a replacement
// (src/mongo/db/update/pipeline_executor.cpp, document_diff_calculator.cpp).

// Describe returns an event's updateDescription, or nil if the server logs a replacement.
func Describe(before, after bson.D, whole [][]string, isPipeline, expanded bool) bson.D {
	d := difference{
		updated: bson.D{}, removed: bson.A{}, truncated: bson.A{}, paths: bson.D{},
		isPipeline: isPipeline, whole: whole,
	}
	if bytes := d.documents(nil, before, after); isPipeline && bytes+deltaOverhead >= bsonval.Size(after) {
		return nil
	}
	out := bson.D{
		{Key: "updatedFields", Value: d.updated}, {Key: "removedFields", Value: d.removed},
		{Key: "truncatedArrays", Value: d.truncated},
	}
	if expanded {
		out = append(out, bson.E{Key: "disambiguatedPaths", Value: d.paths})
	}
	return out
}

// deltaOverhead is the size of an oplog entry's envelope around a diff. Source:
// src/mongo/db/update/update_oplog_entry_serialization.h.
const deltaOverhead = 15

type difference struct {
	updated   bson.D
	removed   bson.A
	truncated bson.A
	// paths disambiguates the paths whose field names contain dots or are numeric.
	paths      bson.D
	isPipeline bool       // the update was a pipeline
	whole      [][]string // paths that operators wrote as a whole
}

// recordWrite records that an operator overwrote a whole document or array. Appended elements are
// logged individually only for $push and, since MongoDB 8.0, $addToSet.
func (m *Modifiers) recordWrite(c *change, old, value any) {
	switch value := value.(type) {
	case bson.D:
		if _, same := old.(bson.D); !same {
			return
		}
	case bson.A:
		old, same := old.(bson.A)
		if !same || c.operator.name == "$addToSet" && !m.Before80 ||
			c.operator.name == "$push" && c.push.appends(len(old), len(value)) {
			return
		}
	default:
		return
	}
	m.Whole = append(m.Whole, slices.Clone(m.currentPath))
}

// appends reports whether $push has only added to the end of an array.
func (p *pushOptions) appends(before, after int) bool {
	return before > 0 && p.sort == nil && after == before+len(p.each) &&
		(p.position == nil || *p.position > int64(before))
}

// recordElements records what the server logs when a path resolved to several array elements: the
// whole array, or the element if only one changed. Source:
// src/mongo/db/update/update_array_node.cpp.
func (m *Modifiers) recordElements(paths, changed [][]string) {
	depth := 0
	for !slices.ContainsFunc(paths, func(path []string) bool { return path[depth] != paths[0][depth] }) {
		depth++
	}
	if !slices.ContainsFunc(changed, func(path []string) bool { return path[depth] != changed[0][depth] }) {
		depth++
	}
	m.Whole = append(m.Whole, slices.Clone(changed[0][:depth]))
}

// childPath returns a copy of path with one more component: a string, or an int32 array index.
func childPath(path []any, component any) []any { return append(path[:len(path):len(path)], component) }

// name joins a path, and records it if it is ambiguous. Source: manual, "update Event",
// disambiguatedPaths.
func (d *difference) name(path []any) string {
	parts, ambiguous := make([]string, len(path)), false
	for i, component := range path {
		parts[i] = partOf(component)
		if c, is := component.(string); is {
			_, numeric := bsonval.ArrayIndex(c)
			ambiguous = ambiguous || numeric && i > 0 || strings.Contains(c, ".")
		}
	}
	joined := strings.Join(parts, ".")
	if ambiguous {
		d.paths = append(d.paths, bson.E{Key: joined, Value: bson.A(path)})
	}
	return joined
}

func partOf(component any) string {
	if index, is := component.(int32); is {
		return strconv.Itoa(int(index))
	}
	return component.(string)
}

// documents records the differences between two documents. It returns the size of the diff in the
// oplog, where updated, inserted and removed fields each have a section. Moved fields count as
// inserted.
func (d *difference) documents(path []any, before, after bson.D) int {
	bytes, updates, inserts := 5, 0, 0
	const section = 8
	var removed []string
	for len(before) > 0 && len(after) > 0 {
		switch old, field := before[0], after[0]; {
		case old.Key != field.Key:
			removed = append(removed, old.Key)
			before = before[1:]
			continue
		case !bsonval.Identical(old.Value, field.Value):
			n, nested := d.value(childPath(path, field.Key), old.Value, field.Value)
			if bytes += 2 + len(field.Key) + n; nested {
				bytes++
			} else {
				updates = section
			}
		}
		before, after = before[1:], after[1:]
	}
	for _, field := range before {
		removed = append(removed, field.Key)
	}
	for _, field := range after {
		d.updated = append(d.updated, bson.E{Key: d.name(childPath(path, field.Key)), Value: field.Value})
		bytes, inserts = bytes+2+len(field.Key)+bsonval.ValueSize(field.Value), section
		removed = slices.DeleteFunc(removed, func(name string) bool { return name == field.Key })
	}
	for _, name := range removed {
		d.removed = append(d.removed, d.name(childPath(path, name)))
		bytes += 3 + len(name)
	}
	return bytes + updates + inserts + min(len(removed), 1)*section
}

// value records a changed value, either as a nested diff or as a whole.
func (d *difference) value(path []any, before, after any) (bytes int, nested bool) {
	saved := *d
	if !d.isWhole(path) {
		switch y := after.(type) {
		case bson.D:
			if x, ok := before.(bson.D); ok {
				bytes, nested = d.documents(path, x, y), true
			}
		case bson.A:
			if x, ok := before.(bson.A); ok {
				bytes, nested = d.arrays(path, x, y), true
			}
		}
	}
	if nested && (!d.isPipeline || bytes < bsonval.ValueSize(after)) {
		return bytes, true
	}
	*d = saved
	d.updated = append(d.updated, bson.E{Key: d.name(path), Value: after})
	return bsonval.ValueSize(after), false
}

// isWhole reports whether an operator has written the value at the path.
func (d *difference) isWhole(path []any) bool {
	return slices.ContainsFunc(d.whole, func(whole []string) bool {
		return slices.EqualFunc(whole, path, func(part string, component any) bool { return part == partOf(component) })
	})
}

// arrays records the differences between two arrays, by index. Elements removed from the end are
// recorded as a new length.
func (d *difference) arrays(path []any, before, after bson.A) int {
	bytes := 9
	if len(after) < len(before) {
		d.truncated = append(d.truncated, bson.D{{Key: "field", Value: d.name(path)}, {Key: "newSize", Value: int32(len(after))}})
		bytes += 7
	}
	for i, element := range after {
		var old any = bsonval.Missing{}
		if i < len(before) {
			old = before[i]
		}
		if !d.isPadding(path, i, old) && !bsonval.Identical(old, element) {
			n, _ := d.value(childPath(path, int32(i)), old, element)
			bytes += 3 + bsonval.Digits(i) + n
		}
	}
	return bytes
}

// isPadding reports whether a new element only fills the gap before one that an operator has set.
func (d *difference) isPadding(path []any, i int, old any) bool {
	return bsonval.IsMissing(old) && d.isWhole(childPath(path, padded)) && !d.isWhole(childPath(path, int32(i)))
}

// padded, after an array's path in Modifiers.Whole, marks that its new elements are listed
// individually. It is unambiguous, because no update path has an empty component.
const padded = ""

// recordPadding records an element that was set past the end of an array. rest is the length of the
// path from that element on.
func (m *Modifiers) recordPadding(rest int) {
	element := m.currentPath[:len(m.currentPath)-rest+1]
	m.Whole = append(m.Whole, slices.Clone(element), append(slices.Clone(element[:len(element)-1]), padded))
}
