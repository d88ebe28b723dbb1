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
)

// noted is a test that notes what is said in the place of failing.
type noted struct {
	testing.TB
	said string
}

func (n *noted) Helper()                      {}
func (n *noted) Log(...any)                   {}
func (n *noted) Logf(string, ...any)          {}
func (n *noted) Name() string                 { return "TestLock/one" }
func (n *noted) Error(said ...any)            { n.said += said[0].(string) }
func (n *noted) Errorf(f string, said ...any) { n.said += f + said[0].(string) }

func TestAPlanThatFailedIsKeptAndTriedFirst(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(keepVariable, "yes")
	folder := *reportTo
	*reportTo = "" // a page takes runs of its own, and here they are counted
	defer func() { *reportTo = folder }()
	var runs atomic.Int64 // worlds are built on all cores
	mended := false
	world := func(w *World) {
		runs.Add(1)
		lives := 0
		w.Go("a", func(ctx context.Context, p *Process) error {
			lives++
			_, err := p.Database().Collection("notes").InsertOne(ctx, map[string]any{"x": 1})
			return err
		})
		w.Finally("nobody dies", func() error {
			if lives > 1 && !mended {
				return os.ErrInvalid
			}
			return nil
		})
	}
	first := &noted{TB: t}
	Check(first, Options{Budget: 10 * time.Second}, world)
	files, err := filepath.Glob("testdata/simtest/TestLock-one/*.txt")
	if err != nil || len(files) != 1 || !strings.Contains(first.said, files[0]) {
		t.Fatalf("kept are %q, %v; it says %s", files, err, first.said)
	}
	if text, err := os.ReadFile(files[0]); err != nil || os.WriteFile(files[0], bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")), 0o600) != nil {
		t.Fatal("it cannot be written as Git does on Windows", err)
	}
	searched := runs.Load()
	again := &noted{TB: t}
	if Check(again, Options{}, world); !strings.Contains(again.said, "fails again") || runs.Load()-searched > 3 {
		t.Errorf("after %d runs it says %s", runs.Load()-searched, again.said)
	}
	mended = true
	if last := (&noted{TB: t}); true {
		if Check(last, Options{Budget: time.Second}, world); last.said != "" {
			t.Errorf("mended, it says %s", last.said)
		}
	}
}

func TestAnUpdateThatTakesAwayMayHaveHappenedWithoutAnAnswer(t *testing.T) {
	sum := &Sum{}
	_ = sum.Add(nil, 10, func() error { return nil })
	_ = sum.Add(nil, -5, func() error { return os.ErrDeadlineExceeded })
	if sum.least != 5 || sum.most != 10 {
		t.Errorf("allowed are %d to %d, want 5 to 10", sum.least, sum.most)
	}
}

func TestEveryTestNameGetsItsOwnFolder(t *testing.T) {
	long, seen := strings.Repeat("x", 300), map[string]bool{}
	for _, test := range []string{"T", "T/заказ", "T/оплата", "T/1+1", "T/1*1", long + "a", long + "b"} {
		name := fileName(test)
		if seen[name] || len(name) > 200 || unfit.MatchString(name) {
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
		if err := options.read(path); err != nil {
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
	used, unused := &Report{}, &Report{Unstruck: []faults.Fault{{Kind: faults.Crash}}}
	for want, checks := range [][]*Report{0: {unused, used, unused}, 1: {unused, unused}} {
		var counter logCounter
		t.Run("", func(t *testing.T) {
			counter.TB = t
			for _, report := range checks {
				logIfStale(&counter, "plan.txt", report)
			}
		})
		if counter.logs != want {
			t.Errorf("reported as stale %d times, want %d", counter.logs, want)
		}
	}
}
