// Package worker exists only for compatibility: it has aliases for package [lease], under the names
// that compatible libraries use. New code imports that package.
//
//	nightly, err := worker.NewSingleActiveLease(client, "nightly-report", worker.LeaseOptions{})
package worker

import "github.com/fencepost-sim/fencepost/engine/idempotency/lease"

// SingleActiveLease is lease.Single.
type SingleActiveLease = lease.Single

// LeaseHandle is lease.Handle.
type LeaseHandle = lease.Handle

// LeaseOptions is lease.Options.
type LeaseOptions = lease.Options

// NewSingleActiveLease is lease.New.
var NewSingleActiveLease = lease.New
