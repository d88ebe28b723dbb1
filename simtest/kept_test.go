package simtest

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/fstest"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/properties"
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
	t.Chdir(t.TempDir())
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
			_, err := p.Database().Collection("notes").InsertOne(ctx, map[string]any{"x": 1})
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

func TestEveryTestNameGetsItsOwnFolder(t *testing.T) {
	long, seen := strings.Repeat("x", 300), map[string]bool{}
	for _, test := range []string{"T", "T/заказ", "T/оплата", "T/1+1", "T/1*1", long + "a", long + "b"} {
		name := fileName(test)
		if seen[name] || len(name) > 200 || unsafeChars.MatchString(name) {
			t.Errorf("%s: folder %s", test, name)
		}
		seen[name] = true
	}
}

func TestKeptPlansOfAnyReleaseAndEditorAreRead(t *testing.T) {
	t.Chdir(t.TempDir())
	const rest = " point=driver.insert position=before occurrence=1 span=1s\n"
	const want = `fault crash process="worker 1"` + rest
	err := os.CopyFS(keptFolder+"/TestKept", fstest.MapFS{
		"released.txt": {Data: []byte("# it died\nsecond line\nseed 7\nfault crash process=worker 1" + rest)},
		"edited.txt":   {Data: []byte("\ufeff\r\n seed\t7 # why\r\n\r\n" + want)},
		"parents.txt":  {Data: []byte("# test: TestKept\nseed 1\n")},
		".DS_Store":    {},
		"README.md":    {Data: []byte("Plans.")},
	})
	if err != nil {
		t.Fatal(err)
	}
	paths, err := keptPlans("TestKept/заказ")
	if err != nil || len(paths) != 2 {
		t.Fatalf("got %q, %v", paths, err)
	}
	for _, path := range paths {
		var options Options
		if err := options.readPlan(path); err != nil {
			t.Fatal(err)
		}
		if plan, err := faults.Parse(options.Plan); plan.String() != want || options.Seed != 7 {
			t.Errorf("%s: seed %d, plan %s, %v", path, options.Seed, plan, err)
		}
	}
}

type logCounter struct {
	testing.TB
	logs int
}

func (c *logCounter) Logf(string, ...any) { c.logs++ }

func TestAPlanIsStaleOnlyIfNoCheckOfItsTestUsesIt(t *testing.T) {
	used, unused := &Report{}, &Report{NotTriggered: []faults.Fault{{Kind: faults.Crash}}}
	for want, checks := range [][]*Report{0: {unused, used, unused}, 1: {unused, unused}} {
		var counter logCounter
		t.Run("", func(t *testing.T) {
			counter.TB = t
			for _, report := range checks {
				logIfObsolete(&counter, "plan.txt", report, Options{})
			}
		})
		if counter.logs != want {
			t.Errorf("reported as stale %d times, want %d", counter.logs, want)
		}
	}
}

func TestAKeptPlanOfARaceSaysThatItNeedsTheFlag(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(keepVariable, "yes")
	notes := filepath.Join(t.TempDir(), "notes")
	t.Setenv("FENCEPOST_NOTES", notes)
	for _, invariant := range []string{"another", noRace} {
		keep(t, &finding.Failure{
			Violation: properties.Violation{Property: invariant, What: "a.go:1 races with a.go:2"},
			Outcome:   &finding.Outcome{Seed: 1, Journal: new(Journal).Core()},
		})
		checkKept(t, checkID{}, Options{}, func(w *World) {
			w.Go("a", func(context.Context, *Process) error { return nil })
			w.Finally("nothing", func() error { return nil })
		})
		text, _ := os.ReadFile(notes)
		if strings.Contains(string(text), "not looked for without -race") != (invariant == noRace && !simos.WatchesRaces()) {
			t.Errorf("%s: %q", invariant, text)
		}
	}
}
