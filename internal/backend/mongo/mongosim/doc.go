// Package mongosim is an in-memory model of the part of MongoDB that delivery systems use. It is
// the harness's own; users want [simtest], or mongotest for a server that drivers connect to.
//
// A [Server] interprets the same BSON that production sends: filters, updates, update pipelines,
// sort orders and index definitions. It is a pure state machine, with no goroutines, locks, clock
// or source of randomness. The caller passes the server's time with each command and serialises the
// commands, so a simulation controls both time and order.
//
// A seed decides what MongoDB leaves unspecified: the order of documents with equal sort keys, and
// the order of an unsorted scan. Code that relies on insertion order works with seed zero and fails
// with others.
//
// A command is atomic unless the caller asks for a server's smaller steps: [Progress] for writes of
// many documents, [Cursor] for reads in batches, and [Part] for upserts.
//
// This package implements storage, query plans, sessions, transactions, change streams and
// replication. The query language is in internal packages that depend on none of these. From the
// bottom up they are mongoerr, bsonval, expr, matcher, agg and updates.
//
// The reference is MongoDB 8.0, to which internal/backend/mongo/fidelity compares the model.
// Comments name the source of a fact; no MongoDB text or code is copied. MongoDB operators that the
// model lacks are refused with code 238 (NotImplemented), never ignored. Operators that MongoDB
// lacks too get MongoDB's own error.
//
// The model has not been compared with MongoDB 9, and keeps the rules of 8.0 where that release
// differs, as in whether a dotted path through an array can equal null.
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package mongosim
