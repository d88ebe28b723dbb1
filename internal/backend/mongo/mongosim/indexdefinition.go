package mongosim

import (
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/matcher"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// createIndexes atomically adds the missing indexes, creating the collection if necessary.
func (s *Server) createIndexes(database string, command *Request) error {
	if len(command.Indexes) == 0 {
		return mongoerr.New(mongoerr.BadValue, "Must specify at least one index to create")
	}
	c := s.lookup(database, command.Collection)
	var existing []*index
	if c != nil {
		existing = slices.Clip(c.indexes)
	} else {
		existing = newCollection(database, command.Collection, 0).indexes
	}
	var missing []*index
	for _, definition := range command.Indexes {
		if c != nil && c.settings.collation != nil && bsonval.FieldIndex(definition.Options, "collation") < 0 {
			definition.Options = append(slices.Clip(definition.Options), bson.E{Key: "collation", Value: c.settings.collation})
		}
		wanted, err := s.preparedFor(command.Point).compileIndex(definition)
		if err != nil {
			return err
		}
		exists, err := checkIndexConflict(existing, wanted)
		if err != nil {
			return err
		}
		if !exists {
			x := &index{indexSpec: wanted}
			missing = append(missing, x)
			existing = append(existing, x)
		}
	}
	if c != nil && len(missing) > 0 {
		if err := s.checkNotInUse(c); err != nil {
			return err
		}
	}
	if c = s.create(database, command.Collection); len(missing) == 0 {
		return nil
	}
	countBefore, definitions := len(c.indexes), make([]store.Index, len(missing))
	for i, x := range missing {
		if err := c.buildIndex(x); err != nil {
			c.truncateIndexes(countBefore)
			return err
		}
		definitions[i] = x.Index
	}
	s.log(Entry{Operation: CreateIndexes, Database: database, Collection: command.Collection, Detail: &Detail{Indexes: definitions}})
	return nil
}

// truncateIndexes keeps only the first n indexes.
func (c *collection) truncateIndexes(n int) {
	c.indexes = c.indexes[:n]
	for r := c.first; r != nil; r = r.next {
		r.keys = r.keys[:n]
	}
}

// checkIndexConflict compares a definition with the existing indexes, and reports whether it is one
// of them. The key pattern, uniqueness, sparseness and the partial filter identify an index.
// Source: manual, "createIndexes"; the order of the checks and their codes follow
// src/mongo/db/catalog/index_catalog_impl.cpp.
func checkIndexConflict(existing []*index, wanted *indexSpec) (exists bool, err error) {
	for _, x := range existing {
		if x.indexSpec == wanted {
			return true, nil
		}
		if x.Name != wanted.Name {
			continue
		}
		if !sameIdentity(x.Index, wanted.Index) {
			return false, mongoerr.New(mongoerr.IndexKeySpecsConflict,
				"An existing index has the same name as the requested index. When index names are "+
					"not specified, they are auto generated and can cause conflicts. "+
					"Please refer to our documentation. Requested index: %s, "+
					"existing index: %s", bsonval.Format(wanted.description), bsonval.Format(x.description))
		}
		if !sameOptions(x.Index, wanted.Index) {
			return false, mongoerr.New(mongoerr.IndexOptionsConflict,
				"An equivalent index already exists with the same name but different options. "+
					"Requested index: %s, existing index: %s", bsonval.Format(wanted.description), bsonval.Format(x.description))
		}
		return true, nil
	}
	for _, x := range existing {
		if !sameIdentity(x.Index, wanted.Index) {
			continue
		}
		if !sameOptions(x.Index, wanted.Index) {
			return false, mongoerr.New(mongoerr.IndexOptionsConflict,
				"An equivalent index already exists with a different name and options. "+
					"Requested index: %s, existing index: %s", bsonval.Format(wanted.description), bsonval.Format(x.description))
		}
		return false, mongoerr.New(mongoerr.IndexOptionsConflict, "Index already exists with a different name: %s", x.Name)
	}
	return false, nil
}

func sameIdentity(a, b store.Index) bool {
	return bsonval.CompareDocuments(a.Keys, b.Keys) == 0 && a.Unique == b.Unique && a.Sparse == b.Sparse &&
		(a.Partial == nil) == (b.Partial == nil) && bsonval.CompareDocuments(a.Partial, b.Partial) == 0 &&
		bsonval.Equal(bsonval.Get(a.Options, "wildcardProjection"), bsonval.Get(b.Options, "wildcardProjection")) &&
		bsonval.Compare(bsonval.Get(a.Options, "collation"), bsonval.Get(b.Options, "collation")) == 0
}

// sameOptions compares the options that do not identify an index. Whether it is hidden does not
// count.
func sameOptions(a, b store.Index) bool {
	for _, name := range []string{"weights", "default_language", "language_override"} {
		if !bsonval.Equal(bsonval.Get(a.Options, name), bsonval.Get(b.Options, name)) {
			return false
		}
	}
	if a.ExpireAfterSeconds == nil || b.ExpireAfterSeconds == nil {
		return a.ExpireAfterSeconds == b.ExpireAfterSeconds
	}
	return *a.ExpireAfterSeconds == *b.ExpireAfterSeconds
}

// checkDefinition returns the canonical form of a valid index definition. Source: manual, "Index
// Properties" and "createIndexes"; codes from src/mongo/db/index/index_key_validate.cpp.
func checkDefinition(x store.Index) (store.Index, error) {
	var err error
	if x.Keys, err = bsonval.NormalizeDocument(x.Keys); err != nil {
		return x, err
	}
	if err := checkKeys(x.Keys); err != nil {
		return x, err
	}
	if x.Name == "" {
		x.Name = defaultName(x.Keys)
	}
	if x.Options != nil {
		if x.Options, err = checkIndexOptions(x); err != nil {
			return x, err
		}
	}
	if x, err = checkSpecial(x); err != nil {
		return x, err
	}
	if len(x.Keys) == 1 && x.Keys[0].Key == "_id" && indexKind(x.Keys) == "" && !bsonval.IsDescending(x.Keys[0].Value) {
		const notForID = "The field '%s' is not valid for an _id index specification"
		if x.Unique {
			return x, mongoerr.New(mongoerr.InvalidIndexOption, notForID, "unique")
		}
		if x.Sparse {
			return x, mongoerr.New(mongoerr.InvalidIndexOption, notForID, "sparse")
		}
		if x.ExpireAfterSeconds != nil || x.Partial != nil {
			return x, mongoerr.New(mongoerr.InvalidIndexOption, "An _id index cannot be partial or expire documents")
		}
		x.Name = "_id_"
		return x, nil
	}
	if x.Name == "_id_" {
		return x, mongoerr.New(mongoerr.BadValue,
			"The index name '_id_' is reserved for the _id index, which must have key pattern {_id: 1}, found key: %s",
			bsonval.Format(x.Keys))
	}
	if x.ExpireAfterSeconds != nil {
		if len(x.Keys) > 1 {
			return x, mongoerr.New(mongoerr.CannotCreateIndex,
				"TTL indexes are single-field indexes, compound indexes do not support TTL. Index spec: %s",
				bsonval.Format(describeIndex(x)))
		}
		if *x.ExpireAfterSeconds < 0 {
			return x, mongoerr.New(mongoerr.CannotCreateIndex,
				"TTL index 'expireAfterSeconds' option must be within an acceptable range, but was: %d", *x.ExpireAfterSeconds)
		}
	}
	if x.Partial == nil {
		return x, nil
	}
	if x.Sparse {
		return x, mongoerr.New(mongoerr.CannotCreateIndex, "cannot mix \"partialFilterExpression\" and \"sparse\" options")
	}
	if x.Partial, err = bsonval.NormalizeDocument(x.Partial); err != nil {
		return x, err
	}
	n, err := matcher.Parse(x.Partial)
	if err != nil {
		return x, err
	}
	return x, matcher.CheckPartial(&n)
}

func checkKeys(keys bson.D) error {
	if len(keys) == 0 {
		return mongoerr.New(mongoerr.CannotCreateIndex, "Index keys cannot be an empty object")
	}
	if len(keys) > 32 {
		return mongoerr.New(13103, "too many compound keys")
	}
	for i, key := range keys {
		switch v := key.Value.(type) {
		case string:
			switch v {
			case "text", "hashed", "2dsphere":
			case "2d":
				return mongoerr.Unmodelled("an index of type " + v)
			default:
				return mongoerr.New(mongoerr.CannotCreateIndex, "Unknown index plugin '%s'", v)
			}
		case int32, int64, float64:
			if bsonval.CompareNumbers(v, int32(0)) == 0 || bsonval.IsNaN(v) {
				return mongoerr.New(mongoerr.CannotCreateIndex, "Values in the index key pattern cannot be 0.")
			}
		default:
			return mongoerr.New(mongoerr.CannotCreateIndex,
				"Values in v:2 index key pattern cannot be of type %s. Only numbers > 0, numbers < 0, "+
					"and strings are allowed.", bsonval.TypeName(v))
		}
		for component := range strings.SplitSeq(key.Key, ".") {
			switch {
			case component == "":
				return mongoerr.New(mongoerr.CannotCreateIndex, "Index keys cannot contain an empty field.")
			case component == "$**" && strings.Index(key.Key, "$**") == len(key.Key)-len("$**"):
			case strings.HasPrefix(component, "$"):
				return mongoerr.New(mongoerr.CannotCreateIndex,
					"Index key contains an illegal field name: field name starts with '$'.")
			}
		}
		if bsonval.FieldIndex(keys, key.Key) != i {
			return mongoerr.New(mongoerr.BadValue, "Field name duplicated in index key pattern: %s", key.Key)
		}
	}
	return nil
}

func defaultName(keys bson.D) string {
	parts := make([]string, 0, 2*len(keys))
	for _, key := range keys {
		parts = append(parts, key.Key, bsonval.Format(key.Value))
	}
	return strings.Join(parts, "_")
}

func (s *Server) listIndexes(database string, command *Request) (store.Reply, error) {
	c := s.lookup(database, command.Collection)
	if c == nil {
		return store.Reply{}, mongoerr.New(mongoerr.NamespaceNotFound, "ns does not exist: %s.%s", database, command.Collection)
	}
	reply := store.Reply{Documents: make([]bson.D, len(c.indexes))}
	for i, x := range c.indexes {
		reply.Documents[i] = x.description
		if x.isID() && c.settings.collation != nil {
			reply.Documents[i] = append(x.description, bson.E{Key: "collation", Value: c.settings.collation})
		}
	}
	return reply, nil
}

// describeIndex returns a definition as listIndexes shows it, with only the options that were set.
func describeIndex(x store.Index) bson.D {
	d := bson.D{{Key: "v", Value: int32(2)}, {Key: "key", Value: x.Keys}, {Key: "name", Value: x.Name}}
	if x.Unique {
		d = append(d, bson.E{Key: "unique", Value: true})
	}
	if x.Sparse {
		d = append(d, bson.E{Key: "sparse", Value: true})
	}
	if x.Hidden {
		d = append(d, bson.E{Key: "hidden", Value: true})
	}
	if x.ExpireAfterSeconds != nil {
		d = append(d, bson.E{Key: "expireAfterSeconds", Value: *x.ExpireAfterSeconds})
	}
	if x.Partial != nil {
		d = append(d, bson.E{Key: "partialFilterExpression", Value: x.Partial})
	}
	return append(d, x.Options...)
}
