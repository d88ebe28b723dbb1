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

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/testjson"
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/reports"
)

// testSuite is the section "tests".
type testSuite struct {
	packages        []string
	budget, timeout string
	keepGoing       bool
}

func (g *Gate) test(ctx context.Context, suite testSuite) error {
	args := []string{"-json"}
	if suite.timeout != "" {
		args = append(args, "-timeout", suite.timeout)
	}
	command, err := overlay.Test(ctx, append(args, suite.packages...), g.stderr)
	if err != nil {
		return err
	}
	command.Env = append(command.Environ(), "FENCEPOST_KEEP=yes", attribute.Variable+"=yes")
	if suite.budget != "" {
		command.Env = append(command.Env, "FENCEPOST_BUDGET="+suite.budget)
	}
	if suite.keepGoing {
		command.Env = append(command.Env, "FENCEPOST_KEEP_GOING=true")
	}
	if g.Report != "" {
		folder, err := filepath.Abs(g.Report)
		if err != nil {
			return err
		}
		command.Env = append(command.Env, "FENCEPOST_REPORT="+folder)
	}
	command.Stderr = g.stderr
	out, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}, module: currentModule(ctx)}
	lines := bufio.NewScanner(out)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var event testjson.Event
		if json.Unmarshal(lines.Bytes(), &event) == nil {
			tested.add(event)
		}
	}
	err = errors.Join(lines.Err(), command.Wait())
	exitErr, exited := errors.AsType[*exec.ExitError](err)
	if err != nil && !exited {
		return err
	}
	if exitErr != nil && !slices.ContainsFunc(tested.results, func(r reports.Result) bool { return r.Status() == reports.Violated }) {
		return fmt.Errorf("go test: %w, and no test says why", exitErr)
	}
	if !slices.ContainsFunc(tested.results, func(r reports.Result) bool { return len(r.Checks) > 0 || r.Skipped != "" }) {
		none := reports.Check{
			Name:       "there are tests",
			Violations: []reports.Violation{{What: "no test ran; write one, or leave tests out of the file"}},
		}
		tested.results = []reports.Result{{Kind: "go test", Name: strings.Join(suite.packages, " "), Checks: []reports.Check{none}}}
	}
	g.findings.Results, g.kept = append(g.findings.Results, tested.results...), append(g.kept, tested.kept...)
	return nil
}

// testResults aggregates the events of go test into one result per package.
type testResults struct {
	results    []reports.Result
	output     map[string][]byte   // by package and test, or by import path for a build
	running    map[string][]string // by package: tests that have not ended
	attributes []testjson.Event    // of tests that have not ended
	module     string              // empty if unknown
	kept       []string            // saved plans of failed tests
}

