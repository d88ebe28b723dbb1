package mongosim

import (
	"encoding/binary"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim/internal/bsonval"
)

// Limits that a server announces. Source: MongoDB manual, "hello".
const (
	maxMessageSizeBytes = 48000000
	maxWriteBatchSize   = 100000
)

const (
	replicaSetName = "rs0"
	address        = "127.0.0.1:27017"
)

// hello describes the server. It has no topologyVersion, since the model does not answer awaitable
// hellos.
func (s *Server) hello() bson.D {
	d := append(make(bson.D, 0, 20), bson.E{Key: "isWritablePrimary", Value: s.role == primary})
	if !s.options.Standalone {
		last := bson.D{{Key: "ts", Value: s.clusterTime}, {Key: "t", Value: s.term}}
		date := bson.DateTime(int64(s.clusterTime.T) * 1000)
		d = append(d,
			bson.E{Key: "setName", Value: s.set.name},
			bson.E{Key: "setVersion", Value: int32(1)},
			bson.E{Key: "secondary", Value: s.role == secondary},
			bson.E{Key: "hosts", Value: bson.A{address}},
			bson.E{Key: "primary", Value: address},
			bson.E{Key: "me", Value: address},
			bson.E{Key: "lastWrite", Value: bson.D{
				{Key: "opTime", Value: last}, {Key: "lastWriteDate", Value: date},
				{Key: "majorityOpTime", Value: last}, {Key: "majorityWriteDate", Value: date},
			}},
		)
	}
	if s.role == primary && !s.options.Standalone {
		d = append(d, bson.E{Key: "electionId", Value: electionID(s.term)})
	}
	return append(d,
		bson.E{Key: "maxBsonObjectSize", Value: int32(bsonval.MaxDocumentSize)},
		bson.E{Key: "maxMessageSizeBytes", Value: int32(maxMessageSizeBytes)},
		bson.E{Key: "maxWriteBatchSize", Value: int32(maxWriteBatchSize)},
		bson.E{Key: "localTime", Value: bson.NewDateTimeFromTime(s.now.Add(s.routerSkew))},
		bson.E{Key: "logicalSessionTimeoutMinutes", Value: int32(30)},
		bson.E{Key: "connectionId", Value: int32(1)},
		bson.E{Key: "minWireVersion", Value: int32(0)},
		bson.E{Key: "maxWireVersion", Value: releases[s.options.Version].wire},
		bson.E{Key: "readOnly", Value: false},
		bson.E{Key: "ok", Value: float64(1)},
	)
}

// Term returns the latest election term known to the server.
func (s *Server) Term() int64 { return s.term }

// electionID grows with the term, so drivers can ignore a stale primary. Source: the drivers'
// specification "Server Discovery and Monitoring"; the encoding is OID::fromTerm in
// src/mongo/bson/oid.cpp.
func electionID(term int64) (id bson.ObjectID) {
	binary.BigEndian.PutUint32(id[:4], 0x7fffffff)
	binary.BigEndian.PutUint64(id[4:], uint64(term))
	return id
}
