package updates

import (
	"slices"
	"strconv"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/sim/mongosim/internal/bsonval"
)

// What an event tells of an update is what the server's oplog has of it. An update operator writes
// there what it has written (src/mongo/db/update/modifier_node.cpp, logUpdate). Of a pipeline, what
// differs is written, or the new document if that is shorter: then the event is a replacement
// (src/mongo/db/update/pipeline_executor.cpp, document_diff_calculator.cpp).

// describeUpdate returns an event's updateDescription, or nil if the server logs a replacement.
func Describe(before, after bson.D, whole [][]string, piped, expanded bool) bson.D {
	d := difference{
		updated: bson.D{}, removed: bson.A{}, truncated: bson.A{}, paths: bson.D{},
		piped: piped, whole: whole,
	}
	if bytes := d.documents(nil, before, after); piped && bytes+sizeOfDelta >= bsonval.Size(after) {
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

// sizeOfDelta is what an entry of the oplog has around a difference. Source:
// src/mongo/db/update/update_oplog_entry_serialization.h.
const sizeOfDelta = 15

type difference struct {
	updated   bson.D
	removed   bson.A
	truncated bson.A
	// paths spells out the paths that dots or numbers in names make ambiguous.
	paths bson.D
	piped bool       // the update was a pipeline
	whole [][]string // what operators have written as a whole
}

// wrote remembers that an operator has written a whole document or array over another. Only what
// $push appends is logged by itself, and since MongoDB 8.0 what $addToSet does.
func (m *Modifiers) wrote(c *change, old, value any) {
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
	m.Whole = append(m.Whole, slices.Clone(m.place))
}

// appends reports whether $push has only added to the end of an array.
func (p *pushOptions) appends(before, after int) bool {
	return before > 0 && p.sort == nil && after == before+len(p.each) &&
		(p.position == nil || *p.position > int64(before))
}

// wroteElements remembers what a server logs if a path stood for several elements of an array: the
// whole array, or the only element that has changed. Source:
// src/mongo/db/update/update_array_node.cpp.
func (m *Modifiers) wroteElements(places, changed [][]string) {
	at := 0
	for !slices.ContainsFunc(places, func(place []string) bool { return place[at] != places[0][at] }) {
		at++
	}
	if !slices.ContainsFunc(changed, func(place []string) bool { return place[at] != changed[0][at] }) {
		at++
	}
	m.Whole = append(m.Whole, slices.Clone(changed[0][:at]))
}

// below returns a path with one component more. The components are strings, or int32 for places in
// arrays.
func below(path []any, component any) []any { return append(path[:len(path):len(path)], component) }

// name joins a path, and remembers it if it can be misread. Source: manual, "update Event",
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
	if place, is := component.(int32); is {
		return strconv.Itoa(int(place))
	}
	return component.(string)
}

// documents lists what differs between two documents. It returns how long a server takes that to be
// in its oplog, where updated, inserted and removed fields have a section each. Fields that have
// moved are inserted again.
func (d *difference) documents(path []any, before, after bson.D) int {
	bytes, updates, inserts := 5, 0, 0
	const section = 8
	var gone []string
	for len(before) > 0 && len(after) > 0 {
		switch old, field := before[0], after[0]; {
		case old.Key != field.Key:
			gone = append(gone, old.Key)
			before = before[1:]
			continue
		case !bsonval.Identical(old.Value, field.Value):
			n, nested := d.value(below(path, field.Key), old.Value, field.Value)
			if bytes += 2 + len(field.Key) + n; nested {
				bytes++
			} else {
				updates = section
			}
		}
		before, after = before[1:], after[1:]
	}
	for _, field := range before {
		gone = append(gone, field.Key)
	}
	for _, field := range after {
		d.updated = append(d.updated, bson.E{Key: d.name(below(path, field.Key)), Value: field.Value})
		bytes, inserts = bytes+2+len(field.Key)+bsonval.ValueSize(field.Value), section
		gone = slices.DeleteFunc(gone, func(name string) bool { return name == field.Key })
	}
	for _, name := range gone {
		d.removed = append(d.removed, d.name(below(path, name)))
		bytes += 3 + len(name)
	}
	return bytes + updates + inserts + min(len(gone), 1)*section
}

// value tells of a value that differs, from the inside (nested) or as a whole.
func (d *difference) value(path []any, before, after any) (bytes int, nested bool) {
	rest := *d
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
	if nested && (!d.piped || bytes < bsonval.ValueSize(after)) {
		return bytes, true
	}
	*d = rest
	d.updated = append(d.updated, bson.E{Key: d.name(path), Value: after})
	return bsonval.ValueSize(after), false
}

// isWhole reports whether an operator has written the value at the path.
func (d *difference) isWhole(path []any) bool {
	return slices.ContainsFunc(d.whole, func(whole []string) bool {
		return slices.EqualFunc(whole, path, func(part string, component any) bool { return part == partOf(component) })
	})
}

// arrays is documents for the elements of arrays, which are named by their places. Of those that
// are missing at the end, the new length tells.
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
			n, _ := d.value(below(path, int32(i)), old, element)
			bytes += 3 + bsonval.Digits(i) + n
		}
	}
	return bytes
}

// isPadding reports whether a new element only fills the gap before one that an operator has set.
func (d *difference) isPadding(path []any, i int, old any) bool {
	return bsonval.IsMissing(old) && d.isWhole(below(path, padded)) && !d.isWhole(below(path, int32(i)))
}

// padded, after the path of an array in Detail.Whole, says that its new elements are listed there
// one by one. No update path has an empty component.
const padded = ""

// wroteBeyond remembers an element that was set past the end of an array. rest is the length of
// the path from that element on.
func (m *Modifiers) wroteBeyond(rest int) {
	element := m.place[:len(m.place)-rest+1]
	m.Whole = append(m.Whole, slices.Clone(element), append(slices.Clone(element[:len(element)-1]), padded))
}
