package simtest

// What a world asks of package simmongo, if the test imports that.

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
	"github.com/fencepost-sim/fencepost/simtest/internal/plugin"
)

// Plugin is where package simmongo finds its part of the world. Tests do not call it.
func (w *World) Plugin() plugin.World { return w.plugin }

// Plugin is where package simmongo finds its part of the process. Tests do not call it.
func (p *Process) Plugin() plugin.Process { return p.plugin }

func (w *World) open(config world.Config) (err error) {
	w.plugin, err = plugin.Linked.Open(config, plugin.Test{Warn: w.warn, IsSeeded: w.stores.IsSeeded})
	if err == nil {
		w.core = w.plugin.Core()
		w.core.AllowOvertime(w.overtimeForRetries)
	}
	return err
}

func (w *World) addProcess(name string, main func(context.Context, *Process) error) {
	w.plugin.Go(name, func(ctx context.Context, part plugin.Process) error {
		p := w.newProcess(name)
		p.plugin = part
		return main(ctx, p)
	})
}

func dialPlugin(ctx context.Context, _ *simos.Process, network, address string) (net.Conn, error) {
	return plugin.Linked.Dial(ctx, network, address)
}

// overtimeForRetries extends the default limit while an engine retries an event, since its default
// retries outlast that.
func (w *World) overtimeForRetries() time.Duration {
	const step, most = time.Hour, 20 * time.Hour
	if w.explicitLimit != 0 || w.overtime == most || !w.plugin.IsRetrying() {
		return 0
	}
	w.overtime += step
	return step
}

// hasEngine reports whether a process has opened an engine.
func hasEngine(j *journal.Journal) bool {
	return slices.ContainsFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.EngineOpened })
}

// checkEngineBaseline rejects a fault-free run in which no handler succeeds: the search would pass
// vacuously.
func checkEngineBaseline(j *journal.Journal) error {
	if problem := plugin.Linked.Idleness(j); problem != "" {
		return fmt.Errorf("%w: %s", ErrNothingHappens, problem)
	}
	return nil
}

// judgeEngine checks the engine's own invariants.
func judgeEngine(outcome *finding.Outcome) []finding.Violation {
	if !hasEngine(outcome.Journal) {
		return nil
	}
	return plugin.Linked.Judge(outcome, outcome.Journal.Ended() == endedByViolation)
}

// engineView returns nil for a run without an engine.
func engineView(j *journal.Journal) func(*journal.Event) string {
	if !hasEngine(j) {
		return nil
	}
	return plugin.Linked.Sentences(j)
}

func renderPage(out io.Writer, p *page.Page) error {
	if !hasEngine(p.Run.Journal) {
		return p.Write(out)
	}
	return plugin.Linked.WritePage(out, p)
}
