package explore

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
	"github.com/fencepost-sim/fencepost/sim"
)

// Source supplies random numbers: from a seed, or from a property-testing library that shrinks
// them.
type Source = search.Source

func oneOf[T any](s Source, name string, values ...T) T { return values[s.Below(len(values), name)] }

func between(s Source, low, high int, name string) int { return low + s.Below(high-low+1, name) }

func coinFlip(s Source, name string) bool { return s.Below(2, name) == 1 }

// Swarm is the set of faults that are enabled in one run. Disabling some makes the rest occur more
// often, and together (Groce, Zhang, Eide, Chen and Regehr, "Swarm Testing", ISSTA 2012).
type Swarm struct {
	Kinds []faults.Kind
}

// Everything enables all faults of the catalogue that break no guarantee by themselves.
func Everything() (swarm Swarm) {
	for _, entry := range faults.Catalogue {
		if entry.Breaks == "" {
			swarm.Kinds = append(swarm.Kinds, entry.Kind)
		}
	}
	return swarm
}

// DrawSwarm enables each fault with probability one half, and at least one.
func DrawSwarm(s Source) (swarm Swarm) {
	all := Everything()
	for _, kind := range all.Kinds {
		if coinFlip(s, "allow "+string(kind)) {
			swarm.Kinds = append(swarm.Kinds, kind)
		}
	}
	if len(swarm.Kinds) == 0 {
		swarm.Kinds = []faults.Kind{oneOf(s, "only", all.Kinds...)}
	}
	return swarm
}

// DrawPlanIn returns a random schedule and up to four random faults.
func DrawPlanIn(s Source, t Terrain, swarm Swarm) faults.Plan {
	plan := faults.Plan{Schedule: oneOf(s, "schedule", faults.Listed, faults.Seeded, faults.Slow)}
	for i := range between(s, 0, 4, "faults") {
		fault := t.DrawFault(s, swarm)
		if i > 0 && coinFlip(s, "near") {
			fault = t.Near(s, plan.Faults[i-1], fault)
		}
		plan.Faults = append(plan.Faults, fault)
	}
	return plan
}

// Near moves a fault close to the previous one: into the same process, at the next visit to the
// same step or at a related step. Much code survives one fault but not two in a row, such as a
// delayed lease renewal followed by a lost one.
func (t Terrain) Near(s Source, before, fault faults.Fault) faults.Fault {
	if before.Point == "" || fault.Point == "" || fault.Kind == faults.VisibilityGap { // it applies at few points
		return fault
	}
	family, _, _ := strings.Cut(before.Point, ".")
	points := []string{}
	for _, point := range t.pointsFor(fault.Kind) {
		if point == before.Point {
			points = append(points, point, point, point)
		} else if strings.HasPrefix(point, family+".") {
			points = append(points, point)
		}
	}
	if len(points) == 0 {
		return fault
	}
	fault.Process, fault.Point = before.Process, oneOf(s, "near point", points...)
	fault.Occurrence = before.Occurrence + 1
	if fault.Point != before.Point {
		fault.Occurrence = max(1, before.Occurrence+between(s, -1, 1, "near occurrence"))
	}
	return fault
}

// Terrain describes a run to the plan generator: its processes, injection points and timeouts.
type Terrain struct {
	Processes  []string
	Points     []string
	Lock, Poll time.Duration
	Store      scenarios.Guard // the guard whose store can fail over
	// Strict excludes faults that lose an event or an effect however correct the handler is.
	// Package properties allows for such losses; other checks do not.
	Strict bool
	// Disputed says that the replicas of a group have different policies. If the subscription is
	// deleted, a replica with an old policy can recreate it, and they never converge. Likewise, a
	// group that was replaced recreates it without the pause.
	Disputed bool
}

// kinds returns the faults of the swarm that may be injected in this terrain.
func (t Terrain) kinds(swarm Swarm) []faults.Kind {
	swarm.Kinds = slices.DeleteFunc(slices.Clone(swarm.Kinds), func(kind faults.Kind) bool {
		if kind == faults.DeleteSubscriptions {
			return t.Strict || t.Disputed
		}
		return t.Strict && (kind == faults.Delete || kind == faults.ClockBack)
	})
	if len(swarm.Kinds) == 0 {
		swarm.Kinds = []faults.Kind{faults.Crash}
	}
	if t.Strict {
		return swarm.Kinds
	}
	switch t.Store { // its failover breaks no guarantee of the engine
	case scenarios.Redis:
		return append(slices.Clone(swarm.Kinds), faults.RedisFailover)
	case scenarios.Postgres, scenarios.PostgresClaimAlone:
		return append(slices.Clone(swarm.Kinds), faults.PostgresFailover)
	}
	return swarm.Kinds
}

