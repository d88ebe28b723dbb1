// Package scenarios holds named runs of the engine: a workload, a fault plan and the expected
// outcome. It is the harness's own; users want [simtest].
//
// README.md has the crash table, whose five windows are scenarios, and the regression runs.
package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/redissim"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/pgport"
	"github.com/fencepost-sim/fencepost/internal/protocol/redisport"
	"github.com/fencepost-sim/fencepost/sim"
)

// Variant is a configuration in which every scenario runs.
type Variant struct {
	Delivery  engine.Guarantee
	Unordered bool
	ByKey     bool // excludes Unordered
	Replicas  int
}

// Variants lists all configurations: at-least-once and at-most-once; ordered, unordered and by
// key; one and three replicas.
func Variants() []Variant {
	var all []Variant
	for _, delivery := range []engine.Guarantee{engine.AtLeastOnce, engine.AtMostOnce} {
		for _, order := range []string{"ordered", "unordered", "by-key"} {
			for _, replicas := range []int{1, 3} {
				all = append(all, Variant{Delivery: delivery, Unordered: order == "unordered", ByKey: order == "by-key", Replicas: replicas})
			}
		}
	}
	return all
}

// DefaultVariant is the one that simrun runs without --variant.
var DefaultVariant = Variant{Delivery: engine.AtLeastOnce, Replicas: 3}

// String writes the variant as ParseVariant reads it, for example "at-least-once,ordered,3".
func (v Variant) String() string {
	order := "ordered"
	switch {
	case v.Unordered:
		order = "unordered"
	case v.ByKey:
		order = "by-key"
	}
	return fmt.Sprintf("%s,%s,%d", v.Delivery, order, v.Replicas)
}

// ErrUnknown is wrapped by the errors for unknown names.
var ErrUnknown = errors.New("scenarios: unknown")

// ParseVariant parses the result of Variant.String.
func ParseVariant(text string) (Variant, error) {
	for _, variant := range Variants() {
		if variant.String() == text {
			return variant, nil
		}
	}
	names := make([]string, 0, len(Variants()))
	for _, variant := range Variants() {
		names = append(names, variant.String())
	}
	return Variant{}, fmt.Errorf("%w variant %q; must be one of: %s", ErrUnknown, text, strings.Join(names, " "))
}

// AtMostOnce reports whether the variant's delivery is at most once.
func (v Variant) AtMostOnce() bool { return v.Delivery == engine.AtMostOnce }

// Scenario is a named run.
type Scenario struct {
	Name string
	// Title is one line for a list. Story describes the fault and the recovery.
	Title, Story string
	// Row is the scenario's row in the crash table, if it has one.
	Row      *CrashRow
	Workload Workload
	Faults   []faults.Fault
	// Expect returns the expected outcome in a variant.
	Expect func(Variant) Expectation
}

// CrashRow is a row of the crash table: the two points between which the process dies.
type CrashRow struct {
	After, Before string // points: the last that happened, the first that did not
	Recovery      string
	RunsAgain     bool // the handler may run again under at-least-once delivery
}

// String describes the row in one sentence, without a period.
func (r *CrashRow) String() string {
	again := "does not run again"
	if r.RunsAgain {
		again = "may run again"
	}
	return fmt.Sprintf("the worker dies after %s and before %s; %s; the handler %s", r.After, r.Before, r.Recovery, again)
}

// Expectation is the expected outcome of each event of a scenario.
type Expectation struct {
	Starts   int      // handler starts
	Effects  int      // side effects, all with one idempotency key
	Attempts []string // in order: "success", or the code of the error
	Status   string   // of the delivery
	// Within bounds the time from publication to the first start of the handler; zero sets no
	// bound.
	Within time.Duration
	// Fenced requires a stale outcome to be refused and reported.
	Fenced bool
	// Executions counts the starts of the guarded handler, in scenarios with a guard.
	Executions int
	// Reported is text that a reported error must contain.
	Reported string
}

// Run holds the inputs and the results of one run.
type Run struct {
	// Scenario and Variant are zero for a Workload that belongs to no scenario.
	Scenario *Scenario
	Variant  Variant
	Workload Workload
	// Guard replaces the scenario's own, if it is not empty.
	Guard   Guard
	Seed    uint64
	Plan    faults.Plan
	Journal *journal.Journal
	// Deviations are the scheduling decisions that were not the default.
	Deviations []faults.Choice
	// Unstruck are the faults that were not triggered.
	Unstruck []faults.Fault
	// StoredHash is the hash of the saved run that Journal was read from. It is empty if this build
	// made the journal.
	StoredHash string
	// Command is the command line that repeats a run from a file.
	Command string
}

// Options adjusts a run of a scenario.
type Options struct {
	Variant Variant
	// Seed determines IDs, MongoDB's unspecified behaviour and, with a seeded schedule, the order
	// of tasks.
	Seed uint64
	// Plan replaces the scenario's own faults in the default order.
	Plan *faults.Plan
	// Guard replaces the scenario's own, to compare guards on the same run.
	Guard Guard
	// Through selects how engines reach the database.
	Through Through
	// Bug is a mutant to enable.
	Bug Bug
}

