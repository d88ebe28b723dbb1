package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// catalog is a set of databases with their collections, in the order in which they were created.
type catalog struct{ databases []*database }

type database struct {
	name        string
	collections []*collection
}

// lookup returns the collection, or nil.
func (c *catalog) lookup(name, wanted string) *collection {
	for _, d := range c.databases {
		if d.name != name {
			continue
		}
		for _, found := range d.collections {
			if found.name == wanted {
				return found
			}
		}
	}
	return nil
}

// collections returns the collections of a database. They must not be changed.
func (c *catalog) collections(name string) []*collection {
	for _, d := range c.databases {
		if d.name == name {
			return d.collections
		}
	}
	return nil
}

// add registers a collection whose name is not in use.
func (c *catalog) add(added *collection) {
	i := slices.IndexFunc(c.databases, func(d *database) bool { return d.name == added.database })
	if i < 0 {
		i, c.databases = len(c.databases), append(c.databases, &database{name: added.database})
	}
	c.databases[i].collections = append(c.databases[i].collections, added)
}

// remove deletes a collection, and its database if that is then empty.
func (c *catalog) remove(removed *collection) {
	for i, d := range c.databases {
		if d.name != removed.database {
			continue
		}
		d.collections = slices.DeleteFunc(d.collections, func(o *collection) bool { return o == removed })
		if len(d.collections) == 0 {
			c.databases = slices.Delete(c.databases, i, i+1)
		}
		return
	}
}

// clone returns an independent copy of the collection. The documents are immutable, and shared.
func (c *collection) clone() *collection {
	out := &collection{
		database: c.database, name: c.name, seed: c.seed, size: c.size, sequence: c.sequence, dataSize: c.dataSize, settings: c.settings,
		indexes: make([]*index, len(c.indexes)),
	}
	copies := make([]record, c.size)
	i := 0
	for r := c.first; r != nil; r = r.next {
		copied := &copies[i]
		*copied = record{document: r.document, keys: slices.Clone(r.keys), sequence: r.sequence, tiebreak: r.tiebreak, previous: out.last}
		if out.last == nil {
			out.first = copied
		} else {
			out.last.next = copied
		}
		out.last, r.counterpart = copied, copied
		i++
	}
	for i, x := range c.indexes {
		copied := *x
		copied.buffer, copied.entries = nil, x.entries.clone()
		out.indexes[i] = &copied
	}
	for r := c.first; r != nil; r = r.next {
		r.counterpart = nil
	}
	return out
}

// clone copies the entries, pointing each at the counterpart of its record.
func (s *sortedEntries) clone() sortedEntries {
	out := sortedEntries{size: s.size, blocks: make([][]entry, len(s.blocks))}
	for i, block := range s.blocks {
		copied := make([]entry, len(block))
		for j, e := range block {
			copied[j] = entry{e.key, e.record.counterpart}
		}
		out.blocks[i] = copied
	}
	return out
}

// apply replays an oplog entry from another member or from a transaction.
func (c *catalog) apply(e *Entry, seed uint64) error {
	target := c.lookup(e.Database, e.Collection)
	if target == nil && e.Operation != Create && e.Operation != Insert {
		if e.ID == nil {
			return nil // the entry is for a dropped collection, or a whole database
		}
		return mongoerr.New(mongoerr.NamespaceNotFound, "no collection %s.%s for an entry of the oplog", e.Database, e.Collection)
	}
	switch e.Operation {
	case Create:
		if target == nil {
			created := newCollection(e.Database, e.Collection, seed)
			if e.Detail != nil {
				created.configure(e.Detail.Settings)
			}
			c.add(created)
		}
	case Insert:
		if target == nil {
			target = newCollection(e.Database, e.Collection, seed)
			c.add(target)
		}
		return target.insert(e.After)
	case Update, Replace:
		return target.replace(target.byID(e.ID), e.After)
	case Delete:
		target.remove(target.byID(e.ID))
	case CreateIndexes:
		for _, definition := range e.Detail.Indexes {
			if err := target.buildIndex(newIndex(definition)); err != nil {
				return err
			}
		}
	case DropIndexes:
		for _, definition := range e.Detail.Indexes {
			target.dropIndex(definition.Name)
		}
	case Modify:
		target.settings = e.Detail.Settings
		for _, definition := range e.Detail.Indexes {
			target.modifyIndex(definition)
		}
	case Drop:
		c.remove(target)
	case Rename:
		c.rename(target, e.Detail.Database, e.Detail.Collection)
	}
	return nil
}

// undo reverts a document write, or the creation of a collection or index.
func (c *catalog) undo(e *Entry) error {
	target := c.lookup(e.Database, e.Collection)
	if target == nil {
		return nil
	}
	switch e.Operation {
	case Insert:
		target.remove(target.byID(e.ID))
	case Update, Replace:
		return target.replace(target.byID(e.ID), e.Before)
	case Delete:
		if e.Overwritten {
			return target.restoreEvicted(e.Before)
		}
		return target.insert(e.Before)
	case Create:
		c.remove(target)
	case CreateIndexes:
		for _, definition := range e.Detail.Indexes {
			target.dropIndex(definition.Name)
		}
	}
	return nil
}

func (c *catalog) rename(target *collection, database, name string) {
	if replaced := c.lookup(database, name); replaced != nil {
		c.remove(replaced)
	}
	c.remove(target)
	target.database, target.name = database, name
	c.add(target)
}

// settings are the modelled options of a collection.
type settings struct {
	// recordPreImages lets change streams show documents as they were before a change.
	recordPreImages bool
	view            *viewDefinition // nil for a collection
	capped          *cappedLimits   // nil if not capped
	validator       *validator      // nil if none
	collation       bson.D          // default for operations that specify none
	// document is what listCollections shows as options.
	document bson.D
}

// configure applies the settings to a new collection.
func (c *collection) configure(given settings) {
	if c.settings = given; given.capped != nil {
		c.seed = 0 // capped collections keep insertion order
	}
}

// Handle identifies one collection, as an open cursor does. A collection created later under the
// same name is a different one.
type Handle struct{ collection *collection }

// Handle returns a handle to the named collection, or nil if it does not exist.
func (s *Server) Handle(database, name string) *Handle {
	if c := s.catalog.lookup(database, name); c != nil {
		return &Handle{c}
	}
	return nil
}

// Namespace returns the current name of the handle's collection, or "" if it was dropped.
func (s *Server) Namespace(h *Handle) string {
	c := h.collection
	if s.catalog.lookup(c.database, c.name) != c {
		return ""
	}
	return c.namespace()
}
