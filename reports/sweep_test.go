package reports_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/reports/internal/sample"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// writeSweep crashes a process at each attempt step of one base run, and writes the report.
func writeSweep(t *testing.T, bug scenarios.Bug) (folder string) {
	t.Helper()
	sweep := &reports.Sweep{Mutant: reports.Mutant{Bug: bug}}
	crashes, err := explore.Search(explore.Crashes{
		Bases: explore.Bases()[:1], Seed: 1, Equivalents: true,
		Wanted: func(w explore.Window) bool { return w.Occurrence == 1 && strings.HasPrefix(w.Point, "attempt.") },
	}.Rounds, bug, explore.Limits{Observe: sweep.Add})
	if err != nil {
		t.Fatal(err)
	}
	var found []reports.Found
	for _, failure := range explore.PerProperty(crashes.Failures) {
		found = append(found, reports.Found{Failure: failure.Shrink(), Reproduce: "again"})
	}
	folder = t.TempDir()
	if err := sweep.WriteFiles(folder, []reports.Result{
		reports.Searched("crashes", crashes.Runs, len(crashes.Failures), found),
	}, found); err != nil {
		t.Fatal(err)
	}
	return folder
}

var linked = regexp.MustCompile(`href="([^"#:]+)"`)

// The sweep runs twice: its pages must not depend on which run finishes first. Their commands
// name files in their own folder.
func TestSweepLinksToExampleOfEachCrashWindow(t *testing.T) {
	one, two := writeSweep(t, scenarios.Bug{}), writeSweep(t, scenarios.Bug{})
	text, err := os.ReadFile(filepath.Join(one, "index.html"))
	if err != nil {
		t.Fatal(err)
	}
	if again, err := os.ReadFile(filepath.Join(two, "index.html")); err != nil || string(again) != string(text) {
		t.Errorf("the same sweep gives another page, %v", err)
	}
	links := linked.FindAllStringSubmatch(string(text), -1)
	for _, link := range links {
		first, err := os.ReadFile(filepath.Join(one, link[1]))
		if err != nil {
			t.Fatal(err)
		}
		if again, err := os.ReadFile(filepath.Join(two, link[1])); err != nil || strings.ReplaceAll(string(again), two, one) != string(first) {
			t.Errorf("%s differs, %v", link[1], err)
		}
	}
	if len(links) < 7 || !strings.Contains(string(text), `href="crash-after-attempt.succeed-at-least-once.html"`) ||
		!strings.Contains(string(text), "nothing was violated") {
		t.Errorf("%d links in\n%s", len(links), text)
	}
}

func TestSweepGroupsViolationsByRun(t *testing.T) {
	run, bug := sample.Mutant(t, "success-without-token")
	sweep, outcome, subject := &reports.Sweep{Mutant: reports.Mutant{Bug: bug}}, explore.Judge(run), explore.Load{Workload: run.Workload, Bug: bug}
	sweep.Add(outcome)
	var found []reports.Found
	for _, violation := range outcome.Violations {
		found = append(found, reports.Found{
			Failure: &explore.Failure{Subject: subject, Outcome: outcome, Violation: violation}, Reproduce: "again",
		})
	}
	folder := t.TempDir()
	if err := sweep.WriteFiles(folder, []reports.Result{reports.Searched("one", 1, 1, found)}, found); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(folder, "index.html"))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"I3 fencing", `href="found-i3-`, "<pre>again</pre>", "point=handler.start position=after"} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%q is missing in\n%s", want, text)
		}
	}
	if groups := strings.Count(string(text), `class="group"`); groups != 1 {
		t.Errorf("%d groups for one run", groups)
	}
}
