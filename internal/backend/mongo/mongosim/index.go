package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
)

// indexSpec is a compiled index definition. It is immutable.
type indexSpec struct {
	store.Index
	fields  []bsonval.KeyField
	partial *matcher.Node
	kind    string // see indexKind
	// collation is nil if the keys hold the text itself.
	collation   *bsonval.Collation
	description bson.D // for listIndexes
}

// index is one index of a collection.
type index struct {
	*indexSpec
	entries sortedEntries
	// multikey is set once a document has an array in an indexed field. As on a server, it is never
	// cleared.
	multikey bool
	buffer   []byte // for encoding keys
}

func newIndex(definition store.Index) *index { return &index{indexSpec: newIndexSpec(definition)} }

// newIndexSpec compiles a validated definition.
func newIndexSpec(definition store.Index) *indexSpec {
	x := &indexSpec{Index: definition, fields: bsonval.FieldsOf(definition.Keys), description: slices.Clip(describeIndex(definition))}
	x.kind = indexKind(definition.Keys)
	if definition.Partial != nil {
		partial, err := matcher.Parse(definition.Partial)
		if err != nil {
			panic("mongosim: an index has a partial filter that was not checked: " + err.Error())
		}
		x.partial = &partial
	}
	if definition.Options != nil {
		var err error
		if x.collation, err = indexCollation(definition.Options); err != nil {
			panic("mongosim: an index has a collation that was not checked: " + err.Error())
		}
	}
	return x
}

func (x *index) isID() bool { return x.Name == "_id_" }

func (x *index) unique() bool { return x.Unique || x.isID() }

// covers reports whether a partial index holds the document.
func (x *index) covers(d bson.D) bool {
	if x.partial == nil {
		return true
	}
	ok, err := x.partial.Matches(d, nil) // matcher.CheckPartial rejects filters that need an Env
	return ok && err == nil
}

// affectedBy reports whether a change of the named top-level fields can change a document's keys.
func (x *index) affectedBy(changed []string) bool {
	if x.partial != nil {
		return true
	}
	for i := range x.fields {
		if slices.Contains(changed, x.fields[i].Components[0]) {
			return true
		}
	}
	return false
}

// appendChanged appends the top-level fields that may differ between two versions. It compares by
// position, so it lists too many when fields were removed or moved, but never too few.
func appendChanged(names []string, before, after bson.D) []string {
	for i := range max(len(before), len(after)) {
		switch {
		case i >= len(before):
			names = append(names, after[i].Key)
		case i >= len(after):
			names = append(names, before[i].Key)
		case before[i].Key != after[i].Key:
			names = append(names, before[i].Key, after[i].Key)
		case !bsonval.Identical(before[i].Value, after[i].Value):
			names = append(names, before[i].Key)
		}
	}
	return names
}

func (x *index) add(r *record, keys keySet) {
	if keys.more != nil {
		x.multikey = true
	}
	keys.each(func(key string) { x.entries.insert(entry{key, r}) })
}

func (x *index) drop(r *record, keys keySet) {
	keys.each(func(key string) { x.entries.remove(entry{key, r}) })
}

// move replaces a record's keys.
func (x *index) move(r *record, before, after keySet) {
	if before.single() && after.single() {
		x.entries.move(entry{before.first, r}, entry{after.first, r})
		return
	}
	x.drop(r, before)
	x.add(r, after)
}

// containsKey reports whether a record other than self has the key.
func (x *index) containsKey(key string, self *record) bool {
	for p := x.entries.seek(key); ; p = x.entries.next(p) {
		e, ok := x.entries.at(p)
		if !ok || e.key != key {
			return false
		}
		if e.record != self {
			return true
		}
	}
}

// keysOf returns the document's keys in the index, sorted and deduplicated.
func (x *index) keysOf(d bson.D) (keySet, error) {
	if !x.covers(d) {
		return keySet{}, nil
	}
	if x.kind != "" {
		return keySet{}, x.checkIndexable(d)
	}
	if x.collation != nil {
		d = x.collation.Document(d)
	}
	key, single := bsonval.AppendSingleKey(slices.Grow(x.buffer[:0], bsonval.KeyCapacity), d, x.fields)
	if single {
		x.buffer = key
		if x.Sparse && !x.hasIndexedField(d) {
			return keySet{}, nil
		}
		return keySet{first: string(key)}, nil
	}
	x.multikey = true
	rows, err := bsonval.IndexRows(d, x.fields)
	if err != nil || x.Sparse && !x.hasIndexedField(d) {
		return keySet{}, err
	}
	keys := make([]string, len(rows))
	for i := range rows {
		keys[i] = string(bsonval.EncodeRow(nil, rows[i], x.fields))
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	return keySet{first: keys[0], more: keys[1:]}, nil
}

// hasIndexedField reports whether d has any field of the index. A sparse index skips other
// documents. Source: manual, "Sparse Indexes".
func (x *index) hasIndexedField(d bson.D) bool {
	for i := range x.fields {
		f := &x.fields[i]
		n := matcher.NewCondition(f.Path, matcher.OpExists, nil)
		if exists, _ := n.Matches(d, nil); exists {
			return true
		}
	}
	return false
}

// valuesOf returns the values that make up one of the document's keys.
func (x *index) valuesOf(d bson.D, key string) []any {
	rows, _ := bsonval.IndexRows(d, x.fields)
	for _, row := range rows {
		if string(bsonval.EncodeRow(nil, row, x.fields)) == key {
			return row
		}
	}
	return nil
}
