package rows

// The ways to get from one version to the other.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

const atOnce, sideBySide, rolledBack = "deploy at once", "deploy side by side", "rollback"

// Strategy is one of them.
type Strategy struct {
	name, row string
	// tested is the stage whose time the table varies. Those of before come before the flow, and
	// those of after follow it.
	before []scene.Stage
	tested scene.Stage
	after  []scene.Stage
	// surge has the programs that get a second replica.
	surge []string
	// effort is 0 if the strategy stops nothing, and so can meet no work in flight.
	effort crashtable.Effort
}

// From returns the version that runs until the stage under test.
func (s Strategy) From() scene.Version {
	if s.tested.To == scene.Old {
		return scene.Current
	}
	return scene.Old
}

// MeetsWork reports whether the strategy is also run while a step is in flight.
func (s Strategy) MeetsWork() bool { return s.effort != 0 }

// migratesOn returns the process on which the new version's migration runs.
func (s Strategy) migratesOn() string { return append(slices.Clip(s.before), s.tested)[0].Starts[0] }

// control returns the strategy that stays with the version from before the stage under test.
func (s Strategy) control() Strategy {
	unchanged := s.From()
	s.tested.To = unchanged
	s.after = slices.Clone(s.after)
	for i := range s.after {
		s.after[i].To = unchanged
	}
	return s
}

// strategies takes the programs that are deployed, and those of them that can run beside their old
// version.
func strategies(roles, stateless []string) []Strategy {
	begin := func(way outcome.Cause, stops, starts []string) scene.Stage {
		return scene.Stage{Stops: stops, Starts: starts, Migrates: true, Cause: way}
	}
	finish := func(way outcome.Cause, stops, starts []string) []scene.Stage {
		return []scene.Stage{{Stops: stops, Starts: starts, Cause: way}}
	}
	all := []Strategy{{name: "deploy", row: atOnce, effort: crashtable.KillingDeploys, tested: begin(outcome.RolloutAtOnce, roles, roles)}}
	for i := range roles {
		first, rest := roles[i:i+1], slices.Concat(roles[:i], roles[i+1:])
		if len(rest) > 0 {
			way := outcome.RolloutFirstOf(roles[i])
			all = append(all, Strategy{
				name: "deploy-" + roles[i] + "-first", row: sideBySide, effort: crashtable.Deploys,
				tested: begin(way, first, first), after: finish(way, rest, rest),
			})
		}
	}
	if len(stateless) > 0 {
		var second []string
		for _, role := range stateless {
			second = append(second, role+"-2")
		}
		all = append(all, Strategy{
			name: "deploy-beside", row: sideBySide, surge: stateless,
			tested: begin(outcome.RolloutSideBySide, nil, second),
			after:  finish(outcome.RolloutSideBySide, slices.Concat(roles, second), roles),
		})
	}
	return append(all, Strategy{
		name: "deploy-and-roll-back", row: rolledBack, effort: crashtable.KillingDeploys,
		before: []scene.Stage{begin(outcome.RolloutAtOnce, roles, roles)},
		tested: scene.Stage{Stops: roles, Starts: roles, To: scene.Old, Cause: outcome.Rollback},
	})
}
