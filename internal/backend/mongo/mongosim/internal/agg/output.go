package agg

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
)

// The stages that write: $out and $merge. Sources: manual, the pages of the same names.

// parseTarget returns the namespace that $out or $merge writes to.
func parseTarget(name string, value any) (database, collection string, err error) {
	switch v := value.(type) {
	case string:
		return "", v, nil
	case bson.D:
		db, okDB := bsonval.Get(v, "db").(string)
		coll, okColl := bsonval.Get(v, "coll").(string)
		if okDB && okColl {
			return db, coll, nil
		}
	}
	return "", "", mongoerr.New(mongoerr.FailedToParse, "%s needs the name of a collection, or an object with db and coll", name)
}

func parseOut(name string, value any) (Step, error) {
	database, collection, err := parseTarget(name, value)
	return func(r *Aggregation, in []bson.D) ([]bson.D, error) {
		return []bson.D{}, r.Database.Replace(database, collection, in)
	}, err
}

// MergeStage is a compiled $merge on _id.
type MergeStage struct {
	Database, Collection string
	Matched, Unmatched   string
}

func parseMerge(name string, value any) (Step, error) {
	m := MergeStage{Matched: "merge", Unmatched: "insert"}
	into := value
	if d, ok := value.(bson.D); ok {
		into = bsonval.Get(d, "into")
		for _, field := range d {
			text, isText := field.Value.(string)
			switch field.Key {
			case "into":
			case "on":
				if fields, isArray := field.Value.(bson.A); text != "_id" && !(isArray && len(fields) == 1 && fields[0] == "_id") {
					return nil, mongoerr.Unmodelled("$merge on other fields than _id")
				}
			case "whenMatched":
				if m.Matched = text; !isText {
					return nil, mongoerr.Unmodelled("$merge with a pipeline")
				}
			case "whenNotMatched":
				m.Unmatched = text
			case "let":
				return nil, mongoerr.Unmodelled("$merge with let")
			default:
				return nil, mongoerr.New(40415, "BSON field '$merge.%s' is an unknown field.", field.Key)
			}
		}
	}
	if err := m.check(); err != nil {
		return nil, err
	}
	var err error
	m.Database, m.Collection, err = parseTarget(name, into)
	return m.Run, err
}

// check rejects modes that the server does not support. Source:
// src/mongo/db/pipeline/document_source_merge.cpp.
func (m *MergeStage) check() error {
	switch {
	case !slices.Contains([]string{"replace", "merge", "keepExisting", "fail"}, m.Matched):
		return mongoerr.New(mongoerr.BadValue,
			"Enumeration value '%s' for field '$merge.whenMatched' is not a valid value.", m.Matched)
	case !slices.Contains([]string{"insert", "discard", "fail"}, m.Unmatched):
		return mongoerr.New(mongoerr.BadValue,
			"Enumeration value '%s' for field '$merge.whenNotMatched' is not a valid value.", m.Unmatched)
	case m.Unmatched != "insert" && (m.Matched == "keepExisting" || m.Matched == "fail"):
		return mongoerr.New(51181,
			"Combination of $merge modes 'whenMatched: %s' and 'whenNotMatched: %s' is not supported",
			m.Matched, m.Unmatched)
	}
	return nil
}

// Run merges the documents into the target collection and returns none.
func (m *MergeStage) Run(r *Aggregation, in []bson.D) ([]bson.D, error) {
	return []bson.D{}, r.Database.Merge(m, in)
}
