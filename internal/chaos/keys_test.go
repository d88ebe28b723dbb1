package chaos

import (
	"errors"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/check"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/reports"
)

// called returns the data of a run that makes a call every six minutes, such as `PUT /a {"n": 1}`.
func called(lines ...string) (data history.Data) {
	var ledger outbound.Ledger[bool]
	for i, line := range lines {
		words := strings.SplitN(line, " ", 3)
		call := outbound.HTTP("pay.example", httptest.NewRequest(words[0], words[1], nil), []byte(words[2]))
		call.UseUsualKey()
		call.At = call.At.Add(time.Duration(i) * 6 * time.Minute)
		relation, _ := ledger.Find(call)
		if relation.Match.HasEffect() {
			ledger.Add(call, true)
		}
		data.Relations = append(data.Relations, relation)
	}
	data.Records = ledger.Records()
	return data
}

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

func TestOnlyAKeyThatDifferentJobsShareLimitsAPass(t *testing.T) {
	charges := func(keys string) history.Data {
		var lines []string
		for _, key := range keys {
			lines = append(lines, `POST /charges {"idempotency_key": "`+string(key)+`"}`)
		}
		return called(lines...)
	}
	for _, c := range []struct {
		one, several string
		isShared     bool
	}{
		{"a", "abc", false},
		{"a", "abcb", false},    // a job has lost its lease
		{"aa", "aabbcc", false}, // each job repeats its own call
		{"aa", "aa", false},     // the publisher always adds one job
		{"a", "aaa", true},
		{"a", "aba", true},
		{"ax", "axbxcx", true},
	} {
		table, result := &Table{}, &TableReport{Reports: []*Report{{}}}
		table.reportKeys(nil, charges(c.one), &player.Round{Run: history.Run{Data: charges(c.several)}}, result)
		var out strings.Builder
		if err := result.print(&out); err != nil {
			t.Fatal(err)
		}
		const verdict = "IT HOLDS ONLY IN PART: no check has failed. Different jobs have sent one idempotency key in POST pay.example/charges"
		results, _ := result.Files("")
		isSkipped := slices.ContainsFunc(results, func(r reports.Result) bool { return r.Skipped != "" && !r.IsExcused })
		if strings.Contains(out.String(), verdict) != c.isShared || isSkipped != c.isShared {
			t.Errorf("the keys %s and %s: want shared %v, got:\n%s", c.one, c.several, c.isShared, &out)
		}
	}
}

func TestAGuaranteeSaysWhatOnlyLeavesOut(t *testing.T) {
	row := &Report{window: rows.CrashAfterSideEffect, life: &queue.Description{Attempts: 1}, round: &player.Round{}}
	row.Result.Checks = []reports.Check{check.New(check.Convergence, "")}
	for i, want := range []string{
		"Convergence: checked only in part, since --only leaves out crash-before-handler and database-error",
		"Fencing: not checked, since --only leaves out heartbeat-stall",
	} {
		if got, isChecked := guarantees[i].verdict([]*Report{row}, true); got != want || isChecked {
			t.Errorf("want %q, got %q, %v", want, got, isChecked)
		}
	}
}

func TestTheFilesAgreeWithTheTerminal(t *testing.T) {
	write := func(rows ...*Report) (page, sarif string) {
		table, dir := &TableReport{Reports: rows}, t.TempDir()
		results, _ := table.Files("")
		if err := errors.Join(table.print(io.Discard), reports.WriteFiles(dir, results)); err != nil {
			t.Fatal(err)
		}
		html, _ := os.ReadFile(filepath.Join(dir, "index.html"))
		alerts, _ := os.ReadFile(filepath.Join(dir, "results.sarif"))
		return string(html), string(alerts)
	}
	absent := &Report{isAbsent: true, Result: reports.Result{Skipped: absentPrefix + "no stream"}}
	page, _ := write(&Report{}, absent)
	wantAll(t, page, `<body class="holds`, "Everything holds")
	page, _ = write(&Report{}, absent, &Report{Result: reports.Result{Skipped: notCheckedPrefix + "not reached"}})
	wantAll(t, page, "1 of 2 were not checked")
	page, _ = write(&Report{}, absent, &Report{knownLines: []string{check.Fencing}})
	wantAll(t, page, "It holds, apart from its known failures")

	failed := &Report{Result: reports.Result{Failed: 1, Checks: []reports.Check{check.New(check.Fencing, "a late write")}}}
	explain(&failed.Result, &player.Round{Journal: &journal.Journal{}}, "", &Known{})
	page, sarif := write(failed)
	wantAll(t, page, "<p><b>Fix</b>: a fenced end")
	wantAll(t, sarif, "Fix: a fenced end")
}
