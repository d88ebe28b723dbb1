package simtest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

func insertNote(ctx context.Context, p *Process) error {
	_, err := Mongo.Database(p).Collection("notes").InsertOne(ctx, bson.M{})
	return err
}

func harmless(w *World) {
	w.Never("anything")
	w.Go("a", insertNote)
}

func mustExplore(t *testing.T, options Options, build func(*World)) *Report {
	t.Helper()
	report, err := Explore(options, build)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func TestEveryStrategyFindsAWriteThatIsRepeated(t *testing.T) {
	for _, strategy := range search.Names() {
		report := mustExplore(t, Options{strategy: strategy}, func(w *World) {
			w.Go("a", insertNote)
			w.Finally("one note", func() error {
				if n := len(Mongo.Documents(w, "notes")); n > 1 {
					return fmt.Errorf("%d notes", n)
				}
				return nil
			})
		})
		if len(report.Failures) == 0 {
			t.Errorf("%s: %v", strategy, report.Stages)
		}
	}
}

// One process has to overtake twelve calls of the other, which random choices hardly ever do.
func TestPCTFindsAnOrderWithoutAnyFault(t *testing.T) {
	options := Options{strategy: "pct"}
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		options.Without = append(options.Without, entry.Kind)
	}
	report := mustExplore(t, options, func(w *World) {
		late := w.Never("a late start")
		w.Go("reader", func(ctx context.Context, p *Process) error {
			n, err := Mongo.Database(p).Collection("notes").CountDocuments(ctx, bson.M{})
			if n == 12 {
				late.Saw(p, "all notes")
			}
			return err
		})
		w.Go("writer", func(ctx context.Context, p *Process) (err error) {
			for range 12 {
				err = errors.Join(err, insertNote(ctx, p))
			}
			return err
		})
	})
	if len(report.Failures) == 0 || len(report.Tried) > 0 || report.NotTried[faults.Crash] != "turned off" {
		t.Errorf("%+v", report)
	}
}

func TestTwoShardsTogetherTryThePlansOfOneSearch(t *testing.T) {
	plans := func(strategy string, shard string) map[string]bool {
		var mutex sync.Mutex
		tried := map[string]bool{}
		mustExplore(t, Options{strategy: strategy, Shard: shard, Runs: 40, Budget: time.Hour}, func(w *World) {
			mutex.Lock()
			defer mutex.Unlock()
			tried[fmt.Sprint(w.faults)] = true
			harmless(w)
		})
		return tried
	}
	for _, strategy := range []string{"", "pct"} {
		whole, first, second := plans(strategy, ""), plans(strategy, "0/2"), plans(strategy, "1/2")
		if len(first) == len(whole) || len(second) == len(whole) {
			t.Errorf("%q: a shard ran all %d plans", strategy, len(whole))
		}
		maps.Copy(first, second)
		for plan := range whole {
			if !first[plan] {
				t.Errorf("%q: no shard ran %s", strategy, plan)
			}
		}
		// Only follow-ups may be added. A search follows up a recovery call after the first fault
		// that leads to it, and a shard cannot know that the other has met that call already.
		for plan := range first {
			if isFollowUp := strategy == "" && strings.Count(plan, "occurrence=") == 2; !whole[plan] && !isFollowUp {
				t.Errorf("%q: only a shard ran %s", strategy, plan)
			}
		}
	}
}

func TestALongSearchSpendsItsBudget(t *testing.T) {
	t.Setenv("FENCEPOST_LONG", "1")
	t.Setenv("FENCEPOST_BUDGET", "1500ms")
	began := time.Now()
	report := mustExplore(t, Options{Runs: NoRuns}, harmless)
	if time.Since(began) < 1500*time.Millisecond {
		t.Errorf("it ended early, after %v", report.Stages)
	}
}

func TestAFaultWithoutEffectIsReported(t *testing.T) {
	for kind, want := range map[string]string{"clock-drift": "an engine", "torn-upsert": "an upsert", "stall": ""} {
		plan := "fault " + kind + " process=a point=driver.insert position=before span=1s"
		_, got, _ := strings.Cut(strings.Join(mustExplore(t, Options{Plan: plan}, harmless).Ineffective, ""), "it needs ")
		if got != want {
			t.Errorf("%s needs %q, want %q", kind, got, want)
		}
	}
}

func TestABadEnvironmentVariableIsRefused(t *testing.T) {
	for name, value := range map[string]string{"SHARD": "2/2", "BUDGET": "5", "SEED": "-1"} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("FENCEPOST_"+name, value)
			if _, err := Explore(Options{}, harmless); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), name) {
				t.Error(err)
			}
		})
	}
}

func TestAProcessMayBeNamedLikeTheWildcard(t *testing.T) {
	report := mustExplore(t, Options{Plan: "fault crash process=any point=driver.insert position=before"}, func(w *World) {
		harmless(w)
		w.Go("any", insertNote)
	})
	events := report.Journal.Events
	i := slices.IndexFunc(events, func(e journal.Event) bool { return e.Kind == journal.FaultStruck })
	if i < 0 || report.Journal.ProcessName(events[i].Process) != "any" {
		t.Error("the fault missed the process")
	}
}