// Bug is a mutant that alters the requests and replies between engines or guards and their stores.
// The zero value changes nothing.
type Bug struct {
	Decorate func(process string, inner store.Store) store.Store
	// Arriving watches the commands that reach the database; see sim.Config.
	Arriving func(command *store.Command, read func(store.Command) (store.Reply, error))
	// Script and Postgres change what the guards' stores do; see sim.Config.
	Script   func(server *redissim.Server, now time.Time, call *redisport.Call) (redisport.Reply, error)
	Postgres func(process string, inner pgport.DB) pgport.DB
	// Handler replaces engineidem.Handler.
	Handler func(guard *idempotency.Guard, handler engine.Handler[Order]) engine.Handler[Order]
}

// Plan returns the scenario's plan with a schedule. Unless the variant is ordered, a fault at the
// claim of a topic's head moves to the claim of any attempt. Workers of an unordered topic read
// only events that no notification carried. So there a crash after that read becomes one before the
// handler, and for other faults at the read the notifications are dropped.
func (s *Scenario) Plan(variant Variant, schedule faults.Schedule) faults.Plan {
	plan := faults.Plan{Faults: slices.Clone(s.Faults), Schedule: schedule}
	read := func(fault faults.Fault) bool { return fault.Point == string(protocol.EventRead) }
	for i := range plan.Faults {
		switch fault := &plan.Faults[i]; {
		case !variant.Unordered && !variant.ByKey:
		case fault.Point == string(protocol.OrderClaim):
			fault.Point = string(protocol.AttemptClaim)
		case variant.Unordered && read(*fault) && fault.Kind == faults.Crash:
			fault.Point, fault.Position = protocol.HandlerStart, faults.Before
		}
	}
	if variant.Unordered && slices.ContainsFunc(plan.Faults, read) {
		plan.Faults = append(plan.Faults, faults.Fault{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All})
	}
	if schedule == faults.Priorities {
		plan.Depth, plan.Steps = 3, 1000
	}
	return plan
}

// Run runs the scenario. It returns an error if the plan is invalid.
func (s *Scenario) Run(options Options) (*Run, error) {
	if options.Variant == (Variant{}) {
		options.Variant = DefaultVariant
	}
	plan := s.Plan(options.Variant, faults.Listed)
	if options.Plan != nil {
		plan = *options.Plan
	}
	workload := s.Workload.In(options.Variant)
	if options.Guard != "" {
		workload.Guard = options.Guard
	}
	workload.Through = options.Through
	run, err := workload.Run(plan, options.Seed, options.Bug)
	if err != nil {
		return nil, err
	}
	run.Scenario, run.Variant, run.Guard = s, options.Variant, options.Guard
	return run, nil
}

// In returns the workload configured for a variant.
func (w Workload) In(v Variant) Workload {
	w = w.withDefaults()
	w.Replicas = v.Replicas + w.Standby
	for i := range w.Topics {
		w.Topics[i].Options.Delivery = v.Delivery
		w.Topics[i].Options.Unordered = v.Unordered
		w.Topics[i].Options.OrderByKey = v.ByKey
		if v.ByKey {
			w.Topics[i].OrderingKeys = cmp.Or(w.Topics[i].OrderingKeys, 2)
		}
	}
	return w
}

// runLimit is the virtual time that a run may take. Reaching it with undelivered events is a
// violation.
const runLimit = 12 * time.Hour

// Run runs the workload under a plan. It returns an error if the plan is invalid.
func (w Workload) Run(plan faults.Plan, seed uint64, bug Bug) (*Run, error) {
	world, err := w.World(plan, seed, bug)
	if err != nil {
		return nil, err
	}
	return w.Finished(world, plan, seed), nil
}

// World returns a world with the workload's processes, to be run once. It returns an error if
// the plan is invalid.
func (w Workload) World(plan faults.Plan, seed uint64, bug Bug) (*sim.World, error) {
	if err := w.checkSizes(); err != nil {
		return nil, err
	}
	if err := cmp.Or(w.checkCalls(), w.checkFleet()); err != nil {
		return nil, err
	}
	connect, err := w.Through.connector()
	if err != nil {
		return nil, err
	}
	var done func(*sim.World) bool
	limit := runLimit
	if w.CloseAt > 0 {
		limit = w.CloseAt
	}
	closeLimit := 2*time.Minute + w.HealthEvery
	if len(w.Fleet) > 0 { // its handlers and its waits grow with the run
		closeLimit += limit
	}
	world, err := sim.New(sim.Config{
		CloseLimit: closeLimit,
		Seed:       seed, Plan: plan, Decorate: bug.Decorate, Limit: limit, Script: bug.Script, DecoratePostgres: bug.Postgres,
		Done: func(w *sim.World) bool { return done(w) }, Through: connect,
		Version: w.MongoDB, ClientTimeout: w.ClientTimeout, Arriving: bug.Arriving, MaxSteps: w.maxSteps(),
	})
	if err != nil {
		return nil, err
	}
	w.bug = bug
	done = w.Build(world)
	return world, nil
}

// Finished runs the world that World returned, and returns the result.
func (w Workload) Finished(world *sim.World, plan faults.Plan, seed uint64) *Run {
	recorded := world.Run()
	return &Run{Workload: w, Seed: seed, Plan: plan, Journal: recorded, Deviations: world.Deviations(), Unstruck: world.Unstruck()}
}

// Lookup returns the scenario with the name. The error lists the names.
func Lookup(name string) (*Scenario, error) {
	for i := range All {
		if All[i].Name == name {
			return &All[i], nil
		}
	}
	names := make([]string, len(All))
	for i := range All {
		names[i] = All[i].Name
	}
	return nil, fmt.Errorf("%w scenario %q; must be one of: %s", ErrUnknown, name, strings.Join(names, ", "))
}
