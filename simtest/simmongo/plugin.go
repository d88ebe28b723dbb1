package simmongo

// How package simtest reaches MongoDB and the engine.

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"

	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	simjournal "github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/internal/plugin"
)

func init() { plugin.Linked = mongoDB{} }

// mongoDB implements plugin.Plugin.
type mongoDB struct{}

func (mongoDB) Open(c world.Config, test plugin.Test) (plugin.World, error) {
	w, err := sim.New(sim.Config{Plan: c.Plan, Seed: c.Seed, Start: c.Start, Limit: c.Limit, InBubble: c.InBubble, Kernel: c.Kernel})
	if err != nil {
		return nil, err
	}
	return &run{test: test, sim: w, clients: mongodriver.In(w)}, nil
}

func (mongoDB) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return mongodriver.Dialer{Next: noBackend{}}.DialContext(ctx, network, address)
}

// noBackend passes every address on to the simulated network.
type noBackend struct{}

func (noBackend) DialContext(context.Context, string, string) (net.Conn, error) { return nil, nil }

func (mongoDB) Idleness(j *journal.Journal) string {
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
				return ""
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
		problem = "no handler was called; is the topic that is published the one that is subscribed, " +
			"is the event due within Options.Limit, and does the main function that subscribes end with p.Wait(ctx)?"
	}
	return problem
}

func (mongoDB) Judge(outcome *finding.Outcome, isCutShort bool) []finding.Violation {
	j := (*simjournal.Journal)(outcome.Journal)
	if isCutShort {
		return properties.ViolationsSoFar(j)
	}
	judged := explore.Judge(&scenarios.Run{Journal: j})
	outcome.Source, judged.Journal = judged, nil
	return judged.Violations
}

func (mongoDB) Sentences(j *journal.Journal) func(*journal.Event) string {
	return reports.Sentence((*simjournal.Journal)(j))
}

func (mongoDB) WritePage(out io.Writer, p *page.Page) error {
	withLeases := reports.PageOfFailure(p.Title, reports.Found{Failure: explore.FailureOf(p.Failure), Reproduce: p.Reproduce})
	withLeases.Evidence, withLeases.Sentence = p.Evidence, timeline.InOrder(p.Sentences)
	withLeases.Table = p.Table
	return withLeases.Write(out)
}

// run is the database of one world, with its engines. It implements plugin.World.
type run struct {
	test    plugin.Test
	sim     *sim.World
	clients *mongodriver.Clients
	ended   sim.Ended
	// prefixes and subscriptions are those of the first read events of the journal.
	subscriptions []plugin.Subscription
	prefixes      []string
	read          int
	seeded        []string    // the collections of Insert
	checked       []namespace // those of Documents
}

func runOf(w *simtest.World) *run { return w.Plugin().(*run) }

func (w *run) Core() *world.World { return world.Of(w.sim) }
func (w *run) Close()             { w.clients.Close() }
func (w *run) HasUnusedURI() bool { return w.clients.Unheard() }

// Mistakes finds seeded collections that the processes have looked for only in another database.
func (w *run) Mistakes() (mistakes []string) {
	for _, collection := range w.seeded {
		if used := w.clients.DatabasesOf(collection); len(used) > 0 && !slices.Contains(used, sim.Database) {
			mistakes = append(mistakes, fmt.Sprintf("simmongo.Insert has seeded %s in the database %q, but the processes use it in %q; "+
				"let them use simmongo.Database, or the database of simmongo.URI", collection, sim.Database, used[0]))
		}
	}
	return mistakes
}

func (w *run) Go(name string, main func(context.Context, plugin.Process) error) {
	w.sim.Go(name, func(ctx context.Context, started *sim.Process) error {
		return main(ctx, &process{clients: w.clients, sim: started, contact: w.Core().Process(name).Instance()})
	})
}

func (w *run) Save() (restore func(plugin.World) error) {
	oplog := slices.Clone(w.sim.Model().OplogSince(0))
	return func(later plugin.World) error { return later.(*run).sim.Model().Replay(oplog) }
}

// process is one incarnation of a process. It implements plugin.Process.
type process struct {
	clients    *mongodriver.Clients
	sim        *sim.Process
	contact    *world.Instance
	client     *mongo.Client
	connecting sync.Mutex
}

func processOf(p *simtest.Process) *process {
	if p == nil {
		panic("simmongo: the process is nil; pass the one that its main function gets, and read in a check with simmongo.Documents")
	}
	return p.Plugin().(*process)
}

func (p *process) Expand(text string) string {
	if !strings.Contains(text, ProgramURI) {
		return text
	}
	return strings.ReplaceAll(text, ProgramURI, p.clients.URI(p.sim))
}
