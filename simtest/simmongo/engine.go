package simmongo

// The engine in a test.

import (
	"context"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Engine opens an event delivery engine on the simulated MongoDB, in [Database] unless the options
// have a Store. It is closed when the process exits, so a consumer's main function ends with
// p.Wait(ctx).
func Engine(ctx context.Context, p *simtest.Process, options engine.Options) (*engine.Engine, error) {
	return engine.Open(ctx, EngineOptions(p, options))
}

// EngineOptions returns options that connect an engine to the simulated world. Use it for a service
// that calls [engine.Open] itself.
func EngineOptions(p *simtest.Process, options engine.Options) engine.Options {
	if options.Store != nil {
		options.Store = mongodriver.WithSteps(processOf(p).sim, options.Store)
	}
	return processOf(p).sim.Options(options)
}

// Store returns an engine's store that shares the process's [Client]. An event that is published
// with the context of one of that client's transactions is part of the transaction.
func Store(p *simtest.Process) store.Store { return mongodriver.Store(processOf(p).sim, Client(p)) }

// Expect declares consumer groups that will subscribe to every topic during the run. The fault
// delete-events spares events that they have not discovered. Without Expect it knows a group only
// once it has subscribed.
func Expect(w *simtest.World, groups ...string) { runOf(w).sim.Expect(groups...) }

// Add adds a process that is written for package sim: it must not use the clock or goroutines, nor
// wait for anything but the simulated world. It lives on after main has returned, until the end of
// the run. Add panics if main is nil, or another process has the name.
func Add(w *simtest.World, name string, main sim.Main) *sim.Process {
	return runOf(w).sim.Add(name, main)
}
