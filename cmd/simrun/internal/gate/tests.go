package gate

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/internal/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/text/shell"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/simtest"
)

// testSuite is the section "tests".
type testSuite struct {
	packages        []string
	budget, timeout string
}

// testEvent is a line of "go test -json" (go doc test2json).
type testEvent struct {
	Action, Package, Test, Output string
	ImportPath, FailedBuild       string // of a package that is compiled
	Elapsed                       float64
}

func (g *Gate) test(ctx context.Context, suite testSuite) error {
	args := []string{"-json"}
	if suite.timeout != "" {
		args = append(args, "-timeout", suite.timeout)
	}
	command, err := overlay.Test(ctx, append(args, suite.packages...), g.problems)
	if err != nil {
		return err
	}
	command.Env = append(command.Environ(), "FENCEPOST_KEEP=yes")
	if suite.budget != "" {
		command.Env = append(command.Env, "FENCEPOST_BUDGET="+suite.budget)
	}
	if g.Report != "" {
		folder, err := filepath.Abs(g.Report)
		if err != nil {
			return err
		}
		command.Env = append(command.Env, "FENCEPOST_REPORT="+folder)
	}
	command.Stderr = g.problems
	out, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	tested := &testResults{said: map[string][]byte{}, running: map[string][]string{}, module: moduleHere(ctx)}
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var event testEvent
		if json.Unmarshal(lines.Bytes(), &event) == nil {
			tested.take(event)
		}
	}
	ended := (*exec.ExitError)(nil)
	if err := errors.Join(lines.Err(), command.Wait()); err != nil && !errors.As(err, &ended) {
		return err
	}
	if ended != nil && !slices.ContainsFunc(tested.results, func(r reports.Result) bool { return r.Status() == reports.Violated }) {
		return fmt.Errorf("go test: %w, and no test says why", ended)
	}
	if !slices.ContainsFunc(tested.results, func(r reports.Result) bool { return len(r.Checks) > 0 || r.Skipped != "" }) {
		none := reports.Check{Name: "there are tests", Violations: []reports.Violation{{What: "no test ran; write one, or leave tests out of the file"}}}
		tested.results = []reports.Result{{Kind: "go test", Name: strings.Join(suite.packages, " "), Checks: []reports.Check{none}}}
	}
	g.findings.Results, g.kept = append(g.findings.Results, tested.results...), append(g.kept, tested.kept...)
	return nil
}

// testResults puts together what go test tells, a result for each package.
type testResults struct {
	results []reports.Result
	said    map[string][]byte   // by package and test, and by what is compiled
	running map[string][]string // by package: tests that have not ended
	module  string              // that the packages belong to, if it is known
	kept    []string            // files of plans that have failed
}

