package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// ofSuspects concern events that have lost two workers, of which a process runs one at a time.
var ofSuspects = []Mutant{{
	Name: "suspect-keeps-its-place", What: "a suspect that succeeds while a backlog waits keeps the next one out", Caught: "I8",
	Workload: scenarios.Workload{LockTimeout: 10 * time.Second, CloseAt: 5 * time.Minute, Topics: []scenarios.TopicLoad{{
		Events: 2, Together: 2, Options: unordered, Do: scenarios.Work{Time: 20 * time.Second},
		Crowd: scenarios.Crowd{Flowing: 120, Takes: time.Second, At: 35 * time.Second},
	}}},
	Faults: []faults.Fault{crashAt(protocol.HandlerStart, 2), crashAt(protocol.HandlerStart, 4)},
	Source: []Rewrite{{`if x.attempt.Suspect {`, `if x.attempt.Suspect && !inBackground {`}},
}}
