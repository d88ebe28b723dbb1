//go:build fencepost_integration

package search

// What a failure tells its reader.

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}

func checked(t *testing.T, options simtest.Options, build func(*simtest.World)) string {
	t.Helper()
	recorder := &logs{twins.Recorder{TB: t}}
	options.Budget = time.Hour
	simtest.Check(recorder, options, build)
	return recorder.Errors.String()
}

func running(load func(*simtest.World) simtest.Workload) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Go("app", func(ctx context.Context, p *simtest.Process) error { return p.Run(ctx, load(w)) })
	}
}

// shelf has two independent bugs: put can leave the mutex locked, and audit fails after many puts.
func shelf(*simtest.World) simtest.Workload {
	var mutex sync.Mutex
	items, load := 0, simtest.Workload{Ops: map[string]simtest.Op{}}
	load.Ops["put"] = func(ctx context.Context, _ *simtest.Draw) error {
		if mutex.Lock(); ctx.Err() == nil {
			items++
			mutex.Unlock()
		}
		return nil
	}
	for i := range 12 {
		load.Ops[fmt.Sprint("audit", i)] = func(context.Context, *simtest.Draw) error {
			mutex.Lock()
			defer mutex.Unlock()
			if i == 0 && items > 2 {
				return errors.New("overfull")
			}
			return nil
		}
	}
	return load
}

func TestAMutexThatStaysLockedIsOneCause(t *testing.T) {
	text := checked(t, simtest.Options{KeepGoing: true, Runs: 10}, running(shelf))
	wantAll(t, text, "2 causes:", "stays locked", "which locked at cause_test.go:", "behind the same mutex: ", "overfull")
	if count := strings.Count(text, "violated: "); count != 2 {
		t.Errorf("%d reports, want 2:\n%s", count, text)
	}
}

// ledger has one window, which each of many operations reports under a name of its own.
func ledger(*simtest.World) simtest.Workload {
	var busy atomic.Int32
	enter := func() bool {
		defer busy.Add(-1)
		return busy.Add(1) == 1
	}
	load := simtest.Workload{Ops: map[string]simtest.Op{}}
	for name := 'a'; name < 'a'+14; name++ {
		load.Ops["book-"+string(name)] = func(context.Context, *simtest.Draw) error {
			if !enter() {
				return errors.New("busy")
			}
			return nil
		}
	}
	return load
}

func TestTheLimitOfKeepGoingCountsCauses(t *testing.T) {
	text := checked(t, simtest.Options{KeepGoing: true}, running(ledger))
	if causes := strings.Count(text, "violated: "); causes >= 10 || causes+strings.Count(text, "the same cause violates") != 14 {
		t.Errorf("want all 14 symptoms, under fewer than ten causes:\n%s", text)
	}
}

func TestOneBlockedCallIsOneCause(t *testing.T) {
	text := checked(t, simtest.Options{KeepGoing: true, Runs: 10}, running(func(*simtest.World) simtest.Workload {
		return simtest.Workload{Ops: map[string]simtest.Op{"wait": func(_ context.Context, d *simtest.Draw) error {
			if simtest.Pick(d, "answered", true, false) {
				return nil
			}
			return <-make(chan error)
		}}}
	}))
	if strings.Count(text, "violated: ") != 1 || !strings.Contains(text, "the same cause violates no process deadlocks") {
		t.Errorf("want one cause with several symptoms:\n%s", text)
	}
}

func TestAnAcceptedSymptomOfAMutexCoversNoOther(t *testing.T) {
	accept := []simtest.Finding{{Invariant: "operations succeed without faults", Subject: "put hangs", Reason: "known"}}
	wantAll(t, checked(t, simtest.Options{KeepGoing: true, Runs: 10, Accept: accept}, running(shelf)), "stays locked")
}

func TestATimelineHasTheCallsOfItsWorkloadWithTheirValues(t *testing.T) {
	text := checked(t, simtest.Options{}, running(func(w *simtest.World) simtest.Workload {
		mode, broken := simtest.Setting(w, "mode", "eager", "lazy"), false
		return simtest.Workload{Expected: os.IsExist, Ops: map[string]simtest.Op{
			"put": func(_ context.Context, d *simtest.Draw) error {
				time.Sleep(3 * time.Millisecond)
				if d.Key(); simtest.Pick(d, "format", "text", "binary") == "binary" && mode == "lazy" {
					broken = true
					return os.ErrExist
				}
				return nil
			},
			"get": func(context.Context, *simtest.Draw) error { return map[bool]error{true: errors.New("garbled")}[broken] },
		}}
	}))
	wantAll(t, text, "settings  mode = lazy", "put(key=k0, format=binary) → error: file already exists, after 3ms", "get() → error: garbled")
}

