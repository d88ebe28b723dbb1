package gate

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/chaos"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// DefaultFile is the gate file if none is named.
const DefaultFile = "fencepost.yaml"

//go:embed template.yaml
var template string

// Init writes a new gate file with comments.
func Init(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return fmt.Errorf("--init writes a new file: %w", err)
	}
	_, err = io.WriteString(file, template)
	return errors.Join(err, file.Close())
}

// Commands parse command lines. A key in the file means the same as the flag with its name.
type Commands struct {
	Scenario func(args []string) (*campaign.Scenario, error)
	Search   func(args []string) (*campaign.Search, error)
	Stress   func(args []string) (*stress.Config, error)
	Chaos    func(args []string) (*chaos.Config, error)
	Table    func(args []string) (*chaos.Table, error)
}

// Read checks the whole file, so that an error in its last line shows before anything runs.
func Read(path string, commands Commands) (*Gate, error) {
	text, err := textfile.Read(path, textfile.Config)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("there is no %s: simrun gate --init writes one", path)
	} else if err != nil {
		return nil, err
	}
	r := reader{&Gate{path: path}, commands}
	if err := r.read(text); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return r.Gate, nil
}

// ReportFolder returns the folder that a gate file names for its reports, or "". It reads only as
// much as it must, so that the reports can also tell of an error in the file.
func ReportFolder(path string) string {
	text, _ := textfile.Read(path, textfile.Config) // Read reports the error
	for _, part := range []string{text, reportLine.FindString(text)} {
		var file struct{ Report string }
		if yaml.Unmarshal([]byte(strings.ReplaceAll(part, "\u00a0", " ")), &file) == nil {
			return file.Report
		}
	}
	return ""
}

var reportLine = regexp.MustCompile(`(?m)^report:.*`)

type reader struct {
	*Gate
	parse Commands
}

func (r reader) read(text string) error {
	root, err := parseYAML(text)
	if err != nil {
		return err
	}
	file := root.fields("scenarios", "search", "mutants", "chaos", "tests", "report", "strict", "stress", "table")
	var empty []stage
	add := func(name string, read func([]value) []step) {
		if entries := file[name].items(); len(entries) > 0 {
			if steps := read(entries); len(steps) > 0 {
				r.stages = append(r.stages, stage{name, file[name].line, steps})
				return
			}
		}
		if file[name].given {
			empty = append(empty, stage{name, file[name].line, []step{r.skip(name)}})
		}
	}
	add("scenarios", r.scenarios)
	add("search", r.searches)
	add("mutants", r.mutants)
	add("chaos", r.chaos)
	add("table", r.tables)
	add("tests", r.tests)
	add("stress", r.stress)
	r.Report, r.Strict = file["report"].text(), boolean(file["strict"])
	if *root.err == nil && len(r.stages) == 0 {
		return errors.New("it lists nothing to check; add one of the sections scenarios, search, mutants, chaos, table, tests and stress")
	}
	r.stages = append(r.stages, empty...)
	return *root.err
}

// skip reports an empty section: its author may expect a bare "tests:" to run all tests.
func (r reader) skip(section string) step {
	return func(context.Context) error {
		r.findings.Results = append(r.findings.Results, reports.Result{
			Kind: "section", Name: section, Skipped: "the section is empty; fill it in or remove it",
		})
		return nil
	}
}

// repeatable has the flags whose key takes a list.
var repeatable = []string{
	"worker", "publish", "queue", "describe", "known", "ignore", "url-env", "mock", "allow",
	"idempotency-header", "idempotency-field", "idempotency-window", "idempotency-scope",
}

// parseEntry passes the fields to a command as flags, and blames an error on the first field that
// it mentions.
func parseEntry[T any](entry value, fields map[string]value, parse func([]string) (*T, error)) *T {
	var args []string
	var sources []value
	for _, flag := range slices.Sorted(maps.Keys(fields)) {
		values := []value{fields[flag]}
		if slices.Contains(repeatable, flag) {
			values = fields[flag].items()
		}
		if slices.Contains([]string{"mock", "describe", "idempotency-window", "idempotency-scope"}, flag) {
			values = asAssignments(values)
		}
		for _, v := range values {
			if text := v.text(); text != "" {
				args, sources = append(args, "--"+flag, text), append(sources, v)
			}
		}
	}
	parsed, err := parse(args)
	if err == nil {
		return parsed
	}
	blamed, first := entry, math.MaxInt
	for i, source := range sources {
		for _, mention := range []string{args[2*i] + " ", strconv.Quote(args[2*i+1])} {
			if at := strings.Index(err.Error(), mention); at >= 0 && at < first {
				blamed, first = source, at
			}
		}
	}
	blamed.fail("%v", err)
	return nil
}

