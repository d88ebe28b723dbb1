// Package redisport is the interface between the guards and Redis, and implements a claim [Store]
// on it. Programs reach it through package redisstore.
//
// Each operation is one Lua script on one key, so it is atomic, works on Redis Cluster, and takes
// one round trip. In production, package goredis implements the [Port]. In a simulation,
// internal/enginetest/redissim implements each script by name. One contract suite tests both, so
// that they cannot drift apart.
//
// It needs Redis 6 or newer: the scripts call TIME before they write, which requires effects
// replication.
package redisport

import (
	"context"
	"errors"
)

// Call is one script invocation on one key.
type Call struct {
	Script *Script
	Key    string
	Args   []string
}

// Reply is a script's result. Numbers are decimal strings.
type Reply []string

// Port runs scripts. Implementations must be safe for concurrent use, and must apply a timeout to
// every call.
//
// After an error, any of the calls may have been applied, unless it wraps ErrRefused. The client
// may also resend a call; every script tolerates that.
type Port interface {
	// Run sends the calls in one round trip, and returns a reply for each. The calls are not atomic
	// together.
	Run(ctx context.Context, calls ...Call) ([]Reply, error)
	// Scan returns the next page of keys, across all masters. A key that exists for the whole scan
	// is returned at least once.
	Scan(ctx context.Context, scan Scan) (Page, error)
	// Check loads the scripts, and returns an error if the server evicts keys that have not
	// expired.
	Check(ctx context.Context) error
}

// ErrRefused is wrapped by errors after which no call was applied.
var ErrRefused = errors.New("refused by the server")

// ErrEvicts means that the server may evict claims under memory pressure. See "maxmemory-policy" in
// the Redis documentation.
var ErrEvicts = errors.New("redis evicts keys: maxmemory-policy must be noeviction")

// ErrNotReplicated means that a call was applied, but too few replicas acknowledged it.
var ErrNotReplicated = errors.New("too few replicas have confirmed the write")

// Scan holds the parameters of Port.Scan.
type Scan struct {
	Cursor string // empty to start
	Prefix string // of the keys to return; must have no glob characters
	Count  int    // a hint for how many keys to examine, matching or not
}

// Page is the result of Port.Scan.
type Page struct {
	Next string // empty at the end
	Keys []string
}
