package guards_test

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/properties/guards"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// pairs is opt-in: go test ./properties/guards -run Pair -pairs -timeout 3h
var pairs = flag.Bool("pairs", false, "crash guarded deliveries at every ordered pair of windows, not only those of handler and guard")

func TestMain(m *testing.M) { searchtest.Main(m, func() bool { return *pairs }) }

// guarded is a base with one event and two workers under a guard.
func guarded(guard scenarios.Guard, do scenarios.Work) explore.Base {
	w := scenarios.Workload{Replicas: 2, Guard: guard, Topics: []scenarios.TopicLoad{{Do: do}}}
	if do.Time > 0 && guard == scenarios.Redis {
		w.SweepEvery = 4 * time.Second
	}
	return explore.Base{Name: fmt.Sprintf("%s %+v", guard, do), Workload: w}
}

// tally counts runs by how many effects the event had.
type tally struct {
	runs       int
	effects    map[int]int
	duplicates map[string]int // by point of the last crash: runs with more than one effect
	visited    map[explore.Cell]bool
}

// crashEverywhere crashes the base in every window. It checks that every event is delivered with an
// effect, that all properties hold, and that Redis allows a second effect only in the window that
// C-III names.
func crashEverywhere(t *testing.T, base explore.Base, crashes int, wanted func(explore.Window) bool) tally {
	t.Helper()
	began := time.Now()
	c := tally{effects: map[int]int{}, duplicates: map[string]int{}, visited: map[explore.Cell]bool{}}
	searchtest.Require(t, explore.Crashes{Bases: []explore.Base{base}, Seed: 1, Depth: crashes, Wanted: wanted, Equivalents: true}.Rounds,
		func(o *explore.Outcome) {
			if len(o.Plan.Faults) == crashes {
				c.count(t, o.Run)
			}
		})
	t.Logf("%s: %d runs with %d crashes, by number of effects %v, in %v", base.Name, c.runs, crashes, c.effects,
		time.Since(began).Round(time.Millisecond))
	return c
}

func (c *tally) count(t *testing.T, run *scenarios.Run) {
	t.Helper()
	c.runs++
	maxEffects := 0
	for _, o := range scenarios.Outcomes(run.Journal) { // a publisher that dies may publish twice
		if maxEffects = max(maxEffects, o.Effects); o.Status != "success" || o.Effects == 0 {
			t.Errorf("%+v\n%s", o, run.Plan)
		}
	}
	last := run.Plan.Faults[len(run.Plan.Faults)-1]
	c.visited[explore.Cell{Point: last.Point, Position: last.Position}] = true
	if c.effects[maxEffects]++; maxEffects > 1 {
		c.duplicates[fmt.Sprintf("%s %s", last.Position, last.Point)]++
	}
	checkWindows(t, run, maxEffects)
}

func checkWindows(t *testing.T, run *scenarios.Run, effects int) {
	t.Helper()
	notes := 0
	for _, verdict := range properties.Check(run.Journal) {
		for _, violation := range verdict.Violations {
			t.Errorf("%s\n%s", searchtest.Explain(run.Journal, violation), run.Plan)
		}
		for _, note := range verdict.Notes {
			if notes++; !strings.HasSuffix(note, guards.WindowCrash) {
				t.Errorf("%s\n%s", note, run.Plan)
			}
		}
	}
	isRedis := slices.ContainsFunc(run.Journal.Events, func(e journal.Event) bool {
		return e.Kind == journal.GuardOpened && e.Data.(*journal.Guard).Store == string(scenarios.Redis)
	})
	if named := notes > 0; isRedis && named != (effects > 1) {
		t.Errorf("%d effects, and %d windows were named\n%s", effects, notes, run.Plan)
	}
}

// duplicateWindows lists, by guard, where a crash duplicates the effect. Under Redis, COMPLETE
// closes the window.
var duplicateWindows = map[scenarios.Guard][]string{
	scenarios.Unguarded: {
		"after effect.perform", "after handler.end", "before attempt.succeed", "before handler.end", "unanswered effect.perform",
	},
	scenarios.Redis:    {"after effect.perform", "before redis.complete", "unanswered effect.perform"},
	scenarios.Postgres: nil,
}

func TestACrashRepeatsAnEffectOnlyInDocumentedWindows(t *testing.T) {
	t.Parallel()
	visited := map[explore.Cell]bool{}
	for _, guard := range []scenarios.Guard{scenarios.Unguarded, scenarios.Redis, scenarios.Postgres} {
		for _, c := range []tally{
			crashEverywhere(t, guarded(guard, scenarios.Work{}), 1, afterStartup),
			crashEverywhere(t, guarded(guard, scenarios.Work{FailFirst: 1}), 1, nearGuard),
		} {
			if again := slices.Sorted(maps.Keys(c.duplicates)); !slices.Equal(again, duplicateWindows[guard]) {
				t.Errorf("%s: the effect happened again after crashes at %q, want %q", guard, again, duplicateWindows[guard])
			}
			maps.Copy(visited, c.visited)
		}
	}
	// heartbeats and sweeps
	long := crashEverywhere(t, guarded(scenarios.Redis, scenarios.Work{Time: 25 * time.Second}), 1, nearGuard)
	maps.Copy(visited, long.visited)
	long = crashEverywhere(t, guarded(scenarios.Postgres, scenarios.Work{Time: 25 * time.Second}), 1, nearGuard)
	if len(long.effects) != 1 || long.effects[1] != long.runs {
		t.Errorf("a long transaction: %v", long.effects)
	}
	declared := append(slices.Clone(sim.RedisPoints), sim.PostgresPoints...)
	for cell := range visited {
		if (strings.HasPrefix(cell.Point, "redis.") || strings.HasPrefix(cell.Point, "postgres.")) &&
			!slices.Contains(declared, cell.Point) {
			t.Errorf("%s is a point and is not declared", cell.Point)
		}
	}
	for _, point := range declared {
		for _, position := range faults.Positions {
			if !visited[explore.Cell{Point: point, Position: position}] {
				t.Errorf("no crash was injected %s %s", position, point)
			}
		}
	}
}

