package stress

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/reports"
)

func failureAt(site, message string) *Finding {
	violation := finding.Violation{Property: "the test passes", Site: site, What: message}
	found := core.Finding{Record: runner.Record{Violation: violation, Plan: core.PlainPlan}, Class: core.Fails, Run: 3, Page: "<p>the run"}
	found.Cause.Place = finding.InTest
	return &Finding{Finding: found}
}

// sampleOutcome has a result of each kind.
func sampleOutcome() *Outcome {
	unconfirmed := failureAt("a_test.go:1", "cannot read /home/me/pool/input\n::error::\x1b]0;title\a")
	unconfirmed.Text = unconfirmed.Details()
	unconfirmed.Real = notTried("the test is too slow")
	confirmed := failureAt("a_test.go:2", "an update is lost")
	confirmed.Real = &confirm.Result{Failed: 4, Runs: 5, Patch: "--- a/pool.go\n", Command: "go test"}
	slow := failureAt("a_test.go:3", "it has timed out")
	slow.Class = core.Timing
	slow.Margin = time.Second
	pool := &Package{TestedPackage: overlay.TestedPackage{ImportPath: "example.com/pool"}, Tests: []*Test{
		{Name: "TestA", Status: core.Searched, Findings: []*Finding{unconfirmed}},
		{Name: "TestSuite", Status: core.Refused, Subtests: []string{"TestSuite/lost", "TestSuite/child"}},
		{Name: "TestSuite/lost", Status: core.Searched, Findings: []*Finding{confirmed}},
		{Name: "TestSuite/child", Status: core.Refused, Reason: "it starts a subprocess"},
		{Name: "TestSlow", Status: core.Searched, Findings: []*Finding{slow}},
		{Name: "TestLast"},
	}}
	broken := &Package{TestedPackage: overlay.TestedPackage{ImportPath: "example.com/broken"}, BuildError: "undefined: missing"}
	return Merge(&Outcome{Packages: []*Package{pool, broken}, Folders: localFolders{}.with("/home/me/pool")})
}

func printed(t *testing.T, o *Outcome, printer Printer) {
	t.Helper()
	o.Tell(printer)
	if err := printer.End(o); err != nil {
		t.Fatal(err)
	}
}

var runnerCommand = regexp.MustCompile(`(?m)^\s*::`)

func wantParts(t *testing.T, name, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s lacks %q:\n%s", name, part, text)
		}
	}
	if strings.ContainsAny(text, "\x1b\a") || runnerCommand.MatchString(text) {
		t.Errorf("%s can drive a terminal or a runner:\n%q", name, text)
	}
}

func TestTheTextHasEveryResultAndRanksTheConfirmedCauseFirst(t *testing.T) {
	var out strings.Builder
	printed(t, sampleOutcome(), &Text{Status: Status{Out: io.Discard}, Results: &out})
	wantParts(t, "the text", out.String(),
		"--- FAIL: example.com/broken [build]\n    undefined: missing",
		"real      not confirmed: the test is too slow",
		"real      confirmed with the stock Go runtime, 4 of 5 runs",
		"--- TIMING: example.com/pool TestSlow: margin 1s: a_test.go:3: it has timed out",
		"--- NOT SIMULATED: example.com/pool TestSuite/child: it starts a subprocess",
		"2 fail, 1 depend on timing, 1 not simulated, 0 skipped, 0 pass, 1 not run\nnot run: TestLast",
		" 1. code or test, confirmed: a_test.go:2: an update is lost (TestSuite/lost)\n 2. code or test: a_test.go:1")
}

func TestTheEventsOfASubtestLieWithinThoseOfItsParent(t *testing.T) {
	var out bytes.Buffer
	printed(t, sampleOutcome(), &Events{Status: Status{Out: io.Discard}, Results: &out})
	var steps []string
	for decoder := json.NewDecoder(&out); decoder.More(); {
		var e Event
		if err := decoder.Decode(&e); err != nil || new(time.Time).UnmarshalText([]byte(e.Time)) != nil {
			t.Fatal(e, err)
		}
		if e.Action != "output" && strings.HasPrefix(e.Test, "TestSuite") {
			steps = append(steps, e.Action+" "+e.Test)
		}
	}
	want := []string{"run TestSuite", "run TestSuite/lost", "fail TestSuite/lost", "run TestSuite/child", "skip TestSuite/child", "fail TestSuite"}
	if !slices.Equal(steps, want) {
		t.Errorf("got %q, want %q", steps, want)
	}
}

