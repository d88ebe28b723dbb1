package campaign

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// unfenced records the outcome of an attempt whoever holds its lease.
type unfenced struct{ store.Store }

func (u unfenced) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.AttemptSucceed && len(c.Filter) > 0 {
		c.Filter = c.Filter[:1] // only its ID
	}
	return u.Store.Run(ctx, c)
}

func TestARowOfTheEnginesTableShowsWhatABugBreaks(t *testing.T) {
	scenario, err := scenarios.Lookup("heartbeat-stall")
	if err != nil {
		t.Fatal(err)
	}
	bug := scenarios.Bug{Decorate: func(_ string, inner store.Store) store.Store { return unfenced{inner} }}
	run, err := scenario.Run(scenarios.Options{Seed: 1, Bug: bug})
	if err != nil {
		t.Fatal(err)
	}
	table := &crashtable.Table{Cells: rowOf(run)}
	broken := slices.DeleteFunc(slices.Clone(table.Cells), func(c crashtable.Cell) bool { return !c.Broken() })
	if len(broken) == 0 || broken[0].Label() != "VIOLATED" || !strings.Contains(table.Commands(), "to stay error worker_lost") {
		t.Errorf("%s\n%s", table, table.Commands())
	}
}
