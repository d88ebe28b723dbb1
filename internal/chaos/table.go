package chaos

// The crash table on real processes: of the built-in worker, or of a user's service.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/chaos/builtin"
	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/clock"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/chaos/storm"
	"github.com/fencepost-sim/fencepost/internal/chaos/study"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Table describes a crash table. Of its Config, Scenario and Save are unused, and of the Plan all
// but Workers.
type Table struct {
	Config
	// SingleFaults adds each fault at each command of a service.
	SingleFaults bool
	// Only selects the rows and single faults whose names begin with it.
	Only string
	// RealTime keeps a service's table from skipping idle time.
	RealTime bool
	// Verbose prints each run, the full tables and the queue's description.
	Verbose bool
}

// TableReport is the outcome of a table.
type TableReport struct {
	// Tables has that of the rows, and then that of the other windows. Either may be missing.
	Tables []crashtable.Table
	// Reports has one for each row of both, and then one for each gap that is no row.
	Reports []*Report

	observer
	config    *Config
	selection string // see Table.Only
	isVerbose bool
	queue     *queue.Description
	verdict   *check.Verdict
	// notes says what was left out, and provisos what a pass rests on. Neither has full stops.
	notes, provisos, warnings []string
}

// Run writes its progress to Config.Progress, and the result to out. After Ctrl-C, it reports the
// runs so far.
func (t *Table) Run(ctx context.Context, out io.Writer) (*TableReport, error) {
	progress := newProgress(cmp.Or(t.Progress, out))
	out = masked{out}
	if t.Service.IsBuiltIn() {
		t.Plan.Workers = t.Variant.Replicas
		all := rows.Plan(queue.Protocol(), t.Plan.Workers)
		if !slices.ContainsFunc(all, func(trial rows.Trial) bool { return trial.Begins(t.Only) }) {
			return nil, fmt.Errorf("--only %q: no row begins with it. The rows are %s", t.Only, strings.Join(rows.NamesOf(all), ", "))
		}
		t.Service.Events = []builtin.Event{{Topic: t.workload().Topics[0].Name, Data: "{}"}}
	} else if err := rows.CheckOnly(t.Only); err != nil {
		return nil, err
	}
	whyRealTime := t.whyRealTime()
	options, db, err := t.open(ctx, whyRealTime == "")
	if err != nil {
		return nil, err
	}
	if options.Stores, err = openStores(&t.Service); err != nil {
		return nil, errors.Join(err, db.close())
	}
	var warnings warnings
	options.Warn = warnings.add
	options.Hint = firstOnly(progress.say)
	if t.Service.IsBuiltIn() {
		options.Workload = t.workload()
		fmt.Fprintf(out, "%s, real processes on %s\n", t.Variant, db.description)
	} else {
		fmt.Fprintf(out, "%d processes of your service on %s\n", t.Plan.Workers, t.describeStores(options.Stores, db.description))
		if whyRealTime != "" {
			progress.say("idle time is not skipped: " + whyRealTime + ". Give the worker a lease of a few seconds")
		}
	}
	result, err := t.study(ctx, study.Options{
		Options: options, Only: t.Only, SingleFaults: t.SingleFaults, Status: progress.setStatus, Found: progress.sayNew,
	})
	progress.setStatus("")
	if err := errors.Join(db.close(), closeStores(options.Stores)); err != nil {
		options.Warn("could not stop the database: " + err.Error())
	}
	if err != nil {
		return nil, t.withConnections(err)
	}
	if ctx.Err() == nil {
		t.warnOfUnused(options.Warn)
	}
	result.warnings = append(warnings.all, result.warnings...)
	result.isVerbose = t.Verbose
	return result, result.print(out)
}

// study runs the trials, and judges them.
func (c *Config) study(ctx context.Context, options study.Options) (*TableReport, error) {
	result := &TableReport{config: c, selection: options.Only, observer: observer{ofService: !c.Service.IsBuiltIn()}}
	options.Workers = c.Plan.Workers
	options.Parallel = c.Parallel
	options.Known = &c.Known
	options.Observe = result.observe
	service, err := study.Run(ctx, options)
	if err != nil {
		return nil, err
	}
	result.conclude(&service.Evidence)
	assumptions := result.verdict.Assumptions
	if hosts := service.Profile.Refreshes(); len(hosts) > 0 {
		assumptions = append(assumptions, "It rests on these hosts not rotating refresh tokens, since a crash can lose the new one: "+strings.Join(hosts, ", "))
	}
	result.provisos = c.provisos(assumptions)
	result.notes = slices.Concat(result.notes, service.Scope(), result.limits(), c.connections())
	return result, nil
}

// conclude judges the evidence, and makes the reports and the tables.
func (t *TableReport) conclude(evidence *check.Evidence) {
	t.queue = evidence.Queue
	t.verdict = check.Judge(evidence)
	t.addReports()
	t.addTables()
	if len(t.verdict.Bookkeeping) > 0 {
		t.notes = append(t.notes, "Left out as the queue's record of attempts: "+strings.Join(t.verdict.Bookkeeping, ", "))
	}
	warn := func(warning string) { t.warnings = append(t.warnings, warning) }
	t.warnOfUnknown(warn)
	var unreached []string
	for _, row := range t.verdict.Rows {
		if row.Trial.IsOptional && row.Open != "" {
			unreached = append(unreached, fmt.Sprintf("%s (%s)", row.Trial.Name, row.Open))
		}
	}
	if len(unreached) > 0 {
		warn("not reached: " + strings.Join(unreached, "; "))
	}
}

// warnOfUnused names the user's lines and flags that have matched nothing.
func (t *Table) warnOfUnused(warn func(string)) {
	if unmatched := t.Known.Unmatched(); len(unmatched) > 0 && t.Only == "" {
		warn("these known failures have not occurred: " + strings.Join(unmatched, ", "))
	}
	if unused := t.Service.Routes.UnusedMocks(); len(unused) > 0 {
		warn("--mock names a host that was never called, so check the spelling: " + strings.Join(unused, ", "))
	}
	if unused := t.Service.Routes.UnusedKeyRules(); len(unused) > 0 {
		warn("no call had a key for these flags, so check the spelling: " + strings.Join(unused, ", "))
	}
}

// workload returns that of the built-in worker. Its handler ignores a cancellation, so that a stale
// one still tries to record its success.
func (t *Table) workload() scenarios.Workload {
	stubborn := scenarios.Workload{Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Stubborn: true}}}}
	return storm.SpeedUp(stubborn.In(t.Variant))
}

// title names the workers.
func (c *Config) title() string {
	if c.Service.IsBuiltIn() {
		return "engine on real processes"
	}
	return "service"
}

// whyRealTime says why the table cannot skip idle time, or returns "".
func (t *Table) whyRealTime() string {
	switch {
	case t.Service.IsBuiltIn():
		return "the built-in worker has short leases"
	case t.RealTime:
		return "you gave --real-time"
	case t.Service.Unguarded:
		return "with --unguarded, a worker may be out of the clock's reach"
	case len(t.Service.Routes.Allowed()) > 0:
		return "a host of --allow has a clock of its own"
	case t.MongoDB != "model" && t.MongoDB != "local=1":
		return "only the model and --mongodb local=1 follow the table's clock"
	}
	if err := clock.Available(); err != nil {
		return err.Error()
	}
	return ""
}

// only returns the command that repeats one trial.
func (c *Config) only(name string) string {
	if c.Scenario != nil {
		return c.Again
	}
	return c.Again + " --only " + shell.Quote(name)
}
