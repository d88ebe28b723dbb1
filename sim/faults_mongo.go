package sim

// The faults of MongoDB: of one command, of a change stream, and of the deployment.

import (
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// mongoFaults is the state of those that last.
type mongoFaults struct {
	ttlPauses   int
	slowReplies map[*Process]slowdown
	routerSkews map[*Process]time.Duration
	overloads   map[*Process]int // how many are active
	clockAhead  time.Duration
}

type slowdown struct{ latency, until time.Duration }

const electionTime = 5 * time.Second

var (
	driverCommand = in.Of(faultspec.Mongo)
	aCommand      = in.Requirement{What: "a MongoDB command", Holds: in.Of(faultspec.Mongo, faultspec.Engine)}
	aMongoClient  = in.Requirement{What: "a process that uses MongoDB", Holds: func(s site, x *setting) bool {
		return x.Uses(s.Process, faultspec.Mongo, faultspec.Engine)
	}}
	aMongoDB = in.Requirement{What: "a world that uses MongoDB", Holds: func(_ site, x *setting) bool {
		return x.Uses("", faultspec.Mongo, faultspec.Engine)
	}}
	briefly = in.Lasting(in.ShortSpan)
)

func manyDocuments(s site, _ *setting) bool { return s.Documents > 1 }

func init() {
	defineCommandFaults()
	defineStreamFaults()
	defineDeploymentFaults()
}

// defineCommandFaults defines those that the server applies while it runs the command.
func defineCommandFaults() {
	transactions := func(_ site, x *setting) bool { return x.Does(faultspec.Mongo, operation.Commits) }
	writes := in.Doing(operation.Writes)
	world.DefineForServer(definition{Kind: faults.Conflict, Cause: in.FailedCall, Needs: aCommand, Tries: []try{
		{Position: before, At: in.And(driverCommand, transactions)}, inEngine(writes, nil),
	}}, database, postgresPeer)
	world.DefineForServer(definition{
		Kind: faults.LateCommand, Cause: in.UnknownResult, Traits: in.Local | in.OneCall | in.Holds,
		Needs: aCommand, Tries: []try{inEngine(writes, restarting)},
	}, database, redisPeer)
	world.DefineForServer(definition{Kind: faults.VisibilityGap, Cause: in.SlowCall, Needs: aCommand, Tries: []try{
		inEngine(in.Point(string(protocol.Publish)), in.Lasting(2*time.Second)), // which the server stamps
	}}, database)
	world.DefineForServer(definition{
		Kind: faults.TornUpsert, Cause: in.SlowCall, Traits: in.Interleaves,
		Needs: in.Requirement{What: "an upsert", Holds: in.Doing(operation.Upserts)},
		Tries: []try{{Position: before, At: driverCommand, Spans: briefly}, inEngine(writes, briefly)},
	}, database)
	world.DefineForServer(definition{
		Kind: faults.Stale, Cause: in.SlowCall, Needs: in.Requirement{What: "a read from a secondary", Holds: in.Doing(operation.ReadsSecondary)},
		Tries: []try{{Position: before, At: driverCommand, Spans: briefly}},
	}, database)
	world.DefineForServer(definition{
		Kind: faults.TornFind, Cause: in.SlowCall, Needs: in.Requirement{What: "a query of the engine", Holds: engineStep},
		Tries: []try{inEngine(in.And(in.Doing(operation.Reads), manyDocuments), briefly)},
	}, database)
	world.DefineForServer(definition{
		Kind: faults.PartialBatch, Cause: in.UnknownResult, Needs: in.Requirement{What: "a batch of the engine", Holds: engineStep},
		Tries: []try{inEngine(in.And(writes, manyDocuments), nil)},
	}, database)
	// Package mongodriver applies these.
	many := []try{{Position: before, At: manyDocuments}}
	in.Define(definition{Kind: faults.ShortBatches, Cause: in.NoFault, Needs: in.AtPoint("driver.find", "driver.aggregate"), Tries: many})
	in.Define(definition{Kind: faults.PartialWrite, Cause: in.UnknownResult, Needs: in.AtPoint("driver.update", "driver.delete"), Tries: many})
	in.Define(definition{
		Kind: faults.TornWrite, Cause: in.SlowCall, Traits: in.Interleaves,
		Needs: in.AtPoint("driver.insert", "driver.update", "driver.delete"),
		Tries: []try{{Position: before, At: manyDocuments, Spans: in.Leases}},
	})
}

// defineStreamFaults defines those that feed.deliver applies to a notification.
func defineStreamFaults() {
	notification := func(s site, _ *setting) bool { return s.Point == "" }
	ofEngine := in.And(notification, func(s site, x *setting) bool { return x.Uses(s.Process, faultspec.Engine) })
	once := func(faults.Fault) []int { return []int{1} }
	each := []try{{At: notification}}
	sampled := []try{{At: ofEngine, Priority: in.Sampled}}
	in.Define(definition{Kind: faults.FailWatch, Cause: in.LostNotification, Counts: once, Tries: each})
	in.Define(definition{Kind: faults.LoseHistory, Cause: in.LostNotification, Counts: once, Tries: each})
	in.Define(definition{Kind: faults.Drop, Cause: in.LostNotification, Traits: in.Local | in.Drops, Counts: once, Tries: sampled})
	in.Define(definition{Kind: faults.Duplicate, Cause: in.NoFault, Counts: once, Tries: sampled})
	in.Define(definition{Kind: faults.Delay, Cause: in.SlowCall, Counts: once, Tries: []try{
		{At: ofEngine, Priority: in.Sampled, Spans: restarting},
	}})
}

func defineDeploymentFaults() {
	election := in.Lasting(electionTime)
	define(definition{Kind: faults.Failover, Cause: in.UnknownResult, Needs: aMongoDB, FixedSpan: true, Tries: []try{
		{Position: unanswered, At: driverCommand, Spans: election},
		{Position: before, At: driverCommand, Spans: election},
		inEngine(in.Call, election),
	}}, func(p *Process, f faults.Fault) { p.world.failOver(f.Span) })

	define(definition{Kind: faults.Rollback, Cause: in.UnknownResult, Traits: in.Corrupts, Needs: aMongoDB, FixedSpan: true, Tries: []try{
		{Position: before, At: driverCommand, Spans: election}, inEngine(in.Call, election),
	}}, func(p *Process, f faults.Fault) { p.world.rollBack(p, f.Span) })

	define(definition{Kind: faults.Lag, Cause: in.SlowCall, Needs: aMongoDB, Tries: []try{inEngine(in.Call, election)}},
		func(p *Process, f faults.Fault) { p.world.lag(f.Span) })

	define(definition{Kind: faults.TTLPass, Cause: in.NoFault, Needs: aMongoDB, Tries: []try{inEngine(in.Call, nil)}},
		func(p *Process, _ faults.Fault) { p.world.ExpireNow() })

	define(definition{Kind: faults.TTLPause, Cause: in.SlowCall, Needs: aMongoDB, Tries: []try{inEngine(in.Call, in.OneLease)}},
		func(p *Process, f faults.Fault) {
			w := p.world
			w.mongo.ttlPauses++
			w.core.HoldWhileAlive(f.Span, func() { w.mongo.ttlPauses-- })
		})

	define(definition{Kind: faults.ClusterTimeJump, Cause: in.ClockSkew, Needs: aMongoDB, Tries: []try{inEngine(in.Call, in.Lasting(time.Minute))}},
		func(p *Process, f faults.Fault) {
			w := p.world
			w.model.Gossip(bson.Timestamp{T: uint32(w.ServerNow().Add(f.Span).Unix())})
		})

	// These spans are as much as the shortest lease of an engine tolerates.
	const slight = 10 * time.Millisecond
	define(definition{Kind: faults.SlowDatabase, Cause: in.SlowCall, Needs: aMongoClient, Tries: []try{inEngine(in.Call, in.Lasting(slight))}},
		func(p *Process, f faults.Fault) {
			w := p.world
			setFor(&w.mongo.slowReplies, p, slowdown{f.Span, w.Now() + faults.SlowSpans*f.Span})
		})
	define(definition{
		Kind: faults.RouterClock, Cause: in.ClockSkew, Traits: in.Corrupts,
		Needs: aMongoClient, Tries: []try{inEngine(in.Call, in.Lasting(slight, -slight))},
	}, func(p *Process, f faults.Fault) { setFor(&p.world.mongo.routerSkews, p, f.Span) })

	// These have no tries: only the engine's own searches, and a given plan, inject them.
	define(definition{Kind: faults.Overload, Cause: in.FailedCall, Needs: anEngine}, func(p *Process, f faults.Fault) {
		w := p.world
		setFor(&w.mongo.overloads, p, w.mongo.overloads[p]+1)
		w.core.HoldWhileAlive(f.Span, func() { w.mongo.overloads[p]-- })
	})
	define(definition{Kind: faults.ClockBack, Cause: in.ClockSkew, Traits: in.Corrupts, Needs: anEngine}, func(p *Process, f faults.Fault) {
		w := p.world
		w.mongo.clockAhead += f.Span
		w.model.Gossip(bson.Timestamp{T: uint32(w.ServerNow().Unix())})
		w.core.HoldWhileAlive(faults.ClockBackAfter, func() { w.mongo.clockAhead -= f.Span })
	})
}

// codeOverloaded is that of a command which the server's admission control has refused.
const codeOverloaded = 463

// overloadError applies faults.Overload.
func overloadError(of *world.Process) error {
	if p := processOf(of); p.world.mongo.overloads[p] == 0 {
		return nil
	}
	return &store.Error{
		Code: codeOverloaded, CodeName: "IngressRequestRateLimitExceeded", Message: "the server is overloaded",
		Labels: []string{"SystemOverloadedError", "RetryableError", "NoWritesPerformed"},
	}
}

// setFor makes the map on first use: most runs need none.
func setFor[T any](values *map[*Process]T, p *Process, value T) {
	if *values == nil {
		*values = map[*Process]T{}
	}
	(*values)[p] = value
}

// slowReply applies faults.SlowDatabase.
func slowReply(to *world.Process) time.Duration {
	p := processOf(to)
	if slow := p.world.mongo.slowReplies[p]; p.world.Now() < slow.until {
		return slow.latency
	}
	return 0
}

// applyWithGap applies faults.VisibilityGap: the command is timestamped now, and becomes visible
// later, even if the process freezes, dies or times out meanwhile.
func applyWithGap(c world.Call) (deferred bool, err error) {
	fault, fired := c.Task.Take(faults.VisibilityGap)
	if !fired {
		return false, nil
	}
	p := processOf(c.Task.Process())
	w, inst, gap, visible := p.world, p.instance, fault.Span, false
	server := w.serverOf(p)
	stamp := server.Reserve(w.ServerNow())
	after, timesOut := w.core.TimesOut(c.Context, gap)
	w.core.HoldRun(gap, func() {
		documents := int64(0)
		if err = errSteppedDown; w.serverOf(p) == server {
			server.Stamped(stamp, func() { documents, err = c.Apply(func() {}) })
		}
		c.Applied(documents, err)
		if visible = true; !inst.Dead() && !timesOut {
			w.core.MakeReady(c.Task)
		}
	})
	if timesOut {
		c.Task.Abandoned = true
		w.core.Stall(c.Task, after)
		return true, errClientTimeout
	}
	for !visible {
		c.Task.Suspend()
	}
	return true, err
}
