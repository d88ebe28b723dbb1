package commandmutants

// Whether the sweep crosses every page, batch and queue size of the engine.

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/savedrun"
	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
	"github.com/fencepost-sim/fencepost/internal/enginetest/sweep"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func checkCrossings(t *testing.T, s *sweep.Sweep) {
	runs := s.Crossings()
	t.Logf("runs that cross each size: %v", runs)
	for _, name := range sizes.Names() {
		// No workload removes a group that has a history, since the invariants need that history.
		// TestRemoveDeletesOneSubscriptionAndCanBeRepeated in package operate crosses the size.
		if runs[name] == 0 && name != sizes.RemoveBatch {
			t.Errorf("no run crosses the size %s: add a load that does to internal/enginetest/sweep/small.go", name)
		}
	}
}

type limitedQuery struct {
	point store.Point
	limit int64
}

// notPages are the limits beyond which the engine reads nothing, so a smaller one changes a result.
var notPages = []limitedQuery{
	{protocol.SubscriptionLatest, 10_000}, // the recent events that a start at Latest skips
	{protocol.OperatorRead, 50},           // the attempts from which an operator learns what replicas there are
}

// A new paged query shows as a limit that stays large when every size is 1.
func TestEveryLimitOfAQueryIsASize(t *testing.T) {
	t.Parallel()
	smallest := map[string]int{}
	for _, name := range sizes.Names() {
		smallest[string(name)] = 1
	}
	large := map[limitedQuery]bool{}
	for _, c := range sweep.NewSmall(sweep.Usual).Cases() {
		c.Workload.Sizes = smallest
		run, err := c.Run(scenarios.Bug{Arriving: func(command *store.Command, _ func(store.Command) (store.Reply, error)) {
			if limit := limitOf(command); limit > int64(c.Workload.Workers) { // a claim reads an attempt for each
				large[limitedQuery{command.Point, limit}] = true
			}
		}})
		if err != nil {
			t.Fatal(err)
		}
		for _, violation := range explore.Judge(run).Violations {
			t.Errorf("%s\nworkload %s\nseed %d\n%s", searchtest.Explain(run.Journal, violation), c.Workload, c.Seed, c.Plan)
		}
		run.Journal.Recycle()
	}
	for _, known := range notPages {
		delete(large, known)
	}
	for query := range large {
		t.Errorf("%s has the limit %d: name it in internal/protocol/sizes", query.point, query.limit)
	}
}

func limitOf(command *store.Command) int64 {
	largest := command.Limit
	for _, stage := range command.Pipeline {
		switch limit := document.Get(stage, "$limit").(type) {
		case int32:
			largest = max(largest, int64(limit))
		case int64:
			largest = max(largest, limit)
		}
	}
	return largest
}

func TestEveryChunkOfTheEngineHasASize(t *testing.T) {
	for _, pattern := range []string{"../../../engine/*.go", "../../../engine/internal/*/*.go", "../../../engine/operate/*.go"} {
		files, err := filepath.Glob(pattern)
		if len(files) == 0 {
			t.Fatalf("nothing matches %s: %v", pattern, err)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(file, "_test.go") && bytes.Contains(source, []byte("slices.Chunk(")) {
				t.Errorf("%s calls slices.Chunk: call sizes.Chunk, so that the sweep reaches a second batch", file)
			}
		}
	}
}

func TestARunWithSmallSizesIsSavedAndReplayed(t *testing.T) {
	run, err := sweep.NewSmall(sweep.Usual).Cases()[0].Run(scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	if err := savedrun.NewRegression(run).Write(&file); err != nil {
		t.Fatal(err)
	}
	saved, err := savedrun.Read(&file)
	if err != nil {
		t.Fatal(err)
	}
	again, err := saved.Again(scenarios.Bug{})
	if err != nil {
		t.Fatal(err)
	}
	if again.Journal.Hash() != run.Journal.Hash() {
		t.Error("the replay has another journal")
	}
	for want, invalid := range map[string]map[string]int{"unknown size": {"scan": 1}, "must be positive": {"scan-page": 0}} {
		saved.Workload.Sizes = invalid
		if _, err := saved.Again(scenarios.Bug{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the sizes %v give the error %v, want %q", invalid, err, want)
		}
	}
}
