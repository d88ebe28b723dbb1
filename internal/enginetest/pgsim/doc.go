// Package pgsim is an in-memory model of the part of PostgreSQL that event deduplication uses: one
// table with a unique key, and transactions that block each other on it. It is the harness's own;
// users want [simtest].
//
// A [Server] recognizes each statement of package pgport by name. It is a pure state machine: it
// starts no goroutine, takes no lock and reads no clock. A statement that must wait returns the
// blocking transaction, and is retried. A [Client] implements the port on it: it waits on its host,
// and can lose its connection before or after COMMIT.
//
// The reference is PostgreSQL 15: its manual (chapter 13, "Concurrency Control"; INSERT, "ON
// CONFLICT Clause") and experiments. The contract suite in package pgtest runs on the model and on
// a real server; where they disagree, the model is wrong. Serializable transactions are modelled as
// repeatable read: read dependencies are not tracked.
package pgsim
