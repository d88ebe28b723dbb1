//go:build fencepost_integration

package runtime

// State that the standard library keeps in package variables must not pass from run to run.

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"slices"
	"strings"
	"testing"
	"uuid"

	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
)

func TestOrderedUUIDsReplayAndAscendInEachProcess(t *testing.T) {
	made := func() map[string][]uuid.UUID {
		all := map[string][]uuid.UUID{}
		runPlan(t, "", func(w *simtest.World) {
			for _, name := range []string{"a", "b"} {
				w.Go(name, func(context.Context, *simtest.Process) error {
					for range 20 {
						all[name] = append(all[name], uuid.NewV7())
					}
					return nil
				})
			}
		})
		return all
	}
	first := made()
	if again := made(); fmt.Sprint(first) != fmt.Sprint(again) {
		t.Fatalf("%v, then %v", first, again)
	}
	for name, ids := range first {
		if !slices.IsSortedFunc(ids, uuid.UUID.Compare) {
			t.Errorf("%s has made %v", name, ids)
		}
	}
	// Two machines share no counter, so code must not rely on an order between them.
	if a, b := first["a"][19], first["b"][0]; a.Compare(b) < 0 {
		t.Errorf("a microsecond after a has counted up to %v, b goes on with %v", a, b)
	}
}

// Stock Go picks one of two wordings for each start of a binary.
func TestErrorsOfJSONHaveOneWording(t *testing.T) {
	twins.NeedRuntime(t)
	if err := json.Unmarshal([]byte(`"text"`), new(int)); !strings.HasPrefix(fmt.Sprint(err), "json: cannot ") {
		t.Error(err)
	}
}
