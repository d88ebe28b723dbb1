// Package chaos runs a chaos test for "simrun chaos" or the gate: it starts the database, has
// package storm or package study do the runs, and turns what they show into reports.
package chaos

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/chaos/seccomp"
	"github.com/fencepost-sim/fencepost/internal/chaos/storm"
	"github.com/fencepost-sim/fencepost/internal/chaos/study"
	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Config describes a chaos run.
type Config struct {
	Scenario *scenarios.Scenario // nil for random faults
	Variant  scenarios.Variant
	Plan     storm.Plan
	Service  player.Service
	StepDown bool   // see rig.Options
	Database string // empty for a temporary one
	MongoDB  string // see CheckMongoDB
	Mutant   string // enabled in the built-in worker
	Save     string // the directory for the records of failed rounds
	Known    check.Known
	Parallel int    // how many trials run at once; zero for the default
	Again    string // the command that repeats the run; Run redacts it
	// Progress, if set, gets what is said while the runs go on, in place of the output.
	Progress io.Writer
}

// open starts the database, and returns the options of a run on it. The executable must be simrun:
// its commands "work" and "model" are the child processes. If the run skips idle time, each
// bench starts a database instead.
func (c *Config) open(ctx context.Context, skips bool) (options player.Options, db database, err error) {
	if err := seccomp.Available(); err != nil && !c.Service.IsBuiltIn() && !c.Service.Unguarded {
		return options, db, fmt.Errorf("your service was not started, since its direct connections cannot be stopped here: %w. "+
			"A client that ignores the proxy variables, such as Stripe's SDK, would reach its real provider. "+
			"Run simrun in a Linux container, or accept that risk with --unguarded", err)
	}
	simrun, err := os.Executable()
	if err != nil {
		return options, db, err
	}
	if skips {
		db = database{description: describeDatabase(c.MongoDB), close: func() error { return nil }}
	} else if db, err = openDatabase(ctx, c.MongoDB, simrun, nil); err != nil {
		return options, db, err
	}
	if !c.Service.IsBuiltIn() {
		redact.RememberEnvironment(os.Environ())
		for _, command := range append([]string{c.Service.Publisher, c.Service.Load, c.Service.Setup}, c.Service.Workers...) {
			redact.RememberCommand(command)
		}
	}
	c.Again = redact.Known(strings.ReplaceAll(c.Again, db.uri, redact.URI(db.uri)))
	options = player.Options{
		Options: rig.Options{URI: db.uri, Database: c.Database, StepDown: c.StepDown, Primary: db.primary},
		Self:    []string{simrun, "work"},
		Service: &c.Service,
	}
	if skips {
		options.Server = serverOnClock(c.MongoDB, simrun)
	}
	if c.Mutant != "" {
		options.Self = append(options.Self, c.Mutant)
	}
	return options, db, nil
}

func (c *Config) newReport() *Report {
	return &Report{
		Result:   reports.Result{Kind: "chaos", Name: c.name(), Checks: []reports.Check{}, Reproduce: c.Again},
		observer: observer{ofService: !c.Service.IsBuiltIn()},
	}
}

// Run writes progress and the verdict to out.
func (c *Config) Run(ctx context.Context, out io.Writer) (*Report, error) {
	out = masked{out}
	options, db, err := c.open(ctx, false)
	if err != nil {
		return nil, err
	}
	report := c.newReport()
	var warnings warnings
	options.Warn = warnings.add
	options.Hint = firstOnly(newProgress(cmp.Or(c.Progress, out)).say)
	c.introduce(out, db.description)
	err = c.inject(ctx, options, out, report)
	if err := db.close(); err != nil {
		report.warn("could not stop the database: " + err.Error())
	}
	warnings.moveTo(report)
	report.warnOfUnknown(report.warn)
	if report.provisos == nil {
		report.provisos = c.provisos(nil)
	}
	report.connections = c.connections()
	if note := report.knownNote(); note != "" {
		report.warn(note)
	}
	if err := report.unlessInconclusive(ctx, err); err != nil {
		if report.Result.Note != "" {
			err = fmt.Errorf("%w\nWarning: %s", err, report.Result.Note)
		}
		return nil, c.withConnections(err)
	}
	return report, report.conclude(out)
}

// connections returns a sentence for each way in which connections were treated that are no
// recorded calls. All runs must have ended.
func (c *Config) connections() (sentences []string) {
	notes, _ := c.Service.Routes.Notes()
	for _, note := range notes {
		sentences = append(sentences, strings.ToUpper(note[:1])+inert.Text(note[1:]))
	}
	return sentences
}

// withConnections adds those sentences to an error, since a refusal may be why a worker has failed.
func (c *Config) withConnections(err error) error {
	for _, sentence := range c.connections() {
		err = fmt.Errorf("%w\n%s", err, sentence)
	}
	return err
}

// masked hides the service's secrets, which a journal may have in any document.
type masked struct{ io.Writer }

func (m masked) Write(text []byte) (int, error) {
	_, err := io.WriteString(m.Writer, redact.Known(string(text)))
	return len(text), err
}

