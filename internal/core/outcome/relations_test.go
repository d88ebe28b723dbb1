package outcome

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/state"
)

func TestHigherCountHidesNoLagOfASequence(t *testing.T) {
	var form Form
	lag := state.New(state.Lag, "t")
	lag.Set("id", "")
	want := form.Apply(Listing{Records: rows(`{"name": "kim", "attempts": 1}`)})
	got := form.Apply(Listing{Records: rows(`{"name": "kim", "attempts": 2}`), Lags: []state.Record{lag}})
	if clauses := form.Compare(nil, want, got).Clauses(); !slices.Equal(clauses, []string{"t.attempts is higher", "t.id is ahead of its sequence"}) {
		t.Error(clauses)
	}
}
