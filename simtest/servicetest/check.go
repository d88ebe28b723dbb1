package servicetest

import (
	"context"
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/revision"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Check runs the crash table of an application, and fails the test for each outcome that is not
// approved in the file testdata/simtest/TESTNAME/approved. Its output has the line that approves
// one under its causes. With FENCEPOST_APPROVE=1 it adds those lines to the file, for you to
// review.
//
// open is called once for every run. It adds the application's stores to the world, with their
// prior state. The names client and observer are taken.
//
// Only the table runs, whatever the budget is, so that a faster machine finds no more outcomes. If
// Options.Runs is set, the general search of [simtest.Check] follows, whose runs with several
// faults combine outcomes.
func Check(t testing.TB, options simtest.Options, open func(w *simtest.World) Service) {
	t.Helper()
	if open == nil {
		t.Fatal(invalid(errNoAdapter))
	}
	a := newApplication(options, open)
	path, text, err := runner.FolderOf(t.Name()).ReadBeside(runner.ApprovedFile)
	if err == nil {
		err = a.approvals.Parse(text)
	}
	if err != nil {
		t.Fatal(invalid(fmt.Errorf("%s: %w", path, err)))
	}
	simtest.Check(t, tableOnly(options), a.build)
}

// Explore is [simtest.Explore] for an application. The outcomes are in Report.CrashTable.Endings.
// It reads no file, so approve outcomes in Service.Approved.
func Explore(options simtest.Options, open func(w *simtest.World) Service) (*simtest.Report, error) {
	if open == nil {
		return nil, invalid(errNoAdapter)
	}
	return simtest.Explore(tableOnly(options), newApplication(options, open).build)
}

func tableOnly(options simtest.Options) simtest.Options {
	if options.Runs == 0 {
		options.Runs = simtest.NoRuns
	}
	return options
}

// application is what all runs of a test share. It changes only in learn, while no other runs.
type application struct {
	open      func(*simtest.World) Service
	approvals outcome.Approvals
	// probe is the run without faults that is under way, or nil.
	probe      *probe
	references *references
	outline    outline
	// saved is set if runs begin with what the first start has left.
	saved *savedStart
	// from is the revision of Service.DeployedFrom. deploys is nil unless the table has its rows.
	from    *revision.Linked
	deploys *deployPlan
	// isSearched says that the general search follows the table. It confirms no jumps.
	isSearched bool
}

func newApplication(options simtest.Options, open func(*simtest.World) Service) *application {
	return &application{open: open, isSearched: tableOnly(options).Runs != simtest.NoRuns}
}

func (a *application) build(w *simtest.World) {
	service := a.open(w)
	d, err := a.newDriver(w, service)
	if err != nil {
		w.Stores().Fail(fmt.Errorf("servicetest: %w", err))
		return
	}
	service = d.service
	w.Go(client, d.runClient)
	w.Driver(client)
	for _, role := range service.roles() {
		for _, name := range service.replicasOf(role) {
			switch run, isFunc := service.Funcs[role]; {
			case a.probe != nil && name != role: // or a race of replicas would become the reference
				w.Go(name, idle)
			case isFunc:
				w.Go(name, run)
			case d.script.deploy != nil, isSet(service.Migrate):
				d.exec(name, role)
			default:
				w.Exec(name, service.Programs[role])
			}
		}
	}
	w.Client(observer, func(ctx context.Context, p *simtest.Process) error { return d.run.Watch(ctx, actorOf(p), d) })
	for _, name := range service.hosts() {
		w.Serve(name, &host{driver: d, name: name})
	}
	for _, server := range w.Stores().Hosts() {
		server.Decide = (&host{driver: d, name: server.Name}).decide
	}
	if len(service.Effects) > 0 && a.probe == nil && d.script.deploy == nil {
		w.Always("Service.Effects", d.recount(service.Effects))
	}
}

func idle(ctx context.Context, _ *simtest.Process) error {
	<-ctx.Done()
	return nil
}