func (t *testResults) add(event testjson.Event) {
	key := event.Package + " " + event.Test
	if event.Package == "" {
		t.output[event.ImportPath] = append(t.output[event.ImportPath], event.Output...)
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
		if !isDataLine(event) {
			t.output[key] = append(t.output[key], event.Output...)
		}
		return
	case "attr":
		t.attributes = append(t.attributes, event)
		return
	case "run":
		t.running[event.Package] = append(t.running[event.Package], event.Test)
		return
	case "pass", "fail", "skip":
		t.running[event.Package] = slices.DeleteFunc(t.running[event.Package], func(test string) bool { return test == event.Test })
	default:
		return
	}
	output := string(t.output[key])
	delete(t.output, key)
	check, failed := reports.Check{Name: event.Test}, []string{event.Test}
	if event.Action == "skip" && event.Test == "" && strings.Contains(output, "[no test files]") {
		t.results = slices.Delete(t.results, i, i+1)
		return
	}
	if event.Action == "skip" { // a skip is not a pass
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
		cause, failed = t.packageFailure(event)
		output = cause + output
	}
	if event.Action == "fail" {
		rerun := result.Reproduce
		if len(failed) > 0 {
			rerun += " -run " + shell.Quote(shell.RunPattern(failed...))
		}
		check.Violations = t.violations(event, output, rerun)
		if first := &check.Violations[0]; first.What == noReason && slices.ContainsFunc(result.Checks, func(c reports.Check) bool {
			return len(c.Violations) > 0 && strings.HasPrefix(c.Name, event.Test+"/")
		}) {
			first.What = "a subtest failed"
		}
	}
	t.results[i].CrashTables = append(t.results[i].CrashTables, tablesOf(event.Test, t.takeAll(event, attribute.Cell))...)
	for _, plan := range t.take(event, attribute.Kept) {
		t.kept = append(t.kept, path.Join(t.folder(event.Package), plan))
	}
	for _, obsolete := range t.take(event, attribute.Obsolete) { // the search still ran
		t.results = append(t.results, reports.Result{Kind: "go test", Name: key + outdatedPlan, Skipped: obsolete})
	}
	for _, note := range append(t.take(event, attribute.Accepted), t.take(event, attribute.NeedsRace)...) {
		t.results[i].Note = strings.TrimPrefix(t.results[i].Note+"; "+event.Test+": "+note, "; ")
	}
	for _, gone := range t.take(event, attribute.Gone) {
		t.results = append(t.results, reports.Result{Kind: "go test", Name: key + goneFinding, Skipped: gone})
	}
	if why := t.take(event, attribute.Incomplete); why != nil && event.Action == "pass" {
		skipped := "incomplete: " + strings.Join(why, "; ")
		t.results = append(t.results, reports.Result{Kind: "go test", Name: strings.TrimSpace(key), Skipped: skipped})
		return
	}
	t.results[i].Checks = append(t.results[i].Checks, check)
}

// take removes the attributes of a test that have the key, and returns their distinct values.
func (t *testResults) take(of testjson.Event, key attribute.Key) (values []string) {
	for _, value := range t.takeAll(of, key) {
		if !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	return values
}

// takeAll is take with repeated values.
func (t *testResults) takeAll(of testjson.Event, key attribute.Key) (values []string) {
	t.attributes = slices.DeleteFunc(t.attributes, func(a testjson.Event) bool {
		matches := a.Package == of.Package && a.Test == of.Test && a.Key == key
		if matches {
			values = append(values, a.Value)
		}
		return matches
	})
	return values
}

// packageFailure explains a package that failed without a failing test: a build error, or a test
// that never ended because of a panic or timeout. It also returns the top-level tests to rerun.
func (t *testResults) packageFailure(event testjson.Event) (text string, topLevel []string) {
	text = string(t.output[event.FailedBuild])
	for _, test := range t.running[event.Package] {
		text += string(t.output[event.Package+" "+test])
		if !strings.Contains(test, "/") {
			topLevel = append(topLevel, test)
		}
	}
	return text, topLevel
}

// These end the names of results that are no tests.
const (
	outdatedPlan = " (kept plan)"
	goneFinding  = " (accepted finding)"
)

// currentModule returns the module of the working directory, or "" if there is none.
func currentModule(ctx context.Context) string {
	out, err := exec.CommandContext(ctx, "go", "list", "-m").Output()
	if err != nil {
		return "" // go test reports the problem
	}
	return strings.TrimSpace(string(out))
}

// failureLocation matches the file and line at the start of a test's message.
var failureLocation = regexp.MustCompile(`^([^\s:/]+\.go):(\d+): `)

// lines returns the source line that reported the failure.
func (t *testResults) lines(event testjson.Event, what string) []explore.Line {
	match := failureLocation.FindStringSubmatch(what)
	if match == nil || t.module == "" || !strings.HasPrefix(event.Package, t.module) {
		return nil
	}
	number, err := strconv.Atoi(match[2])
	if err != nil {
		return nil
	}
	return []explore.Line{{File: path.Join(t.folder(event.Package), match[1]), Line: number, Function: event.Test}}
}

// folder returns a package's folder, relative to the module root.
func (t *testResults) folder(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, t.module), "/")
}
