// Package sample provides runs for the tests of reports.
package sample

import (
	"slices"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Run runs a scenario.
func Run(t *testing.T, name string) *scenarios.Run {
	t.Helper()
	scenario, err := scenarios.Lookup(name)
	if err != nil {
		t.Fatal(err)
	}
	run, err := scenario.Run(scenarios.Options{Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	return run
}

// Mutant runs a mutant under the plan that kills it.
func Mutant(t *testing.T, name string) (*scenarios.Run, scenarios.Bug) {
	t.Helper()
	m := &mutants.All[slices.Index(mutants.Names(), name)]
	kill, err := m.Hunt(scenarios.Shrink)
	if err != nil {
		t.Fatal(err)
	}
	run, err := m.Workload.Run(kill.Plan, kill.Seed, m.Bug())
	if err != nil {
		t.Fatal(err)
	}
	return run, m.Bug()
}
