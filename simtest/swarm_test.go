package simtest

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// replicas keep a value in memory, and copy it from one another after a restart. It is lost only if
// all three are down at once. They also poll, which gives far more single faults than fit a budget.
func replicas(w *World) {
	const rounds = 60
	serve(w, "monitor")
	has, aliveAt, ended := map[string]bool{}, map[string]time.Duration{}, false
	lost := w.Never("the value survives")
	names := []string{"a", "b", "c"}
	for _, name := range names {
		w.Go(name, func(ctx context.Context, p *Process) error {
			has[name] = p.Life() == 1 || slices.ContainsFunc(names, func(other string) bool {
				return other != name && has[other] && w.Now()-aliveAt[other] <= 900*time.Millisecond
			})
			if !has[name] && !slices.ContainsFunc(names, func(other string) bool { return has[other] }) {
				lost.Saw(p, "that no replica has it")
			}
			for ctx.Err() == nil {
				_ = post(p, "monitor") // unlike a sleep, this orders the writes below for the race detector
				aliveAt[name], ended = w.Now(), w.Now() > rounds*time.Second
				time.Sleep(200 * time.Millisecond)
			}
			return nil
		})
	}
	w.Until(func() bool { return ended })
}

func TestTheDefaultSearchOfALargeSubjectFindsWhatNeedsSeveralFaultsAtOnce(t *testing.T) {
	report := mustExplore(t, Options{Budget: 30 * time.Second}, replicas)
	if len(report.Failures) == 0 || len(report.Failures[0].Outcome.Plan.Faults) < 3 {
		t.Fatalf("%v: %d failures", report.Stages, len(report.Failures))
	}
	// Three outages, and whatever this schedule needs to make them overlap.
	shrunk := report.Failures[0].Shrink().Outcome
	if len(shrunk.Plan.Faults) < 3 {
		t.Errorf("shrunk to:\n%s", shrunk.Plan)
	}
	for i, fault := range shrunk.Plan.Faults {
		without := shrunk.Plan
		without.Faults = slices.Delete(slices.Clone(without.Faults), i, i+1)
		if rest := mustExplore(t, Options{Plan: without.String(), Seed: shrunk.Seed}, replicas); len(rest.Failures) > 0 {
			t.Errorf("%s is not needed in:\n%s", fault, shrunk.Plan)
		}
	}
}

func TestASeedGivesTheSameSwarmOnAnyNumberOfCores(t *testing.T) {
	plans := func(cores int, seed uint64) (all []string) {
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(cores))
		var mutex sync.Mutex
		mustExplore(t, Options{strategy: "swarm", Runs: 20, Seed: seed, Budget: time.Hour}, func(w *World) {
			mutex.Lock()
			defer mutex.Unlock()
			all = append(all, fmt.Sprint(w.faults))
			threeCallers(w)
		})
		slices.Sort(all)
		return all
	}
	if one := plans(1, 1); !slices.Equal(one, plans(4, 1)) || slices.Equal(one, plans(1, 2)) {
		t.Error("the plans depend on the cores, or not on the seed")
	}
}

func TestASwarmTriesEveryKindAndCallSiteEarly(t *testing.T) {
	report := mustExplore(t, Options{strategy: "swarm", Runs: 40, Budget: time.Hour}, threeCallers)
	for _, kind := range []faults.Kind{faults.Crash, faults.Freeze, faults.Partition, faults.LoseCall, faults.LoseReply, faults.Stall} {
		if report.InWorkload[kind] == 0 {
			t.Errorf("no %s in %v", kind, report.InWorkload)
		}
	}
	if report.CallSites != 2 || report.CallSitesHit != 2 {
		t.Errorf("%d of %d call sites", report.CallSitesHit, report.CallSites)
	}
}

// Each crash costs the worker a minute, so many of them outlast the default limit.
func TestARunWithManyFaultsGetsTimeToRecover(t *testing.T) {
	plan := ""
	for i := range 8 {
		plan += fmt.Sprintf("fault crash process=worker point=http.bank position=before occurrence=%d span=1s\n", i+1)
	}
	report := mustExplore(t, Options{Plan: plan}, func(w *World) {
		serve(w, "bank")
		done := false
		w.Until(func() bool { return done })
		w.Go("worker", func(_ context.Context, p *Process) error {
			time.Sleep(time.Minute)
			done = post(p, "bank") == nil
			return nil
		})
	})
	if len(report.Failures) > 0 || report.Tried[faults.Crash] != 8 {
		t.Errorf("%v, after %v", report.Failures, report.Tried)
	}
}

func TestLatencyThatNeverEndsDoesNotExtendARun(t *testing.T) {
	plan := "fault latency point=process.start span=1s\n" + strings.Repeat("fault lose-request point=http.bank\n", 3)
	report := mustExplore(t, Options{Plan: plan}, func(w *World) {
		serve(w, "bank")
		w.Until(func() bool { return w.Now() > time.Hour })
		w.Go("poller", func(ctx context.Context, p *Process) error {
			for ctx.Err() == nil {
				_ = post(p, "bank")
				time.Sleep(10 * time.Second)
			}
			return nil
		})
	})
	if len(report.Failures) != 1 || report.Failures[0].Violation.Time > 6*time.Minute {
		t.Error(report.Failures)
	}
}
