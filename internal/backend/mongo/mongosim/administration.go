package mongosim

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// Commands on databases, collections and indexes. Sources: the manual's pages on the commands of
// the same names.

// DatabaseNames returns the names of the databases, sorted as listDatabases sorts them.
func (s *Server) DatabaseNames() []string {
	var names []string
	for _, d := range s.catalog.databases {
		names = append(names, d.name)
	}
	slices.Sort(names)
	return names
}

// IndexCount returns the number of indexes of a collection, and whether the collection exists.
func (s *Server) IndexCount(caller Caller, database, collection string) (n int, exists bool) {
	_ = s.runAs(caller, false, func() error {
		if c := s.lookup(database, collection); c != nil {
			n, exists = len(c.indexes), true
		}
		return nil
	})
	return n, exists
}

// Indexes describes the indexes of a collection other than that of _id, as listIndexes does.
func (s *Server) Indexes(database, collection string) (all []bson.D) {
	c := s.catalog.lookup(database, collection)
	if c == nil {
		return nil
	}
	for _, x := range c.indexes {
		if !x.isID() {
			all = append(all, x.description)
		}
	}
	return all
}

// SizeOf returns the total size in bytes of the documents in a database.
func (s *Server) SizeOf(database string) (bytes int64) {
	for _, c := range s.catalog.collections(database) {
		for r := c.first; r != nil; r = r.next {
			bytes += int64(bsonval.Size(r.document))
		}
	}
	return bytes
}

// Count returns the number of documents in a collection from its metadata, ignoring transactions
// and snapshots.
func (s *Server) Count(database, collection string) int {
	if c := s.catalog.lookup(database, collection); c != nil {
		return c.size
	}
	return 0
}

func (s *Server) listCollections(name string, request *Request) (store.Reply, error) {
	reply := store.Reply{Documents: []bson.D{}}
	filter, err := bsonval.NormalizeDocument(request.Filter)
	if err != nil {
		return reply, err
	}
	n, err := matcher.Parse(filter)
	if err != nil {
		return reply, err
	}
	for _, c := range s.catalog.collections(name) {
		document := bson.D{{Key: "name", Value: c.name}, {Key: "type", Value: "collection"}}
		if c.settings.view != nil {
			document[1].Value = "view"
		}
		if len(c.settings.document) > 0 {
			document = append(document, bson.E{Key: "options", Value: c.settings.document})
		}
		if ok, err := n.Matches(document, s.moment()); err != nil {
			return reply, err
		} else if ok {
			reply.Documents = append(reply.Documents, document)
		}
	}
	return reply, nil
}

// CreateWith creates a collection or view with options, which listCollections then shows. The model
// implements changeStreamPreAndPostImages, views, capped collections, validators and collations;
// the caller must reject other options that affect behaviour. Since MongoDB 7.0, it succeeds if the
// collection exists with the same options.
func (s *Server) CreateWith(caller Caller, database, name string, options bson.D) error {
	return s.runAs(caller, true, func() error {
		if err := checkDatabase(database); err != nil {
			return err
		}
		if err := checkCollection(database, name); err != nil {
			return err
		}
		if err := checkWritable(database, name); err != nil {
			return err
		}
		canonical, err := bsonval.NormalizeDocument(options)
		if err != nil {
			return err
		}
		wanted, err := newSettings(canonical)
		if err != nil {
			return err
		}
		if c := s.lookup(database, name); c != nil {
			if caller.Transaction != nil { // source: manual, "Create Collections and Indexes in a Transaction"
				return mongoerr.New(mongoerr.NamespaceExists, "Collection %s.%s already exists.", database, name)
			}
			if s.isBefore(V70) {
				return alreadyExists(c)
			}
			if bsonval.IdenticalDocuments(c.settings.document, wanted.document) {
				return nil
			}
			return mongoerr.New(mongoerr.NamespaceExists, "namespace %s.%s already exists, but with different options: %s",
				database, name, bsonval.Format(c.settings.document))
		}
		if err := s.checkView(database, name, wanted.view); err != nil {
			return err
		}
		s.createWith(database, name, wanted)
		return nil
	})
}

// alreadyExists is the error for creating an existing collection before MongoDB 7.0, whatever the
// options. Source: SERVER-60064.
func alreadyExists(c *collection) error {
	return mongoerr.New(mongoerr.NamespaceExists, "Collection already exists. NS: %s.%s", c.database, c.name)
}

func newSettings(document bson.D) (settings, error) {
	images, _ := bsonval.Get(document, "changeStreamPreAndPostImages").(bson.D)
	parsed := settings{document: document, recordPreImages: bsonval.Truthy(bsonval.Get(images, "enabled"))}
	var err error
	if parsed.view, err = parseView(document); err != nil {
		return parsed, err
	}
	if parsed.capped, parsed.document, err = parseCapped(document); err != nil {
		return parsed, err
	}
	if parsed.validator, err = parseValidator(document); err != nil {
		return parsed, err
	}
	return parsed, parsed.collate()
}