func (r reader) scenarios(entries []value) (steps []step) {
	for _, entry := range entries {
		fields := entry.fields(sectionKeys["scenarios"]...)
		names := fields["names"].items()
		fields["variant"] = fields["variants"]
		delete(fields, "names")
		delete(fields, "variants")
		if len(names) == 0 {
			entry.fail(`names is empty; write all, or names that "simrun list" shows`)
		} else if all := names[0]; len(names) == 1 && all.text() == "all" {
			names = nil
			for _, s := range scenarios.All {
				all.node = &yaml.Node{Kind: yaml.ScalarNode, Value: s.Name}
				names = append(names, all)
			}
		}
		for _, name := range names {
			fields["scenario"] = name
			scenario := parseEntry(entry, fields, r.parse.Scenario)
			steps = append(steps, func(ctx context.Context) error { return r.findings.AddScenario(ctx, scenario) })
		}
	}
	return steps
}

func (r reader) searches(entries []value) (steps []step) {
	for _, entry := range entries {
		fields := entry.fields(sectionKeys["search"]...)
		coverage := percentage(fields["coverage"])
		if s := fields["strategy"].text(); coverage > 0 && (s == "crashes" || s == "exhaustive") {
			fields["coverage"].fail("strategy %s does not measure it; use places, random, pct or coverage", s)
		}
		minimums := campaign.Minimums{Coverage: coverage, Exercised: minimumRuns(fields["exercised"])}
		delete(fields, "coverage")
		delete(fields, "exercised")
		search := parseEntry(entry, fields, r.parse.Search)
		steps = append(steps, func(ctx context.Context) error {
			return r.findings.AddSearch(ctx, search, minimums, r.stderr)
		})
	}
	return steps
}

// minimumRuns reads one number for all invariants, or a mapping from IDs and "all" to numbers.
func minimumRuns(v value) map[string]int {
	if !v.given {
		return nil
	}
	keys := []string{"all"}
	for _, p := range properties.Everything() {
		keys = append(keys, p.ID)
	}
	fields := map[string]value{"all": v}
	if v.node != nil && v.node.Kind == yaml.MappingNode {
		fields = v.fields(keys...)
	}
	minimums := map[string]int{}
	for _, key := range keys {
		minimums[key] = minimums["all"]
		if field := fields[key]; field.given {
			runs, err := strconv.Atoi(field.text())
			if err != nil || runs < 0 {
				field.fail("%q must be a number of runs, such as 10", field.text())
			}
			minimums[key] = runs
		}
	}
	delete(minimums, "all")
	return minimums
}

func percentage(v value) float64 {
	text, explicit := strings.CutSuffix(cmp.Or(v.text(), "0"), "%")
	percent, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil || !(percent >= 0 && percent <= 100) {
		v.fail("%q must be a percentage from 0 to 100", text)
	} else if !explicit && percent > 0 && percent <= 1 && text != "1" {
		v.fail("%s looks like a fraction; write a percentage: %.4g, or %s%%", text, percent*100, text)
	}
	return percent
}

func (r reader) mutants(names []value) []step {
	var all []*mutants.Mutant
	for _, v := range names {
		name := v.text()
		if name == "all" {
			name = ""
		}
		selected, err := campaign.SelectMutants(name)
		if err != nil {
			v.fail("%v", err)
		}
		all = append(all, selected...)
	}
	return []step{func(ctx context.Context) error { return r.runMutants(ctx, all) }}
}

func (r reader) chaos(entries []value) []step {
	var runs []*chaos.Config
	for _, entry := range entries {
		fields := entry.fields(sectionKeys["chaos"]...)
		runs = append(runs, parseEntry(entry, fields, r.parse.Chaos))
	}
	return []step{func(ctx context.Context) error { return r.runChaos(ctx, runs) }}
}

func (r reader) tables(entries []value) (steps []step) {
	for i, entry := range entries {
		fields := entry.fields(sectionKeys["table"]...)
		table := parseEntry(entry, fields, r.parse.Table)
		steps = append(steps, func(ctx context.Context) error { return r.runTable(ctx, table, i+1) })
	}
	return steps
}

func (r reader) tests(entries []value) (steps []step) {
	for _, entry := range entries {
		fields := entry.fields(sectionKeys["tests"]...)
		suite := testSuite{budget: duration(fields["budget"]), timeout: duration(fields["timeout"])}
		suite.keepGoing = boolean(fields["keep-going"])
		for _, pattern := range fields["packages"].items() {
			suite.packages = append(suite.packages, pattern.text())
		}
		if len(suite.packages) > 0 {
			steps = append(steps, func(ctx context.Context) error { return r.test(ctx, suite) })
		} else if suite.budget+suite.timeout != "" {
			entry.fail("packages is empty; list patterns for go test, such as [./...]")
		}
	}
	return steps
}

// boolean accepts the spellings of YAML's core schema.
func boolean(v value) bool {
	switch text := v.text(); text {
	case "true", "True", "TRUE":
		return true
	case "", "false", "False", "FALSE":
	default:
		v.fail("%q must be true or false", text)
	}
	return false
}

func duration(v value) string {
	text := v.text()
	if d, err := time.ParseDuration(text); text != "" && (err != nil || d <= 0) {
		v.fail("%q must be a positive duration, such as 20s", text)
	}
	return text
}