func TestEveryReportHasTheFailuresAndTheBrokenPackageButNoLocalPath(t *testing.T) {
	folder := t.TempDir()
	o := sampleOutcome()
	if err := errors.Join(o.WriteFiles(folder, ""), reports.WriteFiles(folder, o.Results())); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"junit.xml", "results.sarif", "summary.md", "index.html", "results.json", "results.csv"} {
		content, err := os.ReadFile(filepath.Join(folder, name))
		if err != nil {
			t.Fatal(err)
		}
		wantParts(t, name, string(content), "an update is lost", "cannot read", "undefined: missing")
		if bytes.Contains(content, []byte("/home/me")) {
			t.Errorf("%s has a local path:\n%s", name, content)
		}
	}
}

func TestOnlyOurOwnUnchangedFilesAreRemovedWhenStale(t *testing.T) {
	folder := t.TempDir()
	if err := sampleOutcome().WriteFiles(folder, ""); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(folder, "cause-1.patch")); err != nil {
		t.Fatal(err)
	}
	users := []string{"cause-2.md", "cause-9.patch"} // the user has edited one, and written the other
	for _, name := range users {
		if err := os.WriteFile(filepath.Join(folder, name), []byte("my notes"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := (&Outcome{}).WriteFiles(folder, ""); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(folder)
	if err != nil || !slices.EqualFunc(entries, users, func(e os.DirEntry, name string) bool { return e.Name() == name }) {
		t.Errorf("%v is left: %v", entries, err)
	}
}

func TestShardsAreMergedOnlyIfTheyAreAllOfOneSearch(t *testing.T) {
	shard := func(number int, run string, o *Outcome) textfile.File {
		var out bytes.Buffer
		config := Config{Run: run, Shard: Shard{Number: number, Of: 2}}
		if err := config.WriteShard(&out, o); err != nil {
			t.Fatal(err)
		}
		return textfile.File{Path: fmt.Sprint(number, run), Text: out.String()}
	}
	first, second, other := shard(0, "", sampleOutcome()), shard(1, "", &Outcome{}), shard(1, "TestA", &Outcome{})
	merged, err := ParseShards([]textfile.File{second, first})
	if err != nil || merged.Summary() != sampleOutcome().Summary() {
		t.Errorf("%+v, %v", merged, err)
	}
	for want, files := range map[string][]textfile.File{
		"shard 1/2 is missing": {first}, "are both shard 0/2": {first, first}, "is of another search": {first, other},
	} {
		if _, err := ParseShards(files); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestAComparisonIsGoneOnlyIfTheTestWasSearchedAndHasNotFailed(t *testing.T) {
	fails, passes := Side{Runs: 3, Fails: true}, Side{Runs: 1000}
	margin := func(pause time.Duration) Side { return Side{Runs: 3, Fails: true, Margin: pause} }
	for _, c := range []struct {
		before, after Side
		want          Change
	}{
		{fails, passes, Gone},
		{fails, Side{}, Unknown},
		{passes, fails, New},
		{fails, fails, Unchanged},
		{fails, margin(time.Second), Widened},
		{margin(time.Second), margin(1100 * time.Millisecond), Unchanged},
		{margin(time.Second), margin(time.Minute), Widened},
		{margin(time.Minute), margin(time.Second), Narrowed},
	} {
		if got := changeOf(c.before, c.after); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestATerminalHasOneProgressLineWithTheTimeLeft(t *testing.T) {
	var out strings.Builder
	status := Status{Out: &out, Live: true}
	status.Progress(Progress{Searched: 1, Tests: 3, Left: 42 * time.Second})
	status.Progress(Progress{Searched: 2, Tests: 3, Causes: 1, Left: 41 * time.Second})
	if got := out.String(); strings.Contains(got, "\n") || !strings.HasSuffix(got, "\r2 of 3 tests searched, 1 cause, 41s left") {
		t.Errorf("got %q", got)
	}
}

func TestATestThatHasFailedIsNotCountedAsAPass(t *testing.T) {
	o := &Outcome{Packages: []*Package{{Tests: []*Test{
		{Status: core.Searched, hasOtherFailure: true},
		{Status: core.Searched, Notes: []core.Note{{Kind: core.Old}}},
	}}}}
	wantParts(t, "the summary", o.Summary(), "0 pass, 1 fail as before, 1 fail in another way\n")
}

func TestTheFirstRealRunsConfirmOnlyTheAnswer(t *testing.T) {
	o := &Outcome{Answer: &Answer{Stock: &StockRuns{Runs: 900, Output: "two IDs collide"}}}
	missed := notTried("it is rare")
	wantParts(t, "the result", o.orFirstRuns(&Finding{IsAnswer: true}, missed).String(), "1 of 900 runs")
	if o.orFirstRuns(&Finding{}, missed).Confirmed() {
		t.Error("another failure is confirmed")
	}
	o.Answer.Stock.Output = ""
	if o.orFirstRuns(&Finding{IsAnswer: true}, missed).Confirmed() {
		t.Error("runs that have passed confirm the answer")
	}
}