// TerrainOfWorkload returns the terrain of a workload that has a Fleet.
func TerrainOfWorkload(w scenarios.Workload) Terrain {
	t := Terrain{Processes: []string{faults.AnyProcess}, Points: protocolPoints(), Store: w.Guard, Lock: time.Second, Poll: time.Second}
	for _, p := range w.Fleet {
		t.Processes = append(t.Processes, faults.AnyProcess, faults.AnyProcess, p.Name)
		t.Lock = max(t.Lock, cmp.Or(p.Options.LockTimeout, 30*time.Second))
		t.Poll = max(t.Poll, cmp.Or(p.Options.PollInterval, 3*time.Second))
		for _, s := range p.Subscriptions {
			t.Disputed = t.Disputed || s.Options.Version > 0 || s.Options.Replaces != ""
		}
		if slices.ContainsFunc(p.Steps, func(s scenarios.Step) bool { return s.Group != "" }) {
			for _, step := range protocol.OperatorSteps() {
				t.Points = append(t.Points, string(step.Point))
			}
		}
	}
	switch w.Guard {
	case scenarios.Redis:
		t.Points = append(t.Points, sim.RedisPoints...)
	case scenarios.Postgres, scenarios.PostgresClaimAlone:
		t.Points = append(t.Points, sim.PostgresPoints...)
	}
	return t
}

// TerrainOf derives a Strict terrain from the journal of a run.
func TerrainOf(j *journal.Journal) Terrain {
	t := Terrain{Processes: append([]string{faults.AnyProcess}, j.Processes...), Strict: true}
	for _, event := range j.Events {
		switch event.Kind {
		case journal.EngineOpened:
			opened := event.Data.(*journal.Engine)
			t.Lock, t.Poll = max(t.Lock, opened.LockTimeout), max(t.Poll, opened.PollInterval)
		case journal.Issued:
			point := event.Data.(*journal.Command).Point
			if !strings.HasPrefix(point, "startup.") && !slices.Contains(t.Points, point) {
				t.Points = append(t.Points, point)
			}
		}
	}
	return t
}

// DrawFault returns a fault of the swarm, within the limits of the manual.
func (t Terrain) DrawFault(s Source, swarm Swarm) faults.Fault {
	entry, _ := faults.Lookup(oneOf(s, "fault", t.kinds(swarm)...))
	fault := faults.Fault{
		Kind:       entry.Kind,
		Process:    oneOf(s, "process", t.Processes...),
		Occurrence: between(s, 1, 4, "occurrence"),
	}
	if entry.Stream {
		fault.Count = oneOf(s, "count", 1, 2, faults.All)
	} else {
		fault.Position = oneOf(s, "position", entry.Positions...)
		fault.Point = oneOf(s, "point", t.pointsFor(entry.Kind)...)
	}
	if entry.Span != "" {
		fault.Span = oneOf(s, "span", 10*time.Millisecond, t.Poll, t.Lock/2, t.Lock, 2*t.Lock+3*t.Poll)
	}
	if fault.Kind == faults.RedisFailover {
		fault.Count = oneOf(s, "lost writes", 0, 1, 2, 5, faults.All)
		fault.Span = oneOf(s, "redis clock", 0, 0, -time.Second, time.Minute)
	}
	if fault.Kind == faults.PostgresFailover {
		fault.Count = oneOf(s, "lost commits", 0, 0, 1, 2, faults.All)
	}
	if fault.Kind == faults.SetClock {
		fault.Span = oneOf(s, "clock", -5*time.Minute, -time.Second, time.Second, 5*time.Minute)
	}
	if fault.Kind == faults.Drift {
		fault.Span = oneOf(s, "drift", -5*time.Minute, -time.Second, time.Second, 5*time.Minute)
	}
	if fault.Kind == faults.RouterClock { // as much skew as leases tolerate
		fault.Span = oneOf(s, "router", time.Duration(-1), 1) * min(t.Lock/100, time.Second/2)
	}
	if fault.Kind == faults.ClusterTimeJump { // with a skewed publisher, still within the legacy window
		fault.Span = oneOf(s, "jump", 3*time.Second, time.Minute, 8*time.Minute)
	}
	if fault.Kind == faults.ClockBack { // two of them are still within the legacy window
		fault.Span = oneOf(s, "set back", 3*time.Second, time.Minute, 4*time.Minute)
	}
	if fault.Kind == faults.SlowDatabase {
		fault.Span = oneOf(s, "latency", 10*time.Millisecond, min(max(t.Lock/40, time.Millisecond), time.Second))
	}
	if fault.Kind == faults.PartialBatch {
		fault.Count = between(s, 1, 2, "applied")
	}
	if fault.Kind == faults.LateCommand {
		fault.Span = min(fault.Span, time.Minute)
	}
	if fault.Kind == faults.VisibilityGap {
		// These writes are stamped by $currentDate and read by that timestamp.
		fault.Point = oneOf(s, "stamped", string(protocol.Publish), string(protocol.Publish), string(protocol.EventRestamp))
	}
	return fault
}

