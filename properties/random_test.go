package properties_test

import (
	"flag"
	"slices"
	"strconv"
	"testing"

	"go.uber.org/goleak"
	"pgregory.net/rapid"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func TestMain(m *testing.M) {
	gcpolicy.CollectSeldom()
	goleak.VerifyTestMain(sweepFirst{m})
}

// sweepFirst runs the sweep before the other tests, and ends if it fails. It is the likeliest to
// notice a broken engine, and go test shows nothing until the last test has ended.
type sweepFirst struct{ *testing.M }

func (m sweepFirst) Run() int {
	flag.Parse()
	run, skip, list := flag.Lookup("test.run").Value, flag.Lookup("test.skip").Value, flag.Lookup("test.list").Value
	if run.String()+skip.String()+list.String() != "" {
		return m.M.Run()
	}
	const sweep = "^TestTheSweepKeepsEveryInvariant$"
	_ = run.Set(sweep) // any text is valid
	if code := m.M.Run(); code != 0 {
		return code
	}
	_, _ = run.Set(""), skip.Set(sweep)
	return m.M.Run()
}

// failure is a random run that violated an invariant.
type failure struct {
	workload scenarios.Workload
	run      *scenarios.Run
	found    properties.Violation
}

// TestRandomPlansKeepEveryInvariant takes half of its runs from a fixed seed, so that they are
// repeatable, and half from a new one. With -rapid.seed, all use that seed.
func TestRandomPlansKeepEveryInvariant(t *testing.T) {
	t.Parallel()
	seed, checks := flag.Lookup("rapid.seed"), flag.Lookup("rapid.checks")
	if seed.Value.String() != "0" {
		randomPlans(t)
		return
	}
	all, err := strconv.Atoi(checks.Value.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { set(t, seed, "0"); set(t, checks, strconv.Itoa(all)) })
	set(t, checks, strconv.Itoa((all+1)/2))
	for _, from := range []struct{ name, seed string }{{"known", "1"}, {"new", "0"}} {
		set(t, seed, from.seed)
		t.Run(from.name, randomPlans)
	}
}

// The search is that of "simrun explore". Few of its cases have this many features, so the test
// above seldom meets one.
func TestCrowdedWorkloadsKeepEveryInvariant(t *testing.T) {
	t.Parallel()
	for number, left := 0, 60; left > 0; number++ {
		c := explore.Random{Seed: 1}.Case(number)
		w, topic := c.Workload, c.Workload.Topics[0]
		if w.ReplaceAt == 0 || w.Guard == scenarios.Unguarded || w.Codec == "" || topic.Delay == 0 || topic.Do.SnoozeUntil == 0 {
			continue
		}
		left--
		run, err := c.Run(scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		if found := properties.Violations(run.Journal); len(found) > 0 {
			t.Errorf("run %d: %s", number+1, explain(run.Journal, found[0]))
		}
		run.Journal.Recycle()
	}
}

func set(t *testing.T, option *flag.Flag, value string) {
	if err := option.Value.Set(value); err != nil {
		t.Fatal(err)
	}
}

// randomPlans runs random workloads, faults and schedules. A failure is shrunk by rapid first, then
// as a plan.
func randomPlans(t *testing.T) {
	var last *failure
	t.Cleanup(func() {
		if last != nil {
			t.Logf("%s\nworkload %+v\nseed %d\nplan\n%s", explain(last.run.Journal, last.found), last.workload, last.run.Seed, shrunk(last))
		}
	})
	rapid.Check(t, func(t *rapid.T) {
		workload := explore.DrawWorkload(rapidSource{t})
		plan := explore.DrawPlan(rapidSource{t}, workload, explore.Everything())
		seed := rapid.Uint64Range(1, 1<<32).Draw(t, "seed")
		workload.MongoDB = explore.DrawVersion(rapidSource{t})
		run, err := workload.Run(plan, seed, scenarios.Bug{})
		if err != nil {
			t.Fatal(err)
		}
		if found := properties.Violations(run.Journal); len(found) > 0 {
			last = &failure{workload, run, found[0]}
			t.Fatal(found[0])
		}
	})
}

// shrunk reduces a failing run to the smallest plan that violates the same property.
func shrunk(f *failure) faults.Plan {
	return scenarios.Shrink(f.run.Listed(), func(plan faults.Plan) bool {
		again, err := f.workload.Run(plan, f.run.Seed, scenarios.Bug{})
		return err == nil && violates(again, f.found.Property)
	})
}

func violates(run *scenarios.Run, property string) bool {
	return slices.ContainsFunc(properties.Violations(run.Journal), func(v properties.Violation) bool { return v.Property == property })
}

// rapidSource takes its choices from rapid, so that rapid can shrink them.
type rapidSource struct{ *rapid.T }

func (d rapidSource) Below(n int, name string) int { return rapid.IntRange(0, n-1).Draw(d.T, name) }
