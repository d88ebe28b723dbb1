package main

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/fencepost-sim/fencepost/reports"
)

func TestOnlyThePagesOfTheLastRunAreRemoved(t *testing.T) {
	folder := t.TempDir()
	write := func(name string) {
		if err := os.WriteFile(filepath.Join(folder, name), nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	write("notes.html")
	for _, failures := range [][]string{{"a.html", "b.html"}, {"b.html"}, nil} {
		record, err := replacePages(folder)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range failures {
			write(name)
		}
		if err := record(); err != nil {
			t.Fatal(err)
		}
		if got, want := slices.Sorted(maps.Keys(pagesIn(folder))), append(failures, "notes.html"); !slices.Equal(got, want) {
			t.Errorf("the folder has %v, want %v", got, want)
		}
	}
}

// wantVerdict checks that each format in the folder has the outcome, and the cause unless it is "".
func wantVerdict(t *testing.T, folder string, outcome reports.Outcome, cause string) {
	t.Helper()
	if got := verdictIn(folder); got.Outcome != outcome || (outcome != reports.Passed) != (got.Cause != "" && got.Advice != "") {
		t.Errorf("results.json has %+v, want %s", got, outcome)
	}
	signsOfFailure := map[string][]string{
		"index.html":    {`<body class="violated`},
		"summary.md":    {"## Fencepost: ❌"},
		"junit.xml":     {"<failure"},
		"results.sarif": {`"level": "error"`},
		"results.csv":   {",violated,", ",inconclusive,"},
	}
	for file, signs := range signsOfFailure {
		text := readFile(t, filepath.Join(folder, file))
		fails := slices.ContainsFunc(signs, func(sign string) bool { return strings.Contains(text, sign) })
		if fails != (outcome != reports.Passed) || (file != "results.csv" && !strings.Contains(text, cause)) {
			t.Errorf("%s: want %s with %q in:\n%s", file, outcome, cause, text[max(0, len(text)-4000):])
		}
	}
}

func TestTheFolderNeverHasAnEarlierPass(t *testing.T) {
	folder, cmd := t.TempDir(), &cobra.Command{Use: "table"}
	cmd.SetContext(withCommandLine(t.Context(), nil))
	pass := func() error { return reports.WriteFiles(folder, []reports.Result{{Name: "a"}}) }
	failure := errors.New("the worker has exited\nCannot find module")
	for _, run := range []func() error{
		func() error {
			wantVerdict(t, folder, reports.CouldNotRun, "it was killed") // as a kill would leave it
			return failure
		},
		func() error { return errors.Join(pass(), failure) },
	} {
		if err := withReport(cmd, folder, pass); err != nil {
			t.Fatal(err)
		}
		wantVerdict(t, folder, reports.Passed, "")
		if err := withReport(cmd, folder, run); !errors.Is(err, failure) {
			t.Errorf("got %v", err)
		}
		wantVerdict(t, folder, reports.CouldNotRun, "Cannot find module")
	}
}