// protocolPoints returns the engine's steps. Startup is left to the exhaustive search: it is long,
// and would attract most random faults.
func protocolPoints() (points []string) {
	for _, step := range protocol.Steps() {
		if !strings.HasPrefix(string(step.Point), "startup.") {
			points = append(points, string(step.Point))
		}
	}
	return points
}

// multiReadSteps are the steps that can return several documents.
var multiReadSteps = []string{
	string(protocol.DiscoveryScan), string(protocol.DiscoveryLate), string(protocol.DiscoveryLegacy),
	string(protocol.DiscoveryFetch), string(protocol.DiscoveryKnown), string(protocol.DiscoveryAsk),
	string(protocol.SubscriptionLatest), string(protocol.ReconcileScan), string(protocol.ReconcileAttempts),
	string(protocol.RetentionScan), string(protocol.LeftoverScan), string(protocol.LeftoverDeliveries),
	string(protocol.AttemptScan), string(protocol.OrderHead), string(protocol.ReapScan), string(protocol.CollectScan),
}

// batchWriteSteps are the steps that can write several documents.
var batchWriteSteps = []string{
	string(protocol.Publish), string(protocol.EventRestamp), string(protocol.EventSettle), string(protocol.DeliveryCreate),
	string(protocol.AttemptCreate), string(protocol.AttemptClaim), string(protocol.AttemptRelease), string(protocol.AttemptSucceed),
	string(protocol.DeliverySucceed), string(protocol.RetentionAttempts), string(protocol.RetentionDelivery),
	string(protocol.OrderHandoff),
}

// upsertSteps are the steps that insert what they do not find.
var upsertSteps = []string{string(protocol.Publish), string(protocol.DeliveryCreate), string(protocol.AttemptClaim)}

// canConflict reports whether the step is a write, which another write can conflict with.
func canConflict(point string) bool {
	return isWrite(point) || point == "postgres.claim" || point == "postgres.commit"
}

// isWrite reports whether the step writes to MongoDB.
func isWrite(point string) bool {
	return slices.ContainsFunc(protocol.Steps(), func(step protocol.Step) bool { return string(step.Point) == point && step.Write })
}

// pointsFor lists the points at which a kind of fault applies.
func (t Terrain) pointsFor(kind faults.Kind) []string {
	switch kind {
	case faults.Conflict:
		return slices.DeleteFunc(slices.Clone(t.Points), func(point string) bool { return !canConflict(point) })
	case faults.TornFind:
		return slices.DeleteFunc(slices.Clone(t.Points), func(point string) bool { return !slices.Contains(multiReadSteps, point) })
	case faults.PartialBatch:
		return slices.DeleteFunc(slices.Clone(t.Points), func(point string) bool { return !slices.Contains(batchWriteSteps, point) })
	case faults.TornUpsert:
		return slices.DeleteFunc(slices.Clone(t.Points), func(point string) bool { return !slices.Contains(upsertSteps, point) })
	case faults.LateCommand:
		return slices.DeleteFunc(slices.Clone(t.Points), func(point string) bool {
			return !isWrite(point) && (!strings.HasPrefix(point, "redis.") || point == "redis.check" || point == "redis.scan")
		})
	case faults.LoseCall, faults.LoseReply, faults.Refuse:
		return t.Points
	case faults.Crash:
		return slices.Concat(t.Points, protocol.UserSteps)
	}
	// The handler's start is omitted. No engine can guard against a pause between its last lease
	// check and the handler's first instruction, as package engine documents.
	return slices.Concat(t.Points, []string{protocol.Effect, protocol.HandlerEnd})
}
