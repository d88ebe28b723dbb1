package origin

// The yardstick has the failing runs of six applications, each labelled with the bugs whose fix
// removes it. With -v, this test prints the findings. To record the runs again, run this in package
// servicetest:
//
//	LONG_TESTS=all go test -tags fencepost_integration -run Yardstick -record-yardstick

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

type labelledRun struct {
	Run    Run
	Ending outcome.Ending
	Bugs   []string
}

// load returns the runs of one application, with their symptoms.
func load(t *testing.T, path string) (runs []labelledRun) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	var work Work
	decoder := json.NewDecoder(plain)
	err = decoder.Decode(&work)
	for err == nil && decoder.More() {
		var run labelledRun
		err = decoder.Decode(&run)
		run.Ending.Symptoms = work.Trace(run.Run, run.Ending)
		runs = append(runs, run)
	}
	if err != nil {
		t.Fatal(err)
	}
	return runs
}

func findingsOf(t *testing.T, runs []labelledRun, lines ...string) []*outcome.Finding {
	t.Helper()
	var approvals outcome.Approvals
	if err := approvals.Parse(strings.Join(lines, "\n")); err != nil {
		t.Fatal(err)
	}
	var verdicts []*outcome.Verdict
	for _, run := range runs {
		verdicts = append(verdicts, approvals.Judge(run.Ending))
	}
	return slices.DeleteFunc(outcome.Group(verdicts), func(f *outcome.Finding) bool { return f.Status == outcome.Known })
}

func eachApplication(t *testing.T, test func(t *testing.T, runs []labelledRun)) {
	paths, err := filepath.Glob("testdata/*.jsonl.gz")
	if err != nil || len(paths) != 6 {
		t.Fatal(paths, err)
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) { test(t, load(t, path)) })
	}
}

// bugsOf returns those whose fix removes every run of a finding. There may be several, since a fix
// also changes the outcome of a run that has another bug too.
func bugsOf(f *outcome.Finding, runs []labelledRun) []string {
	bugs := slices.Clone(runs[f.Sightings[0].Index].Bugs)
	for _, s := range f.Sightings {
		bugs = slices.DeleteFunc(bugs, func(bug string) bool { return !slices.Contains(runs[s.Index].Bugs, bug) })
	}
	return bugs
}

func TestEachBugIsOneFinding(t *testing.T) {
	eachApplication(t, func(t *testing.T, runs []labelledRun) {
		unfound, endings := map[string]bool{}, map[string]bool{}
		for _, run := range runs {
			endings[run.Ending.Line()] = true
			for _, bug := range run.Bugs {
				unfound[bug] = true
			}
		}
		t.Logf("%d bugs, %d outcomes with their causes", len(unfound), len(endings))
		findings := withRepeatsByStep(findingsOf(t, runs))
		slices.SortStableFunc(findings, func(a, b *outcome.Finding) int { return len(bugsOf(a, runs)) - len(bugsOf(b, runs)) })
		for _, f := range findings {
			own := slices.DeleteFunc(bugsOf(f, runs), func(bug string) bool { return !unfound[bug] })
			if len(own) != 1 {
				t.Errorf("%s has the bugs %q, of which %q have no other finding", f.KnownLine(), bugsOf(f, runs), own)
				continue
			}
			t.Logf("%s: known %s", own[0], f.KnownLine())
			delete(unfound, own[0])
		}
		if len(unfound) > 0 {
			t.Errorf("no finding has %q", slices.Sorted(maps.Keys(unfound)))
		}
	})
}

func TestTheLinesOfAFindingCoverItAndNoOther(t *testing.T) {
	eachApplication(t, func(t *testing.T, runs []labelledRun) {
		all := findingsOf(t, runs)
		for i, f := range all {
			others := slices.Concat(all[:i], all[i+1:])
			for _, lines := range []string{"known " + strings.ReplaceAll(f.KnownLine(), "\n", "\nknown "), "approve " + strings.Join(f.ApproveLines(), "\napprove ")} {
				isSame := func(a, b *outcome.Finding) bool { return slices.Equal(a.Origins, b.Origins) }
				if left := findingsOf(t, runs, lines); !slices.EqualFunc(left, others, isSame) {
					t.Errorf("%d of %d findings are left by:\n%s", len(left), len(all), lines)
				}
			}
		}
	})
}

// withRepeatsByStep divides the finding of the plain repeats, since each step has its own label.
func withRepeatsByStep(findings []*outcome.Finding) (all []*outcome.Finding) {
	for _, f := range findings {
		if f.KnownLine() != outcome.PlainRepeats {
			all = append(all, f)
			continue
		}
		parts := map[string]*outcome.Finding{}
		for _, s := range f.Sightings {
			step := s.Lead().Origin.Step
			if parts[step] == nil {
				parts[step] = &outcome.Finding{}
				all = append(all, parts[step])
			}
			parts[step].Sightings = append(parts[step].Sightings, s)
		}
	}
	return all
}
