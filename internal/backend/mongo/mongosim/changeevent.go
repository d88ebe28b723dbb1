package mongosim

import (
	"encoding/binary"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/mongoerr"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/updates"
)

// buildEvent builds the document of a change event. Source: manual, "Change Events".
func (st *Stream) buildEvent(e *Entry, token bson.D) (bson.D, error) {
	operation, changes := st.classify(e)
	event := bson.D{
		{Key: "_id", Value: token},
		{Key: "operationType", Value: string(operation)},
		{Key: "clusterTime", Value: e.Time},
	}
	if st.request.Expanded && e.Operation != DropDatabase {
		event = append(event, bson.E{Key: "collectionUUID", Value: st.server.uuid(e)})
	}
	if !st.server.isBefore(V60) { // source: SERVER-65022
		event = append(event, bson.E{Key: "wallTime", Value: e.Wall})
	}
	if t := e.Origin; t != nil && t.InTransaction {
		event = append(event, bson.E{Key: "txnNumber", Value: t.Number}, bson.E{Key: "lsid", Value: bson.D{
			{Key: "id", Value: bson.Binary{Subtype: bson.TypeBinaryUUID, Data: []byte(t.Session)}}}})
	}
	full, err := st.fullDocument(e, operation)
	if err != nil {
		return nil, err
	}
	if !bsonval.IsMissing(full) {
		event = append(event, bson.E{Key: "fullDocument", Value: full})
	}
	event = append(event, bson.E{Key: "ns", Value: namespace(e.Database, e.Collection)})
	switch e.Operation {
	case Insert, Update, Replace, Delete:
		event = append(event, bson.E{Key: "documentKey", Value: bson.D{{Key: "_id", Value: e.ID}}})
	case Rename:
		event = append(event, bson.E{Key: "to", Value: namespace(e.Detail.Database, e.Detail.Collection)})
	}
	if operation == Update {
		event = append(event, bson.E{Key: "updateDescription", Value: changes})
	}
	if description := st.operationDescription(e); st.request.Expanded && description != nil {
		event = append(event, bson.E{Key: "operationDescription", Value: description})
	}
	before, err := st.beforeChange(e)
	if !bsonval.IsMissing(before) {
		event = append(event, bson.E{Key: "fullDocumentBeforeChange", Value: before})
	}
	return event, err
}

func namespace(database, collection string) bson.D {
	d := bson.D{{Key: "db", Value: database}}
	if collection != "" {
		d = append(d, bson.E{Key: "coll", Value: collection})
	}
	return d
}

// fullDocument returns the event's fullDocument field, according to the stream's options.
func (st *Stream) fullDocument(e *Entry, operation Operation) (any, error) {
	switch operation {
	case Insert, Replace:
		return e.After, nil
	case Update:
	default:
		return bsonval.Missing{}, nil
	}
	switch st.request.FullDocument {
	case "updateLookup":
		if c := st.server.catalog.lookup(e.Database, e.Collection); c != nil {
			if r := c.byID(e.ID); r != nil {
				return r.document, nil
			}
		}
		return nil, nil
	case "whenAvailable", "required":
		if e.Images {
			return e.After, nil
		}
		if st.request.FullDocument == "required" {
			return nil, missingImageError("post", e)
		}
		return nil, nil
	}
	return bsonval.Missing{}, nil
}

// beforeChange returns the event's fullDocumentBeforeChange field, according to the stream's
// options.
func (st *Stream) beforeChange(e *Entry) (any, error) {
	if e.Operation != Update && e.Operation != Replace && e.Operation != Delete {
		return bsonval.Missing{}, nil
	}
	switch st.request.BeforeChange {
	case "whenAvailable", "required":
		if e.Images {
			return e.Before, nil
		}
		if st.request.BeforeChange == "required" {
			return bsonval.Missing{}, missingImageError("pre", e)
		}
		return nil, nil
	}
	return bsonval.Missing{}, nil
}

func missingImageError(which string, e *Entry) error {
	return mongoerr.New(mongoerr.NoMatchingDocument,
		"Change stream was configured to require a %s-image for all update, delete and replace events, "+
			"but the %s-image was not found for event: { ns: %s.%s, documentKey: { _id: %s } }", which, which, e.Database,
		e.Collection, bsonval.Format(e.ID))
}

// operationDescription returns that field for an event on a collection or its indexes.
func (st *Stream) operationDescription(e *Entry) any {
	switch e.Operation {
	case Create:
		description := bson.D{{Key: "idIndex", Value: describeIndex(newCollection("", "", 0).indexes[0].Index)}}
		if e.Detail != nil {
			description = append(description, e.Detail.Settings.document...)
		}
		return description
	case CreateIndexes, DropIndexes:
		list := bson.A{}
		for _, x := range e.Detail.Indexes {
			list = append(list, describeIndex(x))
		}
		return bson.D{{Key: "indexes", Value: list}}
	case Rename:
		description := bson.D{{Key: "to", Value: namespace(e.Detail.Database, e.Detail.Collection)}}
		if e.Detail.Replaced {
			target := Entry{Time: e.Time, Database: e.Detail.Database, Collection: e.Detail.Collection}
			description = append(description, bson.E{Key: "dropTarget", Value: st.server.uuid(&target)})
		}
		return description
	case Modify:
		if len(e.Detail.Indexes) > 0 {
			return bson.D{{Key: "index", Value: describeIndex(e.Detail.Indexes[0])}}
		}
		return e.Detail.Settings.document
	}
	return nil
}

// UUID returns the UUID of the named collection.
func (s *Server) UUID(database, name string) bson.Binary {
	return s.uuid(&Entry{Time: s.clusterTime, Database: database, Collection: name})
}

// uuid derives the UUID of an entry's collection from its creation time, so that a recreated
// collection gets a new one.
func (s *Server) uuid(e *Entry) bson.Binary {
	var created bson.Timestamp
	consider := func(o *Entry) {
		if o.Operation == Create && o.Database == e.Database && o.Collection == e.Collection && !o.Time.After(e.Time) {
			created = o.Time
		}
	}
	for i := range s.oplog.created {
		consider(&s.oplog.created[i])
	}
	for i := s.oplog.first; i < s.oplog.length && !s.oplog.at(i).Time.After(e.Time); i++ {
		consider(s.oplog.at(i))
	}
	name := e.Database + "." + e.Collection
	data := binary.BigEndian.AppendUint64(nil, bsonval.Hash(uint64(created.T)<<32|uint64(created.I), name))
	data = binary.BigEndian.AppendUint64(data, bsonval.Hash(s.options.Seed, name))
	return bson.Binary{Subtype: bson.TypeBinaryUUID, Data: data}
}

// classify returns the entry's operationType and, for an update, its updateDescription.
func (st *Stream) classify(e *Entry) (Operation, bson.D) {
	if e.Operation != Update {
		return e.Operation, nil
	}
	var whole [][]string
	if e.Detail != nil {
		whole = e.Detail.Whole
	}
	if d := updates.Describe(e.Before, e.After, whole, e.Piped, st.request.Expanded); d != nil {
		return Update, d
	}
	return Replace, nil
}
