package gate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/testjson"
	"github.com/fencepost-sim/fencepost/internal/core/attribute"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/reports"
)

func TestCrashTablesReachTheTerminalAndTheSummary(t *testing.T) {
	const (
		good = `{"title":"lock","page":"table.html","cells":[{"window":"held","fault":"crash","plans":1,"runs":1,"recovery":6000000000}]}`
		bad  = `{"title":"lock","cells":[{"window":"held","fault":"freeze","plans":1,"runs":1,"outcome":"halted",` +
			`"invariant":"free","what":"no holder","reproduce":"go test -simtest.seed=1"}]}`
	)
	tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}}
	for _, value := range []string{good, bad, good} { // the last one begins a second table
		tested.add(testjson.Event{Action: "attr", Package: "app", Test: "TestLock", Key: attribute.Cell, Value: value})
	}
	tested.add(testjson.Event{Action: "pass", Package: "app", Test: "TestLock"})
	if tables := tested.results[0].CrashTables; len(tables) != 2 || len(tables[0].Table.Cells) != 2 {
		t.Fatalf("got %+v", tables)
	}
	var terminal strings.Builder
	describeStage(&terminal, "tests", tested.results, 0)
	if !strings.Contains(terminal.String(), "held  ok 6s  HALTED") {
		t.Errorf("got:\n%s", &terminal)
	}
	folder := t.TempDir()
	findings := campaign.Findings{Results: tested.results}
	if err := findings.Write(t.Context(), folder); err != nil {
		t.Fatal(err)
	}
	if index, err := os.ReadFile(filepath.Join(folder, "index.html")); !strings.Contains(string(index), `href="table.html"`) {
		t.Error("the index has no link to the table's page", err)
	}
	summary, err := os.ReadFile(filepath.Join(folder, "summary.md"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"| held | ok 6s | ❌ **HALTED** |", "held, freeze: no holder\n  go test -simtest.seed=1"} {
		if !strings.Contains(string(summary), want) {
			t.Errorf("want %q in:\n%s", want, summary)
		}
	}
}

func TestLogOfAFailureLeavesOutTheCells(t *testing.T) {
	tested := &testResults{output: map[string][]byte{}, running: map[string][]string{}}
	for _, line := range []string{"    a_test.go:9: violated: free\n", "=== ATTR  TestLock " + string(attribute.Cell) + " {}\n"} {
		tested.add(testjson.Event{Action: "output", Package: "app", Test: "TestLock", Output: line})
	}
	tested.add(testjson.Event{Action: "fail", Package: "app", Test: "TestLock"})
	if got := fmt.Sprint(tested.results[0].Checks); !strings.Contains(got, "violated: free") || strings.Contains(got, "ATTR") {
		t.Error(got)
	}
}

func TestTheTerminalAndTheSummaryCountAWorkersRowsAlike(t *testing.T) {
	failure := reports.Violation{What: "it is", Story: "fix: an upsert\n"}
	table := reports.CrashTable{Cells: []crashtable.Cell{{Window: "first-row", Fault: "ledger", Text: "DOUBLED"}}}
	rows := []reports.Result{
		{
			Name: "first-row", Note: "Fencing: holds", CrashTables: []reports.TestTable{{Test: "the service", Table: table}},
			Checks: []reports.Check{{Name: "doubled in ledger", Violations: []reports.Violation{failure}}},
		},
		{Name: "passed"}, {Name: "unreached", Skipped: "not checked"}, {Name: "absent", Skipped: "no such window", IsAbsent: true},
	}
	for i := range rows {
		rows[i].IsRow = true
	}
	var out strings.Builder
	describeStage(&out, "table", rows, 0)
	folder := t.TempDir()
	if err := reports.WriteFiles(folder, rows); err != nil {
		t.Fatal(err)
	}
	summary, _ := os.ReadFile(filepath.Join(folder, "summary.md"))
	out.Write(summary)
	for _, want := range []string{
		"note  Fencing: holds", "table the service: ", "        fix: an upsert", "1 of 3 passed, 1 SKIPPED, 1 FAILED",
		"1 of 3 violated, 1 skipped, and 1 with no such window", "\nFencing: holds\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("want %q in:\n%s", want, &out)
		}
	}
}
