package chaos

import (
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/reports"
)

// writtenTable judges the plan of a job with many calls. Each run has its fault and does no harm,
// unless change says otherwise.
func writtenTable(t *testing.T, change func(*check.Result), known ...string) (table *TableReport, text string) {
	t.Helper()
	config := &Config{Again: "simrun table"}
	config.Service.Workers = []string{"worker"}
	for _, line := range known {
		if err := config.Known.Add(line); err != nil {
			t.Fatal(err)
		}
	}
	q := &queue.Description{Foreign: "it polls jobs", Claims: []string{"claim"}, Starts: []string{"claim"}, Life: history.Trace{{Name: "claim"}}}
	for i := range 12 {
		q.Life = append(q.Life, history.Step{Kind: history.Call, HasKey: true, Name: fmt.Sprint("POST pay.example/", strings.Repeat("long/", 20), i)})
	}
	evidence := &check.Evidence{Queue: q, Known: &config.Known}
	for _, trial := range rows.Plan(q, 2) {
		result := check.Result{Trial: trial, Run: &history.Run{Settled: true, Absent: trial.Absent}}
		result.Run.Trace = history.Trace{{Name: "claim", Changes: true}, {Kind: history.Injection, Name: trial.Name}}
		result.Observed.AtStake = []string{check.Convergence, check.Fencing, check.NextAttempt}
		change(&result)
		evidence.Results = append(evidence.Results, result)
	}
	table = &TableReport{config: config, provisos: []string{"It rests on " + strings.Repeat("a host, ", 20)}}
	table.conclude(evidence)
	var out strings.Builder
	if err := table.print(&out); err != nil {
		t.Fatal(err)
	}
	return table, out.String()
}

func wantInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		var ok bool
		if _, rest, ok = strings.Cut(rest, part); !ok {
			t.Fatalf("%q is missing, or out of order, in:\n%s", part, text)
		}
	}
}

// filesOf returns each report of a table by its name.
func filesOf(t *testing.T, table *TableReport) map[string]string {
	t.Helper()
	results, _ := table.Files("")
	files := map[string]string{}
	for _, format := range reports.Formats {
		var out strings.Builder
		if err := format.Write(&out, results); err != nil {
			t.Fatal(err)
		}
		files[format.File] = out.String()
	}
	return files
}

func TestAPassFitsAScreen(t *testing.T) {
	table, text := writtenTable(t, func(*check.Result) {})
	wantInOrder(t, text, "more steps are ok", "Convergence: holds. Fencing: holds. One next attempt: holds.", "IT HOLDS: no check")
	if lines := 1 + strings.Count(text, "\n"); lines > screenLines || !table.Holds() { // the first names the database
		t.Errorf("%d lines:\n%s", lines, text)
	}
	for line := range strings.Lines(text) {
		if utf8.RuneCountInString(line) > screenColumns+1 {
			t.Errorf("too long: %s", line)
		}
	}
	wantInOrder(t, filesOf(t, table)["index.html"], `<body class="holds`, "Everything holds")
}

func TestAFailureComesLastWithItsHarmItsFixAndItsTimeline(t *testing.T) {
	stuck := func(r *check.Result) { r.Run.Settled = r.Trial.Column != rows.CrashColumn }
	table, text := writtenTable(t, stuck)
	wantInOrder(t, text, "Convergence: BROKEN", "FAIL  convergence: the queue leaves work undone", "fix: let a claim expire",
		"accept: --known convergence", "also in: ", "✗ FAULT", "again: simrun table --only", "IT DOES NOT HOLD")
	if strings.Count(text, "FAIL  convergence") != 1 || table.Holds() {
		t.Errorf("want one failure:\n%s", text)
	}
	files := filesOf(t, table)
	wantInOrder(t, files["index.html"], "<p><b>Fix</b>: let a claim expire")
	wantInOrder(t, files["results.sarif"], "Fix: let a claim expire")

	table, text = writtenTable(t, stuck, "convergence")
	wantInOrder(t, text, "Convergence: broken, and known", "IT HOLDS, apart from its known failures: convergence")
	wantInOrder(t, filesOf(t, table)["index.html"], "It holds, apart from its known failures")
}

func TestARowThatWasNotCheckedFailsUntilItIsAccepted(t *testing.T) {
	const why = "no worker has polled"
	missed := func(r *check.Result) {
		if r.Trial.Name == rows.DatabaseError {
			r.Run.Unreached = why
		}
	}
	table, text := writtenTable(t, missed)
	wantInOrder(t, text, "SKIP  unchecked database-error: "+why, "accept: --known 'unchecked database-error'", "INCONCLUSIVE")
	if table.Holds() {
		t.Error("it holds")
	}
	table, text = writtenTable(t, missed, "unchecked database-error")
	wantInOrder(t, text, "IT HOLDS ONLY IN PART", "Not checked: database-error")
	if !table.Holds() {
		t.Error("it fails")
	}
	files := filesOf(t, table)
	for _, name := range []string{"index.html", "results.json", "results.csv", "junit.xml", "summary.md"} {
		wantInOrder(t, files[name], "not checked: "+why)
	}
}
