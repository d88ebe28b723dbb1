//go:build !fencepost_core

package simtest

// The engine in a test. The build tag fencepost_core leaves it out; see core_only.go.

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
	simjournal "github.com/fencepost-sim/fencepost/sim/journal"
	"github.com/fencepost-sim/fencepost/sim/mongodriver"
)

// World is the simulated environment of one run. Add processes to it with [World.Go], and
// invariants with [World.Always], [World.Finally] or a helper such as [World.AtMostOnce].
type World struct {
	runState
	sim     *sim.World
	clients *mongodriver.Clients
	ended   sim.Ended
	// lastPrefixes are those of the engines that were open before the final shutdown.
	lastPrefixes []string
}

type (
	// Failure is one violation of a run.
	Failure = explore.Failure
	// Journal is the record of a run.
	Journal = simjournal.Journal

	through = func(w *sim.World) func(p *sim.Process) Store
)

func publicFailure(f *finding.Failure) *Failure { return explore.FailureOf(f) }
func coreFailure(f *Failure) *finding.Failure   { return f.Core() }

func (w *World) open(c world.Config, through through) (err error) {
	w.sim, err = sim.New(sim.Config{Plan: c.Plan, Seed: c.Seed, Start: c.Start, Limit: c.Limit, InBubble: true, Kernel: c.Kernel, Through: through})
	if err == nil {
		w.core, w.clients = world.Of(w.sim), mongodriver.In(w.sim)
		w.core.AllowOvertime(w.overtimeForRetries)
	}
	return err
}

// Journal returns the record of the run.
func (w *World) Journal() *Journal { return w.sim.Journal() }

// Documents returns the majority-committed documents of a collection, which cannot be rolled back.
// The caller must not modify them.
func (w *World) Documents(collection string) []bson.D { return w.sim.Documents(collection) }

// Add adds a process that lives on after main has returned, until the end of the run, as one that
// has only subscribed does. It panics if main is nil, or another process has the name.
func (w *World) Add(name string, main sim.Main) *sim.Process { return w.sim.Add(name, main) }

// Expect declares consumer groups that will subscribe to every topic during the run. The fault
// delete-events spares events that they have not discovered. Without Expect it knows a group only
// once it has subscribed.
func (w *World) Expect(groups ...string) { w.sim.Expect(groups...) }

func (w *World) close() { w.clients.Close() }

func (w *World) addProcess(name string, main func(context.Context, *Process) error) {
	w.sim.Go(name, func(ctx context.Context, started *sim.Process) error {
		p := w.newProcess(name)
		p.sim = started
		return main(ctx, p)
	})
}

// Store is the interface through which an engine reaches its database.
type Store = store.Store

// Engine opens an event delivery engine on the simulated MongoDB. It is closed when the process
// exits.
func (p *Process) Engine(ctx context.Context, options engine.Options) (*engine.Engine, error) {
	return p.sim.Open(ctx, options)
}

// EngineOptions returns options that connect an engine to the simulated world. Use it for a service
// that calls [engine.Open] itself.
func (p *Process) EngineOptions(options engine.Options) engine.Options { return p.sim.Options(options) }

// Store returns an engine Store that shares the client of [Process.Mongo]. An event that is
// published with the context of one of that client's transactions is part of the transaction.
func (p *Process) Store() Store { return mongodriver.Store(p.sim, p.Mongo()) }

// delivered reports whether every delivery that a subscription is owed has ended.
func (w *World) delivered() bool {
	prefixes := w.sim.Prefixes()
	for _, prefix := range prefixes {
		for _, subscription := range w.Documents(prefix + ".subscriptions") {
			if !w.settled(prefix, subscription) {
				return false
			}
		}
	}
	return len(prefixes) > 0
}

// settled reports whether a group has finished the events that it is owed. With Latest, those are
// the events newer than its first subscription, unless it is the topic's first group.
func (w *World) settled(prefix string, subscription bson.D) bool {
	group, topic := document.Text(subscription, "consumerGroup"), document.Text(subscription, "topic")
	latest := document.Text(subscription, "offsetReset") == "latest"
	return !slices.ContainsFunc(w.Documents(prefix+".events"), func(event bson.D) bool {
		id := document.Text(event, "_id")
		owed := document.Text(event, "topic") == topic && (!latest || w.ended.Newer(w.sim, group, topic, id))
		return owed && !w.ended.Has(w.sim, group, id)
	})
}

