package stored

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
)

// step matches each line of a plan that makes something happen.
var step = regexp.MustCompile(`(?m)^(fault|choose|scene) `)

func wantWholePlan(t *testing.T, path, text string, plan faults.Plan) {
	t.Helper()
	if got, want := len(step.FindAllString(plan.String(), -1)), len(step.FindAllString(text, -1)); got != want {
		t.Errorf("%s has %d faults, choices and scenes, and is read as:\n%s", path, want, plan)
	}
}

func TestKeptPlansOpenWhole(t *testing.T) {
	paths := filesOf(t, "*/Test*/*.txt", 35)
	for _, path := range append(paths, filesOf(t, "*/testdata/simtest/*/*.txt", 40)...) {
		text := string(must(os.ReadFile(path)))
		trial, err := runner.ParseKept(text)
		if err != nil {
			t.Errorf("%s: %v", path, err)
		}
		wantWholePlan(t, path, text, trial.Plan)
	}
}

func TestSavedRunsOpenWhole(t *testing.T) {
	for _, path := range filesOf(t, "runs/*", 25) {
		text := string(must(os.ReadFile(path)))
		if filepath.Ext(path) == ".gz" {
			text = string(must(io.ReadAll(must(gzip.NewReader(strings.NewReader(text))))))
		}
		saved, err := savedrun.Read(strings.NewReader(text))
		if err == nil && saved.Hash != "" {
			_, err = saved.Stored() // which verifies the hash
		}
		if err != nil {
			t.Errorf("%s: %v", path, err)
			continue
		}
		wantWholePlan(t, path, text, saved.Plan)
	}
}

func TestFilesOfApprovedOutcomesOpen(t *testing.T) {
	for _, path := range filesOf(t, "*/Test*/approved", 40) {
		if err := new(outcome.Approvals).Parse(string(must(os.ReadFile(path)))); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}
