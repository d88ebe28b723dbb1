package explore

import (
	"maps"
	"testing"
)

// A pruned run is counted from its own beginning and another run's end.
func TestPruningKeepsTheCountsOfExercisedInvariants(t *testing.T) {
	pruned := Exhaustive{Bases: Bases()[:1], Seed: 1, Depth: 1, Limits: Limits{Observe: func(*Outcome) {}}}
	whole := pruned
	whole.Observe = func(*Outcome) {}
	a, err := pruned.Run()
	if err != nil {
		t.Fatal(err)
	}
	b, err := whole.Run()
	if err != nil {
		t.Fatal(err)
	}
	retried := b.Exercised["I6"].Exercised
	if !maps.Equal(a.Exercised, b.Exercised) || retried == 0 || retried == b.Runs {
		t.Errorf("of %d runs, with pruning: %v\nof %d, without: %v", a.Runs, a.Exercised, b.Runs, b.Exercised)
	}
}
