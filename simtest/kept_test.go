package simtest

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// errorRecorder is a testing.TB that records errors instead of failing.
type errorRecorder struct {
	testing.TB
	output string
}

func (n *errorRecorder) Helper()                      {}
func (n *errorRecorder) Log(...any)                   {}
func (n *errorRecorder) Logf(string, ...any)          {}
func (n *errorRecorder) Name() string                 { return "TestLock/one" }
func (n *errorRecorder) Error(args ...any)            { n.output += args[0].(string) }
func (n *errorRecorder) Errorf(f string, args ...any) { n.output += f + args[0].(string) }

func TestAPlanThatFailedIsKeptAndTriedFirst(t *testing.T) {
	t.Cleanup(func() { _ = os.RemoveAll("testdata/simtest") }) // git would show what remains
	t.Setenv(keepVariable, "yes")
	folder := *reportDir
	*reportDir = "" // a report needs extra runs, and this test counts runs
	defer func() { *reportDir = folder }()
	var runs atomic.Int64 // worlds are built on all cores
	fixed := false
	world := func(w *World) {
		runs.Add(1)
		lives := 0
		w.Go("a", func(ctx context.Context, p *Process) error {
			lives++
			_, err := Mongo.Database(p).Collection("notes").InsertOne(ctx, map[string]any{"x": 1})
			return err
		})
		w.Finally("nobody dies", func() error {
			if lives > 1 && !fixed {
				return os.ErrInvalid
			}
			return nil
		})
	}
	first := &errorRecorder{TB: t}
	Check(first, Options{Budget: time.Hour}, world)
	files, err := filepath.Glob("testdata/simtest/TestLock-one/*.txt")
	if err != nil || len(files) != 1 || !strings.Contains(first.output, files[0]) {
		t.Fatalf("kept plans: %q, %v; output: %s", files, err, first.output)
	}
	if text, err := os.ReadFile(files[0]); err != nil ||
		os.WriteFile(files[0], bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")), 0o600) != nil {
		t.Fatal("cannot convert the plan to CRLF:", err)
	}
	searched := runs.Load()
	again := &errorRecorder{TB: t}
	if Check(again, Options{}, world); !strings.Contains(again.output, "fails again") || runs.Load()-searched > 3 {
		t.Errorf("after %d runs, output: %s", runs.Load()-searched, again.output)
	}
	fixed = true
	if last := (&errorRecorder{TB: t}); true {
		if Check(last, Options{Budget: time.Second}, world); last.output != "" {
			t.Errorf("after the fix, output: %s", last.output)
		}
	}
}

func TestUnacknowledgedDecrementLowersTheBound(t *testing.T) {
	sum := &Sum{}
	_ = sum.Add(nil, 10, func() error { return nil })
	_ = sum.Add(nil, -5, func() error { return os.ErrDeadlineExceeded })
	if sum.low != 5 || sum.high != 10 {
		t.Errorf("bounds are %d to %d, want 5 to 10", sum.low, sum.high)
	}
}

type logCounter struct {
	testing.TB
	logs int
}

func (c *logCounter) Logf(string, ...any) { c.logs++ }

func TestAPlanIsStaleOnlyIfNoCheckOfItsTestUsesIt(t *testing.T) {
	used, unused := runner.KeptResult{Path: "plan.txt"}, runner.KeptResult{Path: "plan.txt", Unreached: "crash"}
	for want, checks := range [][]runner.KeptResult{0: {unused, used, unused}, 1: {unused, unused}} {
		var counter logCounter
		t.Run("", func(t *testing.T) {
			counter.TB = t
			for _, plan := range checks {
				logIfObsolete(&counter, plan, Options{})
			}
		})
		if counter.logs != want {
			t.Errorf("reported as stale %d times, want %d", counter.logs, want)
		}
	}
}

func TestAKeptPlanOfARaceSaysThatItNeedsTheFlag(t *testing.T) {
	t.Chdir(t.TempDir())
	notes := filepath.Join(t.TempDir(), "notes")
	t.Setenv("FENCEPOST_NOTES", notes)
	for i, invariant := range []string{"another", noRace} {
		plan := fstest.MapFS{fmt.Sprint(i, ".txt"): {Data: []byte("# " + invariant + ", at step 1 (0s): a.go:1 races with a.go:2\nseed 1\n")}}
		if err := os.CopyFS("testdata/simtest/"+t.Name(), plan); err != nil {
			t.Fatal(err)
		}
		s := &worldSearch{t: t, options: Options{Runs: NoRuns}, build: func(w *World) {
			w.Go("a", func(context.Context, *Process) error { return nil })
			w.Finally("nothing", func() error { return nil })
		}}
		result, _ := s.runner().Run() // the search after the kept plans finds that nothing happens
		s.printKept(result)
		text, _ := os.ReadFile(notes)
		if strings.Contains(string(text), "not looked for without -race") != (invariant == noRace && !simos.WatchesRaces()) {
			t.Errorf("%s: %q", invariant, text)
		}
	}
}
