package explore

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

// A later base skips the pairs of crashes that an earlier one visited. A shard must skip them too,
// although it has not run all units.
func TestMergedShardsEqualOneSearch(t *testing.T) {
	search := func(shard Shard, found Units) *Enumeration {
		e, err := Exhaustive{
			Bases: Bases()[:2], Seed: 1, Depth: 2, Shard: shard, Found: found,
			Wanted: func(w Window) bool {
				return strings.HasPrefix(w.Point, "attempt.") || strings.HasPrefix(w.Point, "handler.")
			},
		}.Run()
		if err != nil || !e.Complete || len(e.Failures) > 0 {
			t.Fatal(err, e.Failures)
		}
		return e
	}
	found, runs := Units{}, 0
	for number := range 3 {
		part := search(Shard{number, 3}, nil)
		text, err := json.Marshal(part.Units)
		if err == nil {
			err = json.Unmarshal(text, &found)
		}
		if err != nil {
			t.Fatal(err)
		}
		runs += part.Runs
	}
	whole, merged := search(Shard{}, nil), search(Shard{}, found)
	if !reflect.DeepEqual(merged, whole) || runs != whole.Runs {
		t.Errorf("%d runs in the shards; merged:\n%+v\nwant\n%+v", runs, merged, whole)
	}
	delete(found, 1)
	x := Exhaustive{Bases: Bases()[:1], Seed: 1, Found: found}
	if _, err := x.Run(); err == nil {
		t.Error("no error for a missing unit")
	}
}
