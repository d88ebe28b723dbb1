// Package redissim is an in-memory model of the part of Redis that the idempotency guards use. It
// is the harness's own; users want [simtest].
//
// A [Server] implements each script of package redisport as a named transition on a keyspace with
// realistic SCAN behaviour. It is a pure state machine: it starts no goroutine, takes no lock,
// reads no clock and uses no randomness. The caller passes the time with each call and serializes
// the calls, so a simulation controls both time and order. Server faults are methods: Failover,
// Flush, Evict, JumpClock, Refuse. A [Client] injects network faults.
//
// The reference is Redis 7.0.15: its documentation, its published source (dict.c for the cursor)
// and experiments. The contract suite of engine/idempotency/idemtest runs on the model and on a
// real server; where they disagree, the model is wrong.
package redissim
