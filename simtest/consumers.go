package simtest

// A client has its answer once an event is published, which is before the work on it. So a run with
// clients goes on until its engines have delivered their events.
//
// A group that has yet to subscribe is owed nothing, and a main function that has not returned may
// be a server as well as a slow start. So one longer run without faults shows which subscriptions
// the world gets, and every run waits for those.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/budget"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/simtest/internal/plugin"
)

// slowestStart is until when that run waits for main functions.
const slowestStart = 15 * time.Minute

// endsWithClients is false if the test or a table has a condition of its own.
func (w *World) endsWithClients() bool {
	return len(w.returned) > 0 && !w.hasUntil && w.table.run == nil
}

func (w *World) awaitsEvents() bool {
	if w.awaitsStarts {
		return w.core.Mains() > 0 && w.Now() < slowestStart
	}
	isMissing := func(s plugin.Subscription) bool { return !slices.Contains(w.plugin.Subscriptions(), s) }
	return w.endsWithClients() && (slices.ContainsFunc(w.consumers, isMissing) || w.plugin.OwesDelivery())
}

// learnConsumers uses a fixed seed, so that a replay waits as the search did. The run has no
// verdict: whatever goes wrong in it shows in the others.
func (e execution) learnConsumers() {
	probe := execution{subject: e.subject, Request: runner.Request{Trial: search.Trial{Seed: 1}, Uncounted: true}}
	probe.budget, probe.seen = &budget.Budget{}, &observations{}
	_, _, _ = probe.simulateOnce(waits{awaitsStarts: true})
	learned := probe.seen.consumers.Load()
	if learned == nil {
		learned = new([]plugin.Subscription)
	}
	e.seen.consumers.Store(learned)
}
