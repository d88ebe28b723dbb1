package simmongo

// The engine in a test, and when its work is done.

import (
	"context"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Engine opens an event delivery engine on the simulated MongoDB. It is closed when the process
// exits.
func Engine(ctx context.Context, p *simtest.Process, options engine.Options) (*engine.Engine, error) {
	return processOf(p).sim.Open(ctx, options)
}

// EngineOptions returns options that connect an engine to the simulated world. Use it for a service
// that calls [engine.Open] itself.
func EngineOptions(p *simtest.Process, options engine.Options) engine.Options {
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

func (w *run) HasOpenEngine() bool { return len(w.sim.Prefixes()) > 0 }

// Delivered reports whether every delivery that a subscription is owed has ended.
func (w *run) Delivered() bool {
	prefixes := w.sim.Prefixes()
	for _, prefix := range prefixes {
		for _, subscription := range w.sim.Documents(prefix + ".subscriptions") {
			if !w.settled(prefix, subscription) {
				return false
			}
		}
	}
	return len(prefixes) > 0
}

// settled reports whether a group has finished the events that it is owed. With Latest, those are
// the events newer than its first subscription, unless it is the topic's first group.
func (w *run) settled(prefix string, subscription bson.D) bool {
	group, topic := document.Text(subscription, "consumerGroup"), document.Text(subscription, "topic")
	latest := document.Text(subscription, "offsetReset") == "latest"
	return !slices.ContainsFunc(w.sim.Documents(prefix+".events"), func(event bson.D) bool {
		id := document.Text(event, "_id")
		owed := document.Text(event, "topic") == topic && (!latest || w.ended.Newer(w.sim, group, topic, id))
		return owed && !w.ended.Has(w.sim, group, id)
	})
}

func (w *run) IsRetrying() bool {
	isRetry := func(attempt bson.D) bool {
		return document.Text(attempt, "status") == "pending" && document.Integer(document.Get(attempt, "attempt")) > 1
	}
	retries := func(prefix string) bool { return slices.ContainsFunc(w.sim.Documents(prefix+".history"), isRetry) }
	return slices.ContainsFunc(w.sim.Prefixes(), retries)
}

// HasPendingRetry reports whether an operator has reopened a delivery that a group can go on with.
func (w *run) HasPendingRetry() bool {
	if prefixes := w.sim.Prefixes(); len(prefixes) > 0 {
		w.lastPrefixes = prefixes
	}
	for _, prefix := range w.lastPrefixes {
		for _, subscription := range w.sim.Documents(prefix + ".subscriptions") {
			if w.awaitsRetry(prefix, subscription) {
				return true
			}
		}
	}
	return false
}

func (w *run) awaitsRetry(prefix string, subscription bson.D) bool {
	isReopened := func(delivery bson.D) bool {
		shares := func(field string) bool { return document.Text(delivery, field) == document.Text(subscription, field) }
		isPending := document.Text(delivery, "status") == "pending"
		return isPending && document.Has(delivery, "retriedAfter") && shares("consumerGroup") && shares("topic")
	}
	return document.Get(subscription, "paused") != true && slices.ContainsFunc(w.sim.Documents(prefix+".deliveries"), isReopened)
}