// Drop removes a collection with its indexes, and reports how many indexes it had and whether it
// existed. Change streams on it are invalidated.
func (s *Server) Drop(caller Caller, database, name string) (indexes int, existed bool, err error) {
	err = s.runAs(caller, true, func() error {
		c := s.catalog.lookup(database, name)
		if c == nil && s.isBefore(V70) {
			return mongoerr.New(mongoerr.NamespaceNotFound, "ns not found")
		}
		if c == nil {
			return nil
		}
		if err := s.checkNotInUse(c); err != nil {
			return err
		}
		indexes, existed = len(c.indexes), true
		s.drop(c)
		return nil
	})
	return indexes, existed, err
}

func (s *Server) drop(c *collection) {
	s.catalog.remove(c)
	s.log(Entry{Operation: Drop, Database: c.database, Collection: c.name})
}

// checkNotInUse returns ErrBlocked if another open transaction has used the collection.
func (s *Server) checkNotInUse(c *collection) error {
	for _, t := range s.open {
		if t != s.transaction && t.copies.lookup(c.database, c.name) != nil {
			return ErrBlocked
		}
	}
	return nil
}

// DropDatabase removes a database with its collections, and reports whether it existed.
func (s *Server) DropDatabase(caller Caller, name string) (existed bool, err error) {
	err = s.runAs(caller, true, func() error {
		collections := slices.Clone(s.catalog.collections(name))
		for _, c := range collections {
			if err := s.checkNotInUse(c); err != nil {
				return err
			}
		}
		for _, c := range collections {
			s.drop(c)
		}
		if existed = len(collections) > 0; existed {
			s.log(Entry{Operation: DropDatabase, Database: name})
		}
		return nil
	})
	return existed, err
}

// Rename renames a collection. With dropTarget, it replaces an existing target collection.
func (s *Server) Rename(caller Caller, database, name, toDatabase, to string, dropTarget bool) error {
	return s.runAs(caller, true, func() error {
		c := s.catalog.lookup(database, name)
		if c == nil {
			return mongoerr.New(mongoerr.NamespaceNotFound, "Source collection %s.%s does not exist", database, name)
		}
		if c.settings.view != nil {
			return viewNotSupported(c)
		}
		if err := checkCollection(toDatabase, to); err != nil {
			return err
		}
		if err := checkWritable(toDatabase, to); err != nil {
			return err
		}
		if database == toDatabase && name == to {
			return mongoerr.New(mongoerr.IllegalOperation, "Can't rename a collection to itself")
		}
		if err := s.checkNotInUse(c); err != nil {
			return err
		}
		target := s.catalog.lookup(toDatabase, to)
		if target != nil && !dropTarget {
			return mongoerr.New(mongoerr.NamespaceExists, "target namespace exists")
		}
		if target != nil {
			if err := s.checkNotInUse(target); err != nil {
				return err
			}
		}
		s.rename(c, toDatabase, to)
		return nil
	})
}

// rename moves c to the new name, replacing any collection of that name.
func (s *Server) rename(c *collection, database, name string) {
	e := Entry{Operation: Rename, Database: c.database, Collection: c.name, Detail: &Detail{Database: database, Collection: name}}
	e.Detail.Replaced = s.catalog.lookup(database, name) != nil
	s.catalog.rename(c, database, name)
	s.log(e)
}

// DropIndexes removes indexes by name or by key pattern. The name "*" removes all but the _id
// index. It returns the number of indexes before the drop.
func (s *Server) DropIndexes(caller Caller, database, name string, names []string, keys bson.D) (countBefore int, err error) {
	err = s.runAs(caller, true, func() error {
		c := s.catalog.lookup(database, name)
		if c == nil {
			return mongoerr.New(mongoerr.NamespaceNotFound, "ns not found %s.%s", database, name)
		}
		if c.settings.view != nil {
			return viewNotSupported(c)
		}
		if err := s.checkNotInUse(c); err != nil {
			return err
		}
		countBefore = len(c.indexes)
		dropped, err := c.chooseIndexes(names, keys)
		if err != nil {
			return err
		}
		for _, x := range dropped {
			c.dropIndex(x.Name)
		}
		if len(dropped) > 0 {
			s.log(Entry{Operation: DropIndexes, Database: database, Collection: name, Detail: &Detail{Indexes: dropped}})
		}
		return nil
	})
	return countBefore, err
}