// overtimeForRetries extends the default limit while an engine retries an event, since its default
// retries outlast that.
func (w *World) overtimeForRetries() time.Duration {
	const step, most = time.Hour, 20 * time.Hour
	isRetry := func(attempt bson.D) bool {
		return document.Text(attempt, "status") == "pending" && document.Integer(document.Get(attempt, "attempt")) > 1
	}
	retries := func(prefix string) bool { return slices.ContainsFunc(w.Documents(prefix+".history"), isRetry) }
	if w.explicitLimit != 0 || w.overtime == most || !w.hasOpenEngine() || !slices.ContainsFunc(w.sim.Prefixes(), retries) {
		return 0
	}
	w.overtime += step
	return step
}

// hasPendingRetry reports whether an operator has reopened a delivery that a group can go on with.
func (w *World) hasPendingRetry() bool {
	if prefixes := w.sim.Prefixes(); len(prefixes) > 0 {
		w.lastPrefixes = prefixes
	}
	for _, prefix := range w.lastPrefixes {
		for _, subscription := range w.Documents(prefix + ".subscriptions") {
			if w.awaitsRetry(prefix, subscription) {
				return true
			}
		}
	}
	return false
}

func (w *World) awaitsRetry(prefix string, subscription bson.D) bool {
	isReopened := func(delivery bson.D) bool {
		shares := func(field string) bool { return document.Text(delivery, field) == document.Text(subscription, field) }
		isPending := document.Text(delivery, "status") == "pending"
		return isPending && document.Has(delivery, "retriedAfter") && shares("consumerGroup") && shares("topic")
	}
	return document.Get(subscription, "paused") != true && slices.ContainsFunc(w.Documents(prefix+".deliveries"), isReopened)
}

// checkEngineBaseline rejects a fault-free run in which no handler succeeds: the search would pass
// vacuously.
func checkEngineBaseline(j *journal.Journal) error {
	subscribed, published, problem := false, false, ""
	for i := range j.Events {
		switch event := &j.Events[i]; event.Kind {
		case journal.Subscribed:
			subscribed = true
		case journal.Applied:
			reply := event.Data.(*journal.Reply)
			published = published || reply.Point == string(protocol.Publish) && reply.Error == ""
		case journal.HandlerEnded:
			failure := event.Data.(*simjournal.Attempt).Error
			if failure == "" {
				return nil
			}
			problem = "every handler failed, even without faults; the last with: " + failure
		}
	}
	switch {
	case !subscribed:
		problem = "no process has subscribed to a topic; Subscribe in the main function of one"
	case !published:
		problem = "nothing was published; Publish in the main function of a process"
	case problem == "":
		problem = "no handler was called; is the topic that is published the one that is subscribed, and is OffsetReset Earliest?"
	}
	return fmt.Errorf("%w: %s", ErrNothingHappens, problem)
}

func (w *World) hasOpenEngine() bool { return len(w.sim.Prefixes()) > 0 }

// judgeEngine checks the engine's own invariants.
func judgeEngine(outcome *finding.Outcome) []finding.Violation {
	j := (*Journal)(outcome.Journal)
	switch {
	case !hasEngine(outcome.Journal):
		return nil
	case j.Ended() == endedByViolation: // cut short, so unfinished work is no violation
		return properties.CheckPrefix(j).Violations
	}
	judged := explore.Judge(&scenarios.Run{Journal: j})
	outcome.Source, judged.Journal = judged, nil
	return judged.Violations
}

// engineView returns nil for a run without an engine.
func engineView(j *journal.Journal) func(*journal.Event) string {
	if !hasEngine(j) {
		return nil
	}
	return reports.Sentence((*Journal)(j))
}

func renderPage(out io.Writer, p *page.Page) error {
	if !hasEngine(p.Run.Journal) {
		return p.Write(out)
	}
	withLeases := reports.PageOfFailure(p.Title, reports.Found{Failure: publicFailure(p.Failure), Reproduce: p.Reproduce})
	withLeases.Evidence, withLeases.Sentence = p.Evidence, timeline.InOrder(p.Sentences)
	withLeases.Table = p.Table
	return withLeases.Write(out)
}
