package reports

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	crash "github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// everyFormat returns the text of each file.
func everyFormat(t *testing.T, results ...Result) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, format := range Formats {
		var out strings.Builder
		if err := format.Write(&out, results); err != nil {
			t.Fatal(err)
		}
		files[format.File] = out.String()
	}
	return files
}

func failing(name string, violations ...Violation) Result {
	return Result{Kind: "go test", Name: name, Checks: []Check{{Name: name, Violations: violations}}}
}

func TestTheTextOfACrashTableIsInertToo(t *testing.T) {
	const hostile = "job\n::error::\x1b]0;title\a"
	cells := []crashtable.Cell{{Window: "claimed", Fault: "crash", Plans: 1, Runs: 1, Outcome: crashtable.Fails, What: hostile}}
	table := CrashTable{Cells: cells, Claims: []crashtable.TableClaim{{Name: hostile}}}
	for file, text := range everyFormat(t, Result{Name: "queue", CrashTables: []TestTable{{Test: hostile, Table: table}}}) {
		if strings.ContainsAny(text, "\x1b\a") || strings.Contains(text, `\u001b`) || strings.Contains(text, "\n::error") {
			t.Errorf("%s has the raw text", file)
		}
	}
	if cells[0].What != hostile {
		t.Error("the caller's results have changed")
	}
}

func TestANoteIsShownButIsNoResult(t *testing.T) {
	files := everyFormat(t, Result{Kind: "stress", Name: "TestA"}, Result{Kind: "stress", Name: "notes", Note: "no race detector", OnlyNote: true})
	for file, count := range map[string]string{"summary.md": "1 of 1 hold", "results.json": `"holds": 1`, "index.html": "1 result,"} {
		if !strings.Contains(files[file], count) || !strings.Contains(files[file], "no race detector") {
			t.Errorf("%s lacks %q or the note", file, count)
		}
	}
	if junit := files["junit.xml"]; strings.Count(junit, "<testcase") != 1 || !strings.Contains(junit, ` errors="0"`) {
		t.Errorf("got %s", junit)
	}
}

func TestJUnitOfNothingButANoteHasASkippedCase(t *testing.T) {
	junit := everyFormat(t, Result{Kind: "stress", Name: "notes", Note: "no package has changed", OnlyNote: true})["junit.xml"]
	if strings.Count(junit, "<testcase") != 1 || !strings.Contains(junit, `<skipped message="no package has changed"`) {
		t.Errorf("got %s", junit)
	}
}

func TestCausesFollowThoseOfStressAndGroupTheirViolations(t *testing.T) {
	violation := func(plan, key string) Violation {
		return ViolationOf(runner.Record{Plan: plan, Cause: finding.Cause{Title: "crash at " + key, Keys: []string{key}}}, "lost", "its story")
	}
	stress := failing("TestRace", Violation{What: "raced", Cause: 1})
	stress.Causes = []Cause{{Rank: 1, Title: "a switch", Story: "the story of the race"}}
	results := []Result{failing("TestQueue", violation("a", "claim"), violation("b", "commit"), violation("c", "claim")), stress}
	got := reportOf(results).Results[0]
	var ranks []int
	for _, v := range got.Checks[0].Violations {
		ranks = append(ranks, v.Cause)
	}
	if !slices.Equal(ranks, []int{2, 3, 2}) || len(got.Causes) != 2 || got.Causes[1].Title != "crash at commit" {
		t.Errorf("the ranks are %v, of %+v", ranks, got.Causes)
	}
	if err := Formats[0].Write(io.Discard, results); err != nil || results[0].Causes != nil {
		t.Errorf("%v; the caller's results have the causes %v", err, results[0].Causes)
	}
}

func TestSARIFHasURIsFromTheRootOfTheRepository(t *testing.T) {
	root := t.TempDir()
	for _, file := range []string{".git", "svc/go.mod", "svc/pool/größe #1.go"} {
		path := filepath.Join(root, file)
		if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(filepath.Join(root, "svc", "pool"))
	library := finding.Source{Path: filepath.Join(t.TempDir(), "client.go"), Line: 3}
	own := finding.Source{Path: filepath.Join(root, "svc/pool/größe #1.go"), Line: 7}
	const encoded = `"uri": "svc/pool/gr%C3%B6%C3%9Fe%20%231.go"`
	for name, c := range map[string]struct {
		violation Violation
		want      string
	}{
		"a window":         {ViolationOf(runner.Record{Window: crash.Window{Calls: []crash.Call{{At: library}, {At: own, Decisive: true}}}}, "lost", ""), encoded},
		"a record":         {ViolationOf(runner.Record{Issuers: []finding.Source{library, own}}, "lost", ""), encoded},
		"a module's line":  {Violation{Lines: []finding.Line{{File: "pool/größe #1.go", Line: 7}}}, encoded},
		"without any line": {Violation{}, `"uri": "svc/go.mod"`},
	} {
		files := everyFormat(t, failing("TestPool", c.violation))
		if !strings.Contains(files["results.sarif"], c.want) || strings.Contains(files["results.json"], filepath.Dir(root)) {
			t.Errorf("%s: got %s%s", name, files["results.sarif"], files["results.json"])
		}
	}
}

func TestMarkdownKeepsTheTextOfAReasonAndANote(t *testing.T) {
	for want, result := range map[string]Result{
		"| ;reason; |":         {Skipped: ";reason;"},
		"| ;note; |":           {Note: ";note;"},
		"| ;reason;; ;note; |": {Skipped: ";reason;", Note: ";note;"},
	} {
		if got := everyFormat(t, result)["summary.md"]; !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
}

func TestAnAlertWithoutALineNeedsNoGoModule(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, file := range []string{".git", "fencepost.yaml", "worker.mjs", "package.json"} {
		if err := os.WriteFile(file, nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	hashes := map[string]bool{}
	for want, result := range map[string]Result{
		"fencepost.yaml": {Origin: Location{File: "fencepost.yaml", Line: 4}, Reproduce: "simrun table --worker=worker.mjs"},
		"worker.mjs":     {Reproduce: "simrun table --worker 'node worker.mjs'"},
		"package.json":   {Reproduce: "simrun table --worker 'npm start'"},
	} {
		result.Checks = []Check{{Name: "fencing", Violations: []Violation{{What: "a stale write"}}}}
		alert := sarifResultOf(&result, &result.Checks[0], &result.Checks[0].Violations[0], 0, foldersToRoot())
		if at := alert.Locations[0].Physical; at.Artifact.URI != want || at.Region.Line != max(1, result.Origin.Line) {
			t.Errorf("the alert is at %+v, want %s", at, want)
		}
		hashes[alert.Fingerprints["primaryLocationLineHash"]] = true
	}
	if len(hashes) != 3 {
		t.Errorf("GitHub cannot tell the alerts apart: %v", hashes)
	}
}
