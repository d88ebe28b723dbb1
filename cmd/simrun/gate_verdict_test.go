//go:build fencepost_integration

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/fencepost-sim/fencepost/reports"
)

// gateEnding is a gate file, and how it must end.
type gateEnding struct {
	name, file string
	outcome    reports.Outcome
	cause      string // a text that each report must have
	// test is the body of the module's only test.
	test          string
	isInterrupted bool
}

// gateEndings has every kind of section with each way in which it can end.
func gateEndings(t *testing.T) []gateEnding {
	worker := func(section string, command string, keys map[string]any) string {
		keys["worker"], keys["workers"], keys["publish"] = command, 2, "order.created={}"
		text, _ := json.Marshal(keys)
		return section + ": " + string(text)
	}
	const (
		passed, failed, broken = reports.Passed, reports.Failed, reports.CouldNotRun
		scenario, stress       = "scenarios: {names: no-faults}", "stress: {packages: [./...], budget: 1s, no-race: true, no-real-runs: true}"
		dies, row              = "sh -c 'echo Cannot find module worker.mjs >&2; exit 1'", "crash-after-side-effect"
	)
	const racy = `c, d := make(chan int, 1), make(chan int); go func() { c <- 1 }(); go close(d); <-d; if len(c) == 1 { t.Error("two holders") }`
	server, _ := usersServer(t)
	all := []gateEnding{
		{name: "scenarios pass", file: scenario, outcome: passed},
		{name: "search passes", file: "search: {strategy: random, runs: 1}", outcome: passed},
		{name: "search fails", file: "search: {strategy: random, runs: 1, coverage: 90}", outcome: failed, cause: "or lower coverage"},
		{name: "mutants pass", file: "mutants: publish-stores-nothing", outcome: passed},
		{name: "a skip passes", file: "mutants: no-margin", outcome: passed},
		{name: "a skip fails if strict", file: "mutants: no-margin\nstrict: true", outcome: failed, cause: "incomplete or skipped"},
		{name: "chaos passes", file: "chaos: {scenario: no-faults}", outcome: passed},
		{
			name: "chaos fails", file: worker("chaos", service(t, "-write", "insert"), map[string]any{"scenario": row}),
			outcome: failed, cause: "doubled in ledger",
		},
		{
			name: "chaos is inconclusive", file: fmt.Sprintf("chaos: {scenario: failover, mongodb: %q}", server),
			outcome: failed, cause: "the server has other data",
		},
		{name: "chaos cannot run", file: scenario + "\n" + worker("chaos", dies, map[string]any{}), outcome: broken, cause: "Cannot find module"},
		{name: "table passes", file: worker("table", service(t, "-write", "upsert"), map[string]any{"only": row}), outcome: passed},
		{
			name: "table fails", file: worker("table", service(t, "-write", "insert"), map[string]any{"only": row}),
			outcome: failed, cause: "doubled in ledger",
		},
		{
			name: "table is inconclusive", file: worker("table", service(t, "-silent"), map[string]any{"only": "crash-during-handler"}),
			outcome: failed, cause: "not every handler posts",
		},
		{name: "table cannot run", file: worker("table", dies, map[string]any{}), outcome: broken, cause: "Cannot find module"},
		{name: "tests pass", file: "tests: {packages: [./...]}", outcome: passed},
		{name: "tests fail", file: "tests: {packages: [./...]}", test: `t.Error("two holders")`, outcome: failed, cause: "two holders"},
		{name: "tests cannot run", file: "tests: {packages: [-mod=none]}", outcome: broken, cause: "no test says why"},
		{name: "stress passes", file: stress, outcome: passed},
		{name: "stress fails", file: stress, test: racy, outcome: failed, cause: "two holders"},
		{name: "stress cannot run", file: stress, test: "missing()", outcome: broken, cause: "undefined: missing"},
		{name: "a key is unknown", file: "scenarios: {name: no-faults}", outcome: broken, cause: "unknown key"},
		{name: "the file is no YAML", file: "scenarios: {", outcome: broken, cause: "fencepost.yaml"},
	}
	for _, ending := range all {
		if ending.outcome == passed {
			all = append(all, gateEnding{name: ending.name + " until a signal", file: ending.file, outcome: broken, cause: "interrupted", isInterrupted: true})
		}
	}
	return all
}

func TestEveryEndOfAGateHasOneVerdictInItsStatusAndAllFormats(t *testing.T) {
	exits := map[reports.Outcome]int{reports.Passed: exitHolds, reports.Failed: exitViolated, reports.CouldNotRun: exitUsage}
	t.Chdir(t.TempDir()) // one folder for all, so each run finds the reports of another
	for _, ending := range gateEndings(t) {
		t.Run(ending.name, func(t *testing.T) {
			if err := errors.Join(
				os.WriteFile("go.mod", []byte("module example\n\ngo 1.27\n"), 0o666),
				os.WriteFile("x_test.go", fmt.Appendf(nil, "package x\n\nimport \"testing\"\n\nfunc TestX(t *testing.T) { %s }\n", ending.test), 0o666),
				os.WriteFile("fencepost.yaml", []byte("report: out\n"+ending.file), 0o666),
			); err != nil {
				t.Fatal(err)
			}
			earlier := pagesIn("out")
			exit, out := runGate(t, ending.isInterrupted)
			if exit != exits[ending.outcome] {
				t.Fatalf("exit %d, want %d:\n%s", exit, exits[ending.outcome], out)
			}
			wantVerdict(t, "out", ending.outcome, ending.cause)
			for name, written := range pagesIn("out") {
				if earlier[name].Equal(written) {
					t.Errorf("%s is left from the run before", name)
				}
			}
		})
	}
}

func runGate(t *testing.T, isInterrupted bool) (exit int, output string) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	if isInterrupted {
		interrupt()
	}
	var out bytes.Buffer
	err := execute(ctx, []string{"gate", "--quiet"}, &out, &out)
	if status, ok := errors.AsType[exitStatus](err); ok || err == nil {
		return int(status), out.String()
	}
	return exitUsage, out.String() + err.Error()
}

func TestNoRowIsGreenIfEverySingleFaultHasFailed(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	wantJobsTable(t, exitViolated, []string{"-silent", "-pays", "-write", "insert"}, "--only", "crash after update jobs (paidCents)", "--report", folder)
	wantVerdict(t, folder, reports.Failed, "doubled in ledger")
	wantNone(t, readFile(t, filepath.Join(folder, "summary.md")), "| ✅ |")
	wantNone(t, readFile(t, filepath.Join(folder, "index.html")), `<tr class="holds">`)
}
