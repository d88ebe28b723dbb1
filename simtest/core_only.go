//go:build fencepost_core

package simtest

// What stands in for engine.go and mongodb.go in a build that imports the core alone.

import (
	"context"
	"io"
	"net"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// World is the simulated environment of one run. Add processes to it with [World.Go], and
// invariants with [World.Always], [World.Finally] or a helper such as [World.AtMostOnce].
type World struct{ runState }

type (
	// Failure is one violation of a run.
	Failure = finding.Failure
	// Journal is the record of a run.
	Journal = journal.Journal

	through = *struct{}
	clients struct{}
)

// Journal returns the record of the run.
func (w *World) Journal() *Journal { return w.core.Journal() }

func (w *World) open(config world.Config, _ through) (err error) {
	w.core, err = world.New(config)
	return err
}

func (w *World) addProcess(name string, main func(context.Context, *Process) error) {
	w.core.Go(name, func(ctx context.Context, _ *world.Process) error { return main(ctx, w.newProcess(name)) })
}

func (*World) close()                                 {}
func (*World) hasPendingRetry() bool                  { return false }
func (*World) delivered() bool                        { return false }
func (*World) hasOpenEngine() bool                    { return false }
func (*World) hasUnusedURI() bool                     { return false }
func (*World) saveDocuments() func(*World) error      { return func(*World) error { return nil } }
func (*World) listDocuments() ([]state.Record, error) { return nil, nil }
func (clients) expand(text string) string             { return text }

func publicFailure(f *Failure) *Failure                                           { return f }
func coreFailure(f *Failure) *Failure                                             { return f }
func checkEngineBaseline(*journal.Journal) error                                  { return nil }
func judgeEngine(*finding.Outcome) []finding.Violation                            { return nil }
func engineView(*journal.Journal) func(*journal.Event) string                     { return nil }
func renderPage(out io.Writer, p *page.Page) error                                { return p.Write(out) }
func dialMongo(context.Context, *simos.Process, string, string) (net.Conn, error) { return nil, nil }
