package explore_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// merged runs a search in shards, passes their results through JSON, and merges them.
func merged(t *testing.T, shards int, strategy func(explore.Shard) explore.Strategy) *explore.Result {
	parts := make([]*explore.Result, shards)
	for number := range parts {
		part, err := explore.Search(strategy(explore.Shard{Number: number, Of: shards}), scenarios.Bug{}, explore.Limits{})
		if err != nil || len(part.Failures) > 0 {
			t.Fatal(err, part.Failures)
		}
		text, err := json.Marshal(part)
		if err == nil {
			err = json.Unmarshal(text, &parts[number])
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	whole, err := explore.Merge(parts, scenarios.Bug{})
	if err != nil || !whole.Complete {
		t.Fatal(err)
	}
	return whole
}

// A later base skips the pairs of crashes that an earlier one visited. A shard must skip them too,
// although it has not made all runs.
func TestMergedShardsEqualOneSearch(t *testing.T) {
	strategy := func(shard explore.Shard) explore.Strategy {
		return explore.Crashes{Bases: explore.Bases()[:2], Seed: 1, Depth: 2, Shard: shard, Wanted: func(w explore.Window) bool {
			return strings.HasPrefix(w.Point, "attempt.") || strings.HasPrefix(w.Point, "handler.")
		}}.Rounds
	}
	if whole, parts := merged(t, 1, strategy), merged(t, 3, strategy); !reflect.DeepEqual(parts, whole) {
		t.Errorf("merged:\n%+v\nwant\n%+v", parts, whole)
	}
}

func TestAFailureThatDoesNotReplayIsAnError(t *testing.T) {
	shard := &explore.Result{Failed: []explore.FailedRun{{Case: explore.Bases()[0].Case(1)}}}
	if _, err := explore.Merge([]*explore.Result{shard}, scenarios.Bug{}); err == nil {
		t.Error("a run that passes here was accepted as a failure")
	}
}
