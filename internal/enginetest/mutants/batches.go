package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

func backlog(options engine.SubscribeOptions, work scenarios.Work) scenarios.Workload {
	return scenarios.Workload{
		JoinAt: time.Second, Topics: []scenarios.TopicLoad{{Events: 6, Together: 6, Options: options, Do: work}},
	}
}

// ofBatches are bugs in batched publications, claims and acknowledgements, and in prefetching.
var ofBatches = []Mutant{
	{
		Name: "batch-kept", What: "a batch that was claimed in part is not released", Caught: "I16",
		Workload: backlog(unordered, scenarios.Work{}),
		Faults:   []faults.Fault{inject(faults.PartialBatch, protocol.AttemptClaim, 1, 0)},
		Source:   []Rewrite{{`e.releaseBatch(topic, attempts, token, len(attempts))`, ``}},
	},
	{
		Name: "slow-batch-loses-error", What: "PublishAll acknowledges a batch whose slow write has failed", Caught: "I1",
		Workload: backlog(unordered, scenarios.Work{}),
		Faults: []faults.Fault{
			inject(faults.Stall, protocol.Publish, 1, 7*time.Second), inject(faults.Refuse, protocol.Publish, 1, time.Second),
		},
		Source: []Rewrite{{`case err != nil:
	case isQuick`, `case isQuick`}, ignoreMissingEvents},
	},
	{
		Name: "batch-unfenced", What: "a batch of successes is written without its tokens", Caught: "I3",
		Workload: backlog(unordered, scenarios.Work{Time: time.Second}),
		Source:   []Rewrite{{`held(ids, claimed[0].Token)`, `bson.D{ids, isPending}`}},
	},
	{
		Name: "batch-believed", What: "workers run candidates that another process has claimed", Caught: "I3",
		Workload: scenarios.Workload{Replicas: 2, JoinAt: time.Second, Topics: []scenarios.TopicLoad{
			{Events: 12, Together: 12, Options: unordered, Do: scenarios.Work{Time: 5 * time.Second}},
		}},
		Faults: []faults.Fault{{ // until the other replica has begun to claim
			Kind: faults.Stall, Process: faults.AnyProcess, Point: string(protocol.AttemptScan), Position: faults.Unanswered,
			Occurrence: 1, Span: 250 * time.Millisecond,
		}},
		Source: []Rewrite{{`partial = token`, `partial = ""`}}, Seeds: 200,
	},
	{
		Name: "batch-fenced-in-silence", What: "a batch of successes that was fenced out counts as recorded", Caught: "I18",
		Workload: scenarios.Workload{
			Replicas: 2, JoinAt: time.Second, StayFor: 5 * time.Minute,
			Topics: backlog(unordered, scenarios.Work{Time: time.Second}).Topics,
		},
		Faults: []faults.Fault{inject(faults.Freeze, protocol.AttemptSucceed, 1, 40*time.Second)},
		Source: []Rewrite{{` || int(reply.Matched) < len(batch)`, ``}}, Seeds: 20,
	},
	{
		Name: "prefetch-past-failure", What: "an ordered topic runs a prefetched event after a failure", Caught: "I7",
		Workload: backlog(engine.SubscribeOptions{}, scenarios.Work{}),
		Faults:   []faults.Fault{inject(faults.LoseCall, protocol.OrderClaim, 3, 0)},
		Source:   []Rewrite{{"if x == nil {\n\t\t*p = prefetch{}", `if x == nil { return e.claimPrefetched(previous)`}},
	},
	{
		Name: "handoff-kept", What: "the claim of a handoff whose reply was lost is not released", Caught: "I16",
		Workload: backlog(engine.SubscribeOptions{}, scenarios.Work{}),
		Faults: []faults.Fault{{
			Kind: faults.LoseReply, Process: faults.AnyProcess, Point: string(protocol.OrderHandoff),
			Position: faults.Unanswered, Occurrence: 1,
		}},
		Source: []Rewrite{{`x.Report(x.leases.ReleaseAfterError(x.Context, x.topic, err, next.sendRelease))`, ``}},
	},
	{
		Name: "handoff-believed", What: "a handoff that was fenced out counts as a success", Caught: "I18",
		Workload: scenarios.Workload{
			Replicas: 2, JoinAt: time.Second, StayFor: 5 * time.Minute,
			Topics: []scenarios.TopicLoad{{Events: 6, Together: 6}},
		},
		Faults: []faults.Fault{inject(faults.Freeze, protocol.OrderHandoff, 1, 40*time.Second)},
		Source: []Rewrite{{`case reply.Matched < 2:`, `case reply.Matched < 0:`}},
	},
	{
		Name: "handoff-half-matched", What: "a handoff goes on although only its claim matched", Caught: "I7",
		Workload: backlog(engine.SubscribeOptions{}, scenarios.Work{}),
		Faults:   []faults.Fault{inject(faults.Unlock, protocol.OrderHandoff, 1, 0)},
		Source:   []Rewrite{{`case reply.Matched < 2:`, `case reply.Matched < 1:`}},
	},
	{
		Name: "batch-success-denied", What: "a success that a batch did record is reported as fenced out", Caught: "I14",
		Workload: backlog(unordered, scenarios.Work{Time: time.Second}),
		Faults: []faults.Fault{{
			Kind: faults.LoseReply, Process: faults.AnyProcess, Point: string(protocol.AttemptSucceed),
			Position: faults.Unanswered, Occurrence: 1,
		}},
		Source: []Rewrite{{`(try > 0 || x.state == inBatch)`, `try > 0`}},
	},
	{
		Name: "batch-released-once", What: "the release of a batch stops after one reply, which overtook the claim", Caught: "I16",
		Workload: backlog(unordered, scenarios.Work{}),
		Faults:   []faults.Fault{inject(faults.LateCommand, protocol.AttemptClaim, 1, 10*time.Millisecond)},
		Source:   []Rewrite{{`return outstanding <= 0, err`, `return err == nil, err`}},
	},
	{
		Name: "batch-half-fenced", What: "a batch of successes that matched in part counts as recorded", Caught: "I18",
		// Both handlers end at once. The freeze outlasts only the first one's lease.
		Workload: scenarios.Workload{
			Replicas: 2, LockTimeout: 2 * time.Minute, StayFor: 10 * time.Minute,
			Topics: []scenarios.TopicLoad{{
				Events: 2, Pause: 35 * time.Second, Options: unordered,
				Do: scenarios.Work{Time: 38 * time.Second, Later: 3 * time.Second},
			}},
		},
		Faults: []faults.Fault{inject(faults.Freeze, protocol.AttemptSucceed, 1, 105*time.Second)},
		Source: []Rewrite{{`int(reply.Matched) < len(batch)`, `reply.Matched == 0`}}, Seeds: 20,
	},
}