func awaitNothing() { <-make(chan int) }

func TestAHangShowsWhereItWaits(t *testing.T) {
	text := checked(t, simtest.Options{}, running(func(*simtest.World) simtest.Workload {
		go func() { // so the process as a whole is not deadlocked
			for range time.Tick(time.Second) {
			}
		}()
		return simtest.Workload{Ops: map[string]simtest.Op{"ask": func(context.Context, *simtest.Draw) error { awaitNothing(); return nil }}}
	}))
	wantAll(t, text, "ask has not returned", "[chan receive]", "search.awaitNothing", "ask() …")
}

func TestATimelineHasTheReportsOfServers(t *testing.T) {
	text := checked(t, simtest.Options{}, func(w *simtest.World) {
		charges := w.AtMostOnce(twice)
		w.Serve("bank.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { charges.Did(nil, "order-1") }))
		w.Go("app", func(context.Context, *simtest.Process) error {
			_, err := http.Get("http://bank.example/")
			return err
		})
	})
	if count := strings.Count(text, "the server reports: ▶ did order-1"); count != 2 {
		t.Errorf("%d charges, want both:\n%s", count, text)
	}
}

func lostUpdate(w *simtest.World) {
	total := 0
	w.Finally("no update is lost", func() error { return map[bool]error{true: errors.New("one is")}[total == 1] })
	w.Go("app", func(context.Context, *simtest.Process) error {
		var mutex sync.Mutex
		var group sync.WaitGroup
		total = 0
		for range 2 {
			group.Go(func() {
				mutex.Lock() // to read
				seen := total
				mutex.Unlock()
				mutex.Lock() // to write
				total = seen + 1
				mutex.Unlock()
			})
		}
		group.Wait()
		return nil
	})
}

func TestARandomScheduleShrinksToItsSwitchAndTellsItsStory(t *testing.T) {
	for seed := range uint64(5) {
		report := explore(t, simtest.Options{Seed: 1 + seed, Without: []faults.Kind{faults.Pause}}, lostUpdate)
		if len(report.Failures) == 0 {
			t.Fatal("not found")
		}
		failure := report.Failures[0].Shrink()
		plan := failure.Outcome.Plan
		if plan.Goroutines == nil || len(plan.Goroutines.Switches) != 1 || len(plan.Faults) != 0 {
			t.Fatalf("want one switch, got:\n%s", plan)
		}
		wantAll(t, simtest.Describe(failure), "of app stops between", "mutex.Lock() // to read", "mutex.Lock() // to write", "meanwhile goroutine ")
		// Listed switches do not need the seed.
		if again := explore(t, simtest.Options{Seed: 999, Plan: plan.String()}, lostUpdate); len(again.Failures) == 0 {
			t.Errorf("this plan passes with another seed:\n%s", plan)
		}
	}
}

func TestAKeptSwitchOutlivesEditsOrIsCalledObsolete(t *testing.T) {
	keepPlans(t)
	_, rest, _ := strings.Cut(checked(t, simtest.Options{Without: []faults.Kind{faults.Pause}}, lostUpdate), "kept      ")
	path, _, _ := strings.Cut(rest, ": commit it")
	kept, _ := os.ReadFile(path)
	wantAll(t, string(kept), "switch at=cause_test.go process=app ")
	wantAll(t, checked(t, simtest.Options{}, lostUpdate), "fails again")
	wantAll(t, checked(t, simtest.Options{Plan: "switch at=gone.go process=app"}, lostUpdate), "never reached a switch")
}

func TestAPanicGetsNoAdviceToExcludeItsFault(t *testing.T) {
	text := checked(t, simtest.Options{}, func(w *simtest.World) {
		w.Always("nothing", func() error { return nil })
		w.Exec("app", simtest.Program{Main: func() {
			var missing *int
			if err := os.WriteFile("state", []byte("x"), 0o600); err != nil {
				*missing++
			}
		}})
	})
	if wantAll(t, text, "no process panics", "fault disk-full"); strings.Contains(text, "Options{Exclude") {
		t.Error(text)
	}
}