// afterStartup leaves out the windows in which an engine opens, since its process has no guard yet.
// TestACrashAtEveryPointAndPositionConverges has those.
func afterStartup(w explore.Window) bool { return !strings.HasPrefix(w.Point, "startup.") }

// nearGuard reports whether the window is at a step of the guard, the handler or the outcome.
func nearGuard(w explore.Window) bool {
	migrates := slices.Contains([]string{
		"driver.createIndexes", "redis.check", "postgres.migration-lock", "postgres.create-table", "postgres.shape",
		"postgres.create-index", "postgres.commit-migration",
	}, w.Point)
	return !migrates && slices.ContainsFunc([]string{
		"redis.", "postgres.", "driver.", "handler.", "effect.", "attempt.succeed",
	}, func(prefix string) bool {
		return strings.HasPrefix(w.Point, prefix)
	})
}

func TestCrashPairsRepeatAnEffectOnlyInDocumentedWindows(t *testing.T) {
	searchtest.OnlyInWhole(t)
	wanted := nearGuard
	if *pairs {
		wanted = nil
	}
	for _, guard := range []scenarios.Guard{scenarios.Unguarded, scenarios.Redis, scenarios.Postgres} {
		c := crashEverywhere(t, guarded(guard, scenarios.Work{}), 2, wanted)
		once := len(c.effects) == 1 && c.effects[1] == c.runs
		if once != (guard == scenarios.Postgres) {
			t.Errorf("%s: runs by number of effects: %v", guard, c.effects)
		}
	}
}

// The same plan runs without a guard and with each: a crash where an unguarded effect is
// duplicated.
func TestTheSameRunShowsTwoEffectsWithoutAGuardAndOneInATransaction(t *testing.T) {
	for _, window := range duplicateWindows[scenarios.Unguarded] {
		position, point, _ := strings.Cut(window, " ")
		plan := faults.Plan{Faults: []faults.Fault{{
			Kind: faults.Crash, Process: faults.AnyProcess, Point: point, Position: faults.Position(position),
			Occurrence: 1, Span: 5 * time.Second,
		}}}
		want := map[scenarios.Guard]int{scenarios.Unguarded: 2, scenarios.Redis: 1, scenarios.Postgres: 1, scenarios.MongoDB: 1}
		if point == protocol.Effect {
			want[scenarios.Redis] = 2 // before COMPLETE
		}
		for guard, effects := range want {
			run, err := guarded(guard, scenarios.Work{}).Workload.Run(plan, 1, scenarios.Bug{})
			if err != nil {
				t.Fatal(err)
			}
			if o := scenarios.Outcomes(run.Journal)[0]; o.Effects != effects || len(run.Unstruck) > 0 {
				t.Errorf("crash %s, guard %s: %d effects, want %d; not triggered: %v",
					window, guard, o.Effects, effects, run.Unstruck)
			}
		}
	}
}

func TestTheMongoDBGuardHasOneEffectInEveryCrashWindow(t *testing.T) {
	t.Parallel()
	base := guarded(scenarios.MongoDB, scenarios.Work{})
	for _, c := range []tally{
		crashEverywhere(t, base, 1, afterStartup),
		crashEverywhere(t, base, 2, nearGuard),
		crashEverywhere(t, guarded(scenarios.MongoDB, scenarios.Work{FailFirst: 1}), 1, nearGuard),
	} {
		inCommit := c.visited[explore.Cell{Point: "driver.commitTransaction", Position: faults.Unanswered}]
		if c.effects[1] != c.runs || !inCommit {
			t.Errorf("runs by number of effects: %v; a crash during the commit: %t", c.effects, inCommit)
		}
	}
}

func TestTheMongoDBGuardFailsAHandlerThatOutlastsItsTransaction(t *testing.T) {
	slow := guarded(scenarios.MongoDB, scenarios.Work{Time: 2 * time.Minute}).Workload
	slow.Topics[0].Options.MaxRetries = 3
	run, err := slow.Run(faults.Plan{}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	if o := scenarios.Outcomes(run.Journal)[0]; o.Status != "error" || o.Effects != 0 || o.Executions != o.Starts {
		t.Errorf("got %+v, want one execution per attempt and no effect", o)
	}
}

var mongoPlans = flag.Uint64("mongodb-plans", 200, "random plans to run under the MongoDB guard")

func TestTheMongoDBGuardKeepsEveryInvariantUnderRandomFaults(t *testing.T) {
	t.Parallel()
	workload := guarded(scenarios.MongoDB, scenarios.Work{Time: time.Second}).Workload
	workload.Topics[0].Events = 2
	base, err := workload.Run(faults.Plan{}, 1, scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	terrain := explore.TerrainOf(base.Journal)
	inTransaction := []string{"driver.update", "driver.insert", "driver.commitTransaction"}
	terrain.Strict = false
	terrain.Points = append(terrain.Points, slices.Repeat(inTransaction, 10)...) // most faults go there
	draw := func(s explore.Source) explore.Case {
		return explore.Case{Workload: workload, Plan: explore.DrawPlanIn(s, terrain, explore.Everything()), Seed: search.Seed(s)}
	}
	searchtest.Require(t, explore.Random{Draw: draw, Seed: 1, Runs: int(*mongoPlans)}.Rounds)
}
