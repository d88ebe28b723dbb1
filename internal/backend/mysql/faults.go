package mysql

// The faults of MySQL. store.Failover and session.run apply them.

import (
	"github.com/fencepost-sim/fencepost/faults"
	_ "github.com/fencepost-sim/fencepost/internal/backend/sqlpool" // for its fault
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

func init() {
	in.Define(in.Definition{
		Kind: faults.MySQLFailover, Cause: in.UnknownResult,
		Needs: in.Requirement{What: "a MySQL statement", Holds: in.Of("mysql")},
		Tries: []in.Try{{Position: faults.After, At: in.Call}},
	})

	// These have no Tries, since only the table of an application injects them.
	in.Define(in.Definition{
		Kind: faults.Deadlock, Cause: in.FailedCall, Traits: in.Local | in.OneCall,
		Needs: in.Requirement{What: "a MySQL statement that takes a further lock in its transaction", Holds: in.Doing(operation.MayDeadlock)},
	})
	isScript := func(s in.Site, _ *in.Setting) bool { return s.Access != nil && s.Access.Cuts > 0 }
	in.Define(in.Definition{
		Kind: faults.CutScript, Cause: in.UnknownResult, Traits: in.Local | in.OneCall,
		Needs: in.Requirement{What: "a request to MySQL with several statements", Holds: isScript},
	})
}
