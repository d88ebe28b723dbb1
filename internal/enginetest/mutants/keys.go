package mutants

import (
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// twoOfOneKey returns a workload whose group finds two events of one key waiting.
func twoOfOneKey(do scenarios.Work) scenarios.Workload {
	return scenarios.Workload{JoinAt: time.Second, Topics: []scenarios.TopicLoad{{
		Events: 2, Together: 2, OrderingKeys: 1, Options: byKey, Do: do,
	}}}
}

// dismissing lets an operator dismiss the workload's failures.
func dismissing(w scenarios.Workload) scenarios.Workload {
	w.ReviewAt = 10 * time.Second
	w.Dismisses = true
	return w
}

var (
	byKey      = engine.SubscribeOptions{OrderByKey: true}
	firstFails = scenarios.Work{FailFirst: 1, Permanent: true, Only: 1}
)

// ofKeys break the order within a key, or leave a key standing.
var ofKeys = []Mutant{
	{
		Name: "key-tail-promoted", What: "the newest delivery of a key gets the attempt, instead of its head", Caught: "I7",
		Workload: twoOfOneKey(scenarios.Work{Time: time.Second}),
		Source: []Rewrite{{
			`is("head", bson.D{is("$first", "$$ROOT")})`,
			`is("head", bson.D{is("$last", "$$ROOT")})`,
		}},
	},
	{
		Name: "failure-frees-key", What: "the next event of a key runs after a final failure", Caught: "I7",
		Workload: twoOfOneKey(firstFails),
		Source:   []Rewrite{{`case head.Failed():`, `case false:`}},
	},
	{
		Name: "key-rival-ignored", What: "a late event runs beside a later one of its key", Caught: "I7",
		Workload: scenarios.Workload{Publishers: 2, PublishAt: time.Second, Topics: []scenarios.TopicLoad{{
			OrderingKeys: 1, Options: byKey, Do: scenarios.Work{Time: 8 * time.Second},
		}}},
		Faults: []faults.Fault{inject(faults.VisibilityGap, protocol.Publish, 1, 2*time.Second)},
		Source: []Rewrite{{`case x.hasRival:`, `case false:`}},
	},
	{
		Name: "key-never-promoted", What: "neither the end of a delivery nor a scan gives the key's next one its attempt", Caught: "I2",
		Workload: twoOfOneKey(scenarios.Work{}),
		Source: []Rewrite{
			{`Promote(e.Context, lifecycle.Map(batch,`, `Promote(e.Context, lifecycle.Map(batch[:0],`},
			{`true, m.Promote(ctx, []lifecycle.Delivery{delivery})`, `true, m.Promote(ctx, nil)`},
			{`if !isBehind[delivery.ID] {`, `if !isBehind[delivery.ID] && !delivery.Key.Ordered {`},
		},
	},
	{
		Name: "key-never-dequeued", What: "a dismissed delivery stays the head of its key", Caught: "I2",
		Workload: dismissing(twoOfOneKey(firstFails)),
		Swallow:  func(c store.Command) (store.Reply, bool) { return store.Reply{}, c.Point == protocol.KeyDequeue },
	},
}