func (c *collection) chooseIndexes(names []string, keys bson.D) (chosen []store.Index, err error) {
	if keys != nil {
		if keys, err = bsonval.NormalizeDocument(keys); err != nil {
			return nil, err
		}
		for _, x := range c.indexes {
			if bsonval.CompareDocuments(x.Keys, keys) == 0 {
				chosen = append(chosen, x.Index)
			}
		}
		switch {
		case len(chosen) == 0:
			return nil, mongoerr.New(mongoerr.IndexNotFound, "can't find index with key: %s", bsonval.Format(keys))
		case len(chosen) > 1:
			return nil, mongoerr.New(181, "%d indexes found for key: %s, identify by name instead.", len(chosen), bsonval.Format(keys))
		}
	}
	for _, wanted := range names {
		if wanted == "*" {
			for _, x := range c.indexes[1:] {
				chosen = append(chosen, x.Index)
			}
			return chosen, nil
		}
		i := slices.IndexFunc(c.indexes, func(x *index) bool { return x.Name == wanted })
		if i < 0 {
			return nil, mongoerr.New(mongoerr.IndexNotFound, "index not found with name [%s]", wanted)
		}
		chosen = append(chosen, c.indexes[i].Index)
	}
	for _, x := range chosen {
		if x.Name == "_id_" {
			return nil, mongoerr.New(mongoerr.InvalidOptions, "cannot drop _id index")
		}
	}
	return chosen, nil
}

func (c *collection) dropIndex(name string) {
	i := slices.IndexFunc(c.indexes, func(x *index) bool { return x.Name == name })
	if i < 0 {
		return
	}
	c.indexes = slices.Delete(c.indexes, i, i+1)
	for r := c.first; r != nil; r = r.next {
		r.keys = slices.Delete(r.keys, i, i+1)
	}
}

// modifyIndex updates the mutable options of an index: hidden and expireAfterSeconds.
func (c *collection) modifyIndex(definition store.Index) {
	for _, x := range c.indexes {
		if x.Name == definition.Name {
			changed := x.Index
			changed.Hidden, changed.ExpireAfterSeconds = definition.Hidden, definition.ExpireAfterSeconds
			x.indexSpec = newIndexSpec(changed)
		}
	}
}

// Modification holds the changes of a collMod command. Nil fields change nothing.
type Modification struct {
	IndexName          string
	IndexKeys          bson.D
	Hidden             *bool
	ExpireAfterSeconds *int32
	Images             *bool  // changeStreamPreAndPostImages
	Validation         bson.D // validator, validationLevel and validationAction
}

// CollMod changes a collection or one of its indexes. It returns the previous definition of the
// index, and whether m named an index.
func (s *Server) CollMod(caller Caller, database, name string, m Modification) (before store.Index, named bool, err error) {
	err = s.runAs(caller, true, func() error {
		c := s.catalog.lookup(database, name)
		if c == nil {
			return mongoerr.New(mongoerr.NamespaceNotFound, "ns does not exist: %s.%s", database, name)
		}
		if c.settings.view != nil {
			return viewNotSupported(c)
		}
		if err := s.checkNotInUse(c); err != nil {
			return err
		}
		detail := &Detail{Settings: c.settings}
		if m.Images != nil {
			detail.Settings = c.settings.withImages(*m.Images)
		}
		if len(m.Validation) > 0 {
			if detail.Settings, err = detail.Settings.withValidation(m.Validation); err != nil {
				return err
			}
		}
		if named = m.IndexName != "" || m.IndexKeys != nil; named {
			keys := m.IndexKeys
			var names []string
			if keys == nil {
				names = []string{m.IndexName}
			}
			chosen, err := c.chooseIndex(names, keys)
			if err != nil {
				return err
			}
			before = chosen
			if m.Hidden != nil {
				chosen.Hidden = *m.Hidden
			}
			if m.ExpireAfterSeconds != nil {
				chosen.ExpireAfterSeconds = m.ExpireAfterSeconds
			}
			detail.Indexes = []store.Index{chosen}
			c.modifyIndex(chosen)
		}
		c.settings = detail.Settings
		s.log(Entry{Operation: Modify, Database: database, Collection: name, Detail: detail})
		return nil
	})
	return before, named, err
}

func (c *collection) chooseIndex(names []string, keys bson.D) (store.Index, error) {
	chosen, err := c.chooseIndexes(names, keys)
	if err != nil {
		return store.Index{}, err
	}
	return chosen[0], nil
}

func (s settings) withImages(enabled bool) settings {
	value := bson.E{Key: "changeStreamPreAndPostImages", Value: bson.D{{Key: "enabled", Value: enabled}}}
	s.document = append(slices.DeleteFunc(slices.Clone(s.document), func(e bson.E) bool { return e.Key == value.Key }), value)
	s.recordPreImages = enabled
	return s
}

// CollectionOptions returns what listCollections shows of a collection, such as its validator.
func (s *Server) CollectionOptions(database, name string) bson.D {
	if c := s.catalog.lookup(database, name); c != nil {
		return c.settings.document
	}
	return nil
}

// CollectionNames returns those of a database, in the order of their creation.
func (s *Server) CollectionNames(database string) []string {
	var names []string
	for _, c := range s.catalog.collections(database) {
		names = append(names, c.name)
	}
	return names
}
