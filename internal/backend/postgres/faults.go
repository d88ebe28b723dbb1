package postgres

// The faults of PostgreSQL. store.Failover and session.run apply them.

import (
	"github.com/fencepost-sim/fencepost/faults"
	_ "github.com/fencepost-sim/fencepost/internal/backend/sqlpool" // for its fault
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

func init() {
	aStatement := in.Requirement{What: "a PostgreSQL statement", Holds: in.Of("postgres")}
	in.Define(in.Definition{Kind: faults.PostgresFailover, Cause: in.UnknownResult, Needs: aStatement, Tries: []in.Try{{Position: faults.After, At: in.Call}}})

	autocommits := in.And(in.Doing(operation.Commits), in.Not(in.Point("postgres.commit", "postgres.end")))
	in.Define(in.Definition{
		Kind: faults.SlowCommit, Cause: in.SlowCall, Traits: in.Holds | in.Interleaves, Needs: aStatement,
		Tries: []in.Try{{Position: faults.Before, At: autocommits, Spans: in.Leases}},
	})

	// It has no Tries, since only the table of an application injects it.
	in.Define(in.Definition{
		Kind: faults.SerializationFailure, Cause: in.FailedCall, Traits: in.Local | in.OneCall,
		Needs: in.Requirement{What: "a PostgreSQL statement that its isolation level lets fail", Holds: in.Doing(operation.Abortable)},
	})
}
