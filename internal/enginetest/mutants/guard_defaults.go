package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofGuardDefaults are bugs that show only with default options, and over days.
var ofGuardDefaults = []Mutant{
	{
		Name: "event-kept-for-a-day", What: "the record of an event expires before the event is delivered again", Caught: "C-II",
		Workload: scenarios.Workload{Guard: scenarios.Redis, CloseAt: 73 * time.Hour},
		Faults:   faultAt(faults.Crash, faults.Before, string(protocol.AttemptSucceed), 72*time.Hour),
		Package:  "engine/idempotency", Source: []Rewrite{{`x.ttl = g.config.Retention`, `x.ttl = g.config.TTL`}},
	},
}
