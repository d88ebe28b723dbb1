package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func backlog(options engine.SubscribeOptions, work scenarios.Work) scenarios.Workload {
	return scenarios.Workload{JoinAt: time.Second, Topics: []scenarios.TopicLoad{{Events: 6, Together: 6, Options: options, Do: work}}}
}

// ofBatches are bugs in batched claims and acknowledgements, and in prefetching.
var ofBatches = []Mutant{
	{
		Name: "batch-kept", What: "a batch that was claimed in part is not released", Caught: "I16",
		Workload: backlog(unordered, scenarios.Work{}),
		Faults:   []faults.Fault{inject(faults.PartialBatch, protocol.AttemptClaim, 1, 0)},
		Source:   []Rewrite{{`w.releaseBatch(ctx, leased, len(attempts))`, ``}},
	},
	{
		Name: "batch-unfenced", What: "a batch of successes is written without its tokens", Caught: "I3",
		Workload: backlog(unordered, scenarios.Work{Time: time.Second}),
		Source:   []Rewrite{{`, is("lockToken", claimed[0].token)`, ``}},
	},
	{
		Name: "batch-believed", What: "workers run candidates that another process has claimed", Caught: "I3",
		Workload: scenarios.Workload{Replicas: 3, JoinAt: time.Second, Topics: backlog(unordered, scenarios.Work{}).Topics},
		Source:   []Rewrite{{`unsure = leased`, `unsure = nil`}}, Seeds: 200,
	},
	{
		Name: "prefetch-past-failure", What: "an ordered topic runs a prefetched event after a failure", Caught: "I7",
		Workload: backlog(engine.SubscribeOptions{}, scenarios.Work{}),
		Faults:   []faults.Fault{inject(faults.LoseCall, protocol.OrderClaim, 3, 0)},
		Source:   []Rewrite{{`if p.next = p.next[1:]; x == nil {`, `if p.next = p.next[1:]; x == nil { return w.claimPrefetched(ctx, previous, owner) } else if false {`}},
	},
}