// firstOnly returns a function that says a line, at its first call.
func firstOnly(say func(line string)) func(line string) {
	var once sync.Once
	return func(line string) { once.Do(func() { say(line) }) }
}

// warnings collects those of runs that go on side by side.
type warnings struct {
	mu  sync.Mutex
	all []string
}

func (w *warnings) add(warning string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.all, warning) {
		w.all = append(w.all, warning)
	}
}

// moveTo needs all runs to have ended.
func (w *warnings) moveTo(r *Report) {
	for _, warning := range w.all {
		r.warn(warning)
	}
}

// provisos lists what a pass rests on, and what it leaves out.
func (c *Config) provisos(assumptions []string) []string {
	sentences := assumptions
	if hosts := c.Service.Routes.Uncovered(); len(hosts) > 0 {
		sentences = append(sentences, "It does not cover what the workers do at "+strings.Join(hosts, ", ")+", because of --allow")
	}
	if _, gaps := c.Service.Routes.Notes(); len(gaps) > 0 {
		sentences = append(sentences, "It does not cover these connections: "+inert.Text(strings.Join(gaps, ", ")))
	}
	if c.Service.Unguarded {
		sentences = append(sentences, "It does not cover calls that have bypassed the proxy, because of --unguarded")
	}
	return sentences
}

func (c *Config) name() string {
	if c.Scenario == nil {
		return "drawn faults" // released in results.json
	}
	return c.nameOf(c.Scenario.Name)
}

// nameOf returns the name of the result of a scenario, or of a row.
func (c *Config) nameOf(scenario string) string {
	if c.Service.IsBuiltIn() {
		return scenario + " " + c.Variant.String()
	}
	return scenario
}

func (c *Config) introduce(out io.Writer, database string) {
	switch s := c.Scenario; {
	case s == nil:
		fmt.Fprintf(out, "%d workers and a publisher, real processes on %s, for %v. Random seed: %d.\n\n",
			c.Plan.Workers, database, c.Plan.Duration, c.Plan.Seed)
	case !c.Service.IsBuiltIn():
		fmt.Fprintf(out, "%s: %s\n%d processes of your service on %s\n\n",
			s.Name, s.Title, c.Plan.Workers, database)
	default:
		fmt.Fprintf(out, "%s: %s\n%s, real processes on %s\n\n%s\n\n",
			s.Name, s.Title, c.Variant, database, wrap(s.Story, 100))
		fmt.Fprintf(out, "All times are %d times shorter than in the simulation: "+
			"a lease lasts 2 s, not 30.\n\n", storm.Faster)
	}
}

func (c *Config) inject(ctx context.Context, options player.Options, out io.Writer, r *Report) error {
	switch {
	case c.Scenario == nil:
		options.Say = out
		random := &randomRun{Report: r, config: c, out: masked{cmp.Or(c.Progress, out)}}
		if err := storm.Run(ctx, options, c.Plan, random.addRound); err != nil {
			return err
		}
		random.finish()
		return nil
	case !c.Service.IsBuiltIn():
		return c.tryScenario(ctx, options, out, r)
	}
	result, err := storm.Scenario(ctx, options, c.Scenario, c.Variant)
	if err != nil {
		return err
	}
	r.judgeScenario(result)
	return r.printRun(out, c.Scenario, false)
}

// tryScenario runs one row of a service's table. It waits longer for its fault than a table does: a
// handler that the run cannot fail may fail by itself.
func (c *Config) tryScenario(ctx context.Context, options player.Options, out io.Writer, r *Report) error {
	if err := rows.CheckScenario(c.Scenario.Name); err != nil {
		return err
	}
	result, err := c.study(ctx, study.Options{
		Options: options, Only: c.Scenario.Name, Patience: c.Plan.Duration, NeedsProtocol: true,
		Status: func(string) {}, Found: func(check.Row) {},
	})
	if err != nil {
		return err
	}
	template := r.Result
	*r = *result.Reports[0]
	r.Result.Name, r.Result.Reproduce = template.Name, template.Reproduce
	r.window = ""
	r.observer = result.observer
	r.provisos = result.provisos
	for _, gap := range result.verdict.Gaps {
		if gap.Known == "" && (c.Service.Load == "" || gap.Name == c.Scenario.Name || gap.IsFinal) {
			r.inconclusive(gap.Why)
		} else {
			r.warn(gap.Name + ": " + gap.Why)
		}
	}
	if r.run == nil {
		return nil
	}
	return r.printRun(out, c.Scenario, len(result.verdict.Compared) > 0)
}

func (c *Config) saveRound(round *storm.Round, record []byte) (path string, err error) {
	if err := os.MkdirAll(c.Save, 0o777); err != nil {
		return "", fmt.Errorf("--save: %w", err)
	}
	path = filepath.Join(c.Save, fmt.Sprintf("chaos-seed-%d-round-%d-%s.txt",
		c.Plan.Seed, round.Number, round.Journal.Hash()[:8]))
	return path, os.WriteFile(path, []byte(redact.Known(string(record))), 0o666)
}