func (t *testResults) take(event testEvent) {
	key := event.Package + " " + event.Test
	if event.Package == "" {
		t.said[event.ImportPath] = append(t.said[event.ImportPath], event.Output...)
		return
	}
	i := slices.IndexFunc(t.results, func(r reports.Result) bool { return r.Name == event.Package })
	if i < 0 {
		i = len(t.results)
		t.results = append(t.results, reports.Result{Kind: "go test", Name: event.Package, Reproduce: shell.Simrun("test", event.Package)})
	}
	result := &t.results[i]
	switch event.Action {
	case "output":
		t.said[key] = append(t.said[key], event.Output...)
		return
	case "run":
		t.running[event.Package] = append(t.running[event.Package], event.Test)
		return
	case "pass", "fail", "skip":
		t.running[event.Package] = slices.DeleteFunc(t.running[event.Package], func(test string) bool { return test == event.Test })
	default:
		return
	}
	output := string(t.said[key])
	delete(t.said, key)
	check, failed := reports.Check{Name: event.Test}, []string{event.Test}
	if event.Action == "skip" && event.Test == "" && strings.Contains(output, "[no test files]") {
		t.results = slices.Delete(t.results, i, i+1)
		return
	}
	if event.Action == "skip" { // it counts as nothing that holds
		skipped := reports.Result{Kind: "go test", Name: strings.TrimSpace(key), Skipped: reason(output, t.folder(event.Package))}
		if event.Test == "" {
			*result = skipped
		} else {
			t.results = append(t.results, skipped)
		}
		return
	}
	if event.Test == "" {
		result.Took = time.Duration(event.Elapsed * float64(time.Second))
		check.Name = "package"
		if event.Action != "fail" || result.Status() == reports.Violated {
			return
		}
		var cause string
		cause, failed = t.broken(event)
		output = cause + output
	}
	if event.Action == "fail" {
		again := result.Reproduce
		if len(failed) > 0 {
			again += " -run " + shell.Quote(shell.RunPattern(failed...))
		}
		// The kept plan stays on the CI machine, and a shorter local search may miss the failure.
		if replay := replayLine.FindStringSubmatch(output); replay != nil && event.Test != "" {
			again += replay[1]
		}
		what := reason(output, t.folder(event.Package))
		if what == noReason && slices.ContainsFunc(result.Checks, func(c reports.Check) bool {
			return len(c.Violations) > 0 && strings.HasPrefix(c.Name, event.Test+"/")
		}) {
			what = "a subtest failed"
		}
		check.Violations = []reports.Violation{{What: what, Story: output, Lines: t.lines(event, what), Reproduce: again, Page: pageIn(output)}}
	}
	for _, match := range keptLine.FindAllStringSubmatch(output, -1) {
		t.kept = append(t.kept, path.Join(t.folder(event.Package), match[1]))
	}
	for _, stale := range stalePlan.FindAllString(output, -1) {
		t.results = append(t.results,
			reports.Result{Kind: "go test", Name: key + " (kept plan)", Skipped: stale})
	}
	if cut := cutShort.FindString(output); cut != "" && event.Action == "pass" {
		t.results = append(t.results, reports.Result{Kind: "go test", Name: strings.TrimSpace(key), Skipped: cut})
		return
	}
	t.results[i].Checks = append(t.results[i].Checks, check)
}

// broken returns why a package failed without a failing test: it was not compiled,
// or a test never ended, because of a panic or the time limit. It names the tests to run again.
func (t *testResults) broken(event testEvent) (text string, outer []string) {
	text = string(t.said[event.FailedBuild])
	for _, test := range t.running[event.Package] {
		text += string(t.said[event.Package+" "+test])
		if !strings.Contains(test, "/") {
			outer = append(outer, test)
		}
	}
	return text, outer
}

// cutShort finds what simtest says of a search that the budget has ended.
var cutShort = regexp.MustCompile(regexp.QuoteMeta(simtest.CutShort) + `[^\n]*`)

// stalePlan finds a kept plan whose fault is no longer injected. The search still ran.
var stalePlan = regexp.MustCompile(`\S+ has no use any more: [^\n]*`)

// replayLine captures the flags that replay a simtest failure.
var replayLine = regexp.MustCompile(`(?m)^\s*reproduce .*?( -simtest\.seed=.*)$`)

// moduleHere is the module of the current folder; empty if there is none.
func moduleHere(ctx context.Context) string {
	said, err := exec.CommandContext(ctx, "go", "list", "-m").Output()
	if err != nil {
		return "" // go test says what is wrong
	}
	return strings.TrimSpace(string(said))
}

// inTest is where a test has complained.
var inTest = regexp.MustCompile(`^([^\s:/]+\.go):(\d+): `)

// lines is the line of the test that has complained.
func (t *testResults) lines(event testEvent, what string) []explore.Line {
	match := inTest.FindStringSubmatch(what)
	if match == nil || t.module == "" || !strings.HasPrefix(event.Package, t.module) {
		return nil
	}
	number, err := strconv.Atoi(match[2])
	if err != nil {
		return nil
	}
	return []explore.Line{{File: path.Join(t.folder(event.Package), match[1]), Line: number, Function: event.Test}}
}

// folder is where a package is, as seen from the module.
func (t *testResults) folder(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, t.module), "/")
}

// keptLine is how simtest names the file of a plan that it keeps.
var keptLine = regexp.MustCompile(`(?m)^\s*kept      ([^:\n]+): commit it`)

// pageLine is how simtest names the page of a failure.
var pageLine = regexp.MustCompile(`(?m)^\s*report    (.+\.html)$`)

// pageIn is the page that a test has written into the folder of the reports.
func pageIn(output string) string {
	if match := pageLine.FindStringSubmatch(output); match != nil {
		return filepath.Base(match[1])
	}
	return ""
}
