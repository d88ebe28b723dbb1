//go:build fencepost_integration

package servicetest_test

// Recording the yardstick. Package origin has the test that measures its rules on the result.

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/origin"
)

var recordsYardstick = flag.Bool("record-yardstick", false, "rewrite the files in internal/origin/testdata")

// failingRun is labelled with the bugs whose fix removes its outcome.
type failingRun struct {
	Run    origin.Run
	Ending outcome.Ending
	Bugs   []string
}

// key stands for the run in a table of other code, where its plan would hit another call.
func (r failingRun) key() string {
	return fmt.Sprint(r.Ending.Outcome.Line(), r.Ending.Outcome.Diff(), r.Ending.Cause().Kind)
}

// failingRuns leaves out those that look alike.
func failingRuns(t *testing.T, open opener) (work origin.Work, runs []failingRun) {
	t.Helper()
	var distinct sync.Map
	var known atomic.Pointer[origin.Work]
	err := servicetest.Traced(open, func(w origin.Work, run origin.Run, e outcome.Ending) {
		known.Store(&w)
		distinct.Store(fmt.Sprint(run, e.Line(), e.Usual), failingRun{Run: run, Ending: e})
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, run := range distinct.Range {
		runs = append(runs, run.(failingRun))
		work = *known.Load()
	}
	slices.SortFunc(runs, func(a, b failingRun) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	return work, runs
}

func TestEachFixOfTheYardstickRemovesSomeRunsAndAllRemoveAll(t *testing.T) {
	long.Only(t)
	for _, app := range yardstick {
		t.Run(app.name, func(t *testing.T) {
			if _, left := failingRuns(t, app.open(app.bugs...)); len(left) > 0 {
				t.Errorf("with all fixes, %s", left[0].Ending.Line())
			}
			work, runs := failingRuns(t, app.open())
			for _, bug := range app.bugs {
				_, left := failingRuns(t, app.open(bug))
				removed := 0
				for i, run := range runs {
					if !slices.ContainsFunc(left, func(other failingRun) bool { return other.key() == run.key() }) {
						runs[i].Bugs = append(runs[i].Bugs, bug)
						removed++
					}
				}
				if removed == 0 {
					t.Errorf("the fix of %q removes no run", bug)
				}
			}
			if *recordsYardstick {
				record(t, app.name, work, runs)
			}
		})
	}
}

// record writes the work, and then a line for each run.
func record(t *testing.T, name string, work origin.Work, runs []failingRun) {
	for _, task := range append(work.Steps, work.Start) {
		for _, write := range task.Writes {
			for i, line := range write.Code {
				write.Code[i].Path = filepath.Base(line.Path)
			}
		}
	}
	var file bytes.Buffer
	compressed := gzip.NewWriter(&file)
	encoder := json.NewEncoder(compressed)
	err := encoder.Encode(work)
	for _, run := range runs {
		err = errors.Join(err, encoder.Encode(run))
	}
	err = errors.Join(err, compressed.Close())
	if err := errors.Join(err, os.WriteFile(filepath.Join("internal/origin/testdata", name+".jsonl.gz"), file.Bytes(), 0o666)); err != nil {
		t.Fatal(err)
	}
}
