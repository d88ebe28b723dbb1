package redis

// The faults of Redis. Store.Failover and session.scan apply them.

import (
	"github.com/fencepost-sim/fencepost/faults"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

func init() {
	in.Define(in.Definition{
		Kind: faults.RedisFailover, Cause: in.UnknownResult, Traits: in.Corrupts,
		Needs: in.Requirement{What: "a Redis command", Holds: in.Of("redis")},
		Tries: []in.Try{{Position: faults.After, At: in.Call}}, OptIn: true,
	})
	aScan := in.Requirement{What: "a Redis scan", Holds: in.And(in.Of("redis"), in.Doing(operation.Scans))}
	for _, kind := range []faults.Kind{faults.ShortScan, faults.RepeatScan} {
		in.Define(in.Definition{Kind: kind, Cause: in.NoFault, Needs: aScan, Tries: []in.Try{{Position: faults.Before, At: in.Early}}})
	}
}
