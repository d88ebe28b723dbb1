package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// subject runs the worlds that a function builds.
type subject struct {
	options Options
	build   func(w *World)
	seen    *observations
	reports *reportTracker
	// stopAt is the finding at which a run ends in spite of Options.KeepGoing.
	stopAt    *finding.Violation
	rerun     bool          // to shrink or explain a failure: what it prints has been seen
	clock     *runClock     // of the run, for its watchdog
	uncounted bool          // a run that Report.Runs leaves out
	start     time.Time     // if set, in place of that of the options
	search    string        // its name for the supervisor
	test      *ordinaryTest // if it is one
	// patient makes the run last longer, to tell what is late from what is lost.
	patient bool
	// awaitsJobs makes the run go on while a listed job is missing. Without it, endedEarly is told
	// if that could have made a difference. See simulate.
	awaitsJobs bool
	endedEarly *lacking
	// awaitsRetries makes it go on while a delivery is pending that an operator has retried.
	awaitsRetries bool
	// redeploys restarts the processes when that wait begins.
	redeploys bool
	// judged, if set, gets the run of a crash table when it is over.
	judged func(*crashtable.Run)
	// usual is what the subject of a table does without faults, once that is known.
	usual *history.Usual
	// refusesReading makes a run that reads memory statistics an error. haltsAtReading also sets
	// simos.Control.EndsAtReading.
	refusesReading, haltsAtReading bool
}

func newSubject(options Options, build func(*World)) subject {
	return subject{options: options, build: build, seen: &observations{}, reports: newReportTracker(), search: worker.NextSearch()}
}

// observations are facts about the last world that its journal does not show.
type observations struct {
	invariants      atomic.Bool                   // it has some
	isTable         atomic.Bool                   // it is that of a crash table
	linksAssertions atomic.Bool                   // a program of World.Exec has some of the SDK's
	sharing         atomic.Int64                  // the processes of World.Go
	concurrent      atomic.Bool                   // a process started a goroutine
	unusedURI       atomic.Bool                   // a URI was handed out but never dialed
	warnings        limits                        // likely mistakes in the test
	unknownHosts    limits                        // of all runs
	optIns          atomic.Pointer[[]faults.Kind] // those that it or its stores asked for
	atomicHosts     atomic.Pointer[[]string]
	sessionKeepers  atomic.Pointer[[]faultspec.Backend] // the stores that keep dead sessions
	pidHosts        atomic.Pointer[[]string]
	programs        atomic.Pointer[[]string] // the processes of World.Exec
	drivers         atomic.Pointer[[]string]
	someRunWaits    atomic.Bool // for a missing job
	baselineWaits   atomic.Bool
	likelyCause     atomic.Pointer[string]    // of nondeterminism
	scope           atomic.Pointer[scope]     // of a fault-free run
	deadline        atomic.Pointer[time.Time] // of the search
	cutOff          atomic.Pointer[time.Time] // of a table, by go test -timeout
	limits          limits                    // of all runs
	excused         excuses
	accepted        acceptedTotals
	sdk             sdkTotals
	harmless        sync.Map // the keys of refusals in spite of which a run has passed
	operations      sync.Map // by name: whether a call has succeeded
	pace            pace
	profile         profile
	samples         runner.Samples
	roles           atomic.Pointer[runner.Roles]
	waits           limits   // each mutex that a violation has waited for, with that symptom
	guarantees      sync.Map // the invariants that the code under test claims for itself
	usual           usualRuns
	tooSlow         atomic.Pointer[string] // why the fault-free run was abandoned
}

func (o *observations) record(w *World, kernel *simos.Kernel, plan faults.Plan) {
	o.invariants.Store(len(w.always)+len(w.finalChecks)+w.otherInvariants+len(w.scripts) > 0)
	o.isTable.Store(w.table.run != nil)
	o.linksAssertions.Store(w.sdk.linked)
	o.warnings.add(w.warnings)
	for _, invariant := range w.guarantees {
		o.guarantees.Store(invariant, true)
	}
	for name, succeeded := range w.succeeded {
		if _, known := o.operations.LoadOrStore(name, succeeded); known && succeeded {
			o.operations.Store(name, true)
		}
	}
	o.sharing.Store(int64(len(w.core.Journal().Processes) - len(w.programs)))
	o.concurrent.Store(kernel.Concurrent())
	o.optIns.Store(new(slices.Concat(w.stores.failovers, w.optIns)))
	o.sessionKeepers.Store(new(w.stores.sessionKeepers()))
	o.programs.Store(new(w.programs))
	o.drivers.Store(new(w.drivers))
	o.pidHosts.Store(new(kernel.PIDHosts()))
	o.likelyCause.Store(new(kernel.LikelyNondeterminism()))
	o.atomicHosts.Store(new(kernel.AtomicHosts()))
	o.unusedURI.Store(w.hasUnusedURI())
	hosts, loopback := kernel.Missing()
	if !isFaultFree(plan) {
		loopback = nil // a fault may have kept the process from listening
	} else if plan.Scene == "" {
		ready := cmp.Or(time.Duration(w.ready.Load()), w.sdk.ready)
		o.scope.Store(&scope{w.drivers, w.expendable, ready, w.until != nil, w.limit(), slices.Sorted(maps.Keys(w.servers)), cmp.Or(w.healedAt, w.core.Journal().Healed), w.chosen != nil, w.shapes(), w.operations})
	}
	for _, host := range slices.Concat(hosts, loopback) {
		o.unknownHosts.add([]limit{{host, host}})
	}
}

func isFaultFree(plan faults.Plan) bool { return runner.IsFaultFree(plan) }

// dialWarning returns a warning if a process could not reach its database or server.
func (o *observations) dialWarning() string {
	if unknown := o.unknownHosts.list(); len(unknown) > 0 {
		return "a process dialed " + strings.Join(unknown, ", ") + ", which the simulated network does not have: " +
			"use p.URI() for MongoDB, simredis or simpostgres for those stores, " +
			"and add other hosts with World.Go or World.Serve"
	}
	if o.unusedURI.Load() && !simos.Available() {
		return "a connection string of p.URI could not be dialed: " + addMain + ", or give the client p.Dialer()"
	}
	return ""
}

// startTime is the virtual time at which a run starts, for both the database and time.Now. A
// prepared one starts later.
var startTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// Run implements finding.Subject.
func (s subject) Run(plan faults.Plan, seed uint64, hooks world.Hooks) (*finding.Outcome, error) {
	outcome, err := s.runAnnounced(plan, seed, hooks)
	need, ok := errors.AsType[*needsUsual](err)
	if !ok {
		return outcome, err
	}
	if err := s.learnUsual(need); err != nil {
		return nil, err
	}
	return s.runAnnounced(plan, seed, hooks)
}

func (s subject) runAnnounced(plan faults.Plan, seed uint64, hooks world.Hooks) (*finding.Outcome, error) {
	s.usual = s.usualFor(plan, seed)
	defer worker.Announce(worker.Run{Search: s.search, Seed: seed, Plan: plan.String()})()
	isControl := !hooks.Control.IsZero() // its plan alone gives another run
	outcome, err := s.simulateMeasuring(plan, seed, hooks)
	if err != nil {
		return nil, err
	}
	s.classifyRepeats(outcome)
	for _, v := range outcome.Violations {
		if wait := v.Lock + "\n" + symptomOf(v); v.Lock != "" {
			s.seen.waits.add([]limit{{wait, wait}})
		}
	}
	if len(outcome.Violations) == 0 && outcome.Journal.Ended() != interrupted && (!s.rerun || s.test != nil) && !isControl {
		s.seen.samples.Add(outcome)
	}
	return outcome, nil
}

func (s subject) simulateOnce(plan faults.Plan, seed uint64, hooks world.Hooks) (outcome *finding.Outcome, err error) {
	var refusals []limit
	withWatchdog(func(clock *runClock) {
		s.clock = clock
		bubble.Run(func() {
			withPlanLabels(plan, seed, func() { outcome, err = s.run(plan, seed, hooks, &refusals) })
		})
	})
	if err == nil && len(refusals) > 0 {
		err = s.blameRefusal(plan, outcome, refusals)
	}
	return outcome, err
}

func (s subject) run(plan faults.Plan, seed uint64, hooks world.Hooks, refusals *[]limit) (outcome *finding.Outcome, err error) {
	start := cmp.Or(s.start, s.options.start())
	if plan.Machine != nil {
		if s.test == nil {
			return nil, fmt.Errorf("%w: the plan's line \"machine\" is only for stress", ErrInvalid)
		}
		start = cmp.Or(plan.Machine.Start, start.Add(startJitter(seed))).Add(hooks.Control.StartsLater)
	}
	time.Sleep(time.Until(start))
	w := &World{runState: runState{explicitLimit: s.options.Limit, lease: s.options.Lease, autoLimit: ordinaryLimit, faults: plan.Faults}}
	w.start, w.isolate, w.unknownHosts = start, s.options.Isolate, &s.seen.unknownHosts
	w.isolateAll = s.options.IsolateAll
	w.machine = plan.Machine
	w.awaitsJobs = s.awaitsJobs
	w.awaitsRetries = s.awaitsRetries
	w.redeploys = s.redeploys
	w.paused = stress.TotalPause(plan)
	w.table.patient = s.patient
	w.table.scene = plan.Scene
	w.table.options = s.options
	w.table.usual = s.usual
	if plan.Scene != "" && w.explicitLimit < defaultLimit {
		w.explicitLimit = 0 // it was chosen for another workload, and the observer ends a scene
	}
	kernel := simos.Begin(w.kernelConfig(seed, s))
	w.storage = storageOf(kernel)
	defer func() { err = cmp.Or(err, w.storage.Close()) }()
	defer kernel.End()
	defer s.supervise(w, kernel, plan, seed)(&outcome)
	w.stores = stores{world: w, kernel: kernel, seed: seed, lacksTimers: s.options.lacksTimers}
	defer w.stores.each((*world.Relay).Close)
	config := world.Config{Plan: plan, Seed: seed, Start: w.start, Limit: cmp.Or(w.explicitLimit, defaultLimit), InBubble: true, Kernel: kernel}
	if err := w.open(config, s.options.Through); err != nil {
		return nil, err
	}
	defer w.close()
	w.core.Hooks, w.core.Checks.Done, w.core.Checks.Always = hooks, w.done, w.checkAlways
	w.core.Checks.Finally = func() { // before the remaining goroutines are released
		w.stores.each((*world.Relay).Disconnect)
		w.checkFinally()
		s.seen.record(w, kernel, plan)
		s.seen.limits.add(w.limits)
		if !s.rerun && len(w.violations) == 0 {
			s.seen.excused.add(w.excused)
		}
		s.reports.record(w.requiredReports)
	}
	// After a redeploy only the missing jobs count, which the final checks have yet to find.
	w.goesOn = func(v finding.Violation) bool { return s.redeploys || s.goesOn(v, plan) }
	w.accepted.accept = s.options.Accept
	w.ofTest = s.test != nil
	w.narrated = s.rerun || s.options.Plan != "" || isFaultFree(plan)
	w.beginWorkloads(plan.Workload, seed)
	defer kernel.OnSDK(w.calledSDK)()
	if w.populate(s.build); w.misuse != nil {
		return nil, w.misuse
	}
	if plan.Scene != "" && w.table.run == nil {
		return nil, fmt.Errorf("%w: the plan's line \"scene\" is only for queuetest, locktest and servicetest", ErrInvalid)
	}
	if s.seen.roles.Load() == nil {
		s.seen.roles.Store(new(w.roles()))
	}
	w.processRoles = s.roles()
	if len(w.core.Journal().Processes) == 0 {
		return nil, fmt.Errorf("%w: the world has no process; add one with World.Go or World.Exec", ErrInvalid)
	}
	if w.untilClientsReturn(); slices.Contains(w.optIns, faults.FlipBit) && w.expendable == nil {
		w.warn("World.DamageFiles has no effect without World.MayLose")
	}
	w.interceptTest(s.rerun) // only now: t.Fatal in build is about the test's fixture
	if w.ordinary && w.explicitLimit == 0 {
		w.core.LimitTo(w.autoLimit, w.extendLimit)
	}
	w.core.Run()
	w.collectRaces()
	if s.endedEarly != nil {
		*s.endedEarly = s.lacks(w, plan)
		s.uncounted = s.uncounted || s.endedEarly.any()
	}
	if (!s.rerun || s.test != nil) && !s.uncounted {
		s.seen.sdk.add(&w.sdk)
		for entry, met := range w.accepted.met {
			s.seen.accepted.add(entry, met...)
		}
	}
	if err := cmp.Or(w.misuse, w.checkDiskHosts()); err != nil {
		return nil, err
	}
	*refusals, w.core.Journal().Workload = w.refusals, w.listed()
	outcome = &finding.Outcome{Seed: seed, Plan: plan, Journal: w.core.Journal(), Deviations: w.core.Deviations(), Unstruck: w.core.Unstruck()}
	outcome.MetAccepted = len(w.accepted.met) > 0
	outcome.StoreTimers = len(w.stores.relays) > 0 && w.stores.RunsTimers()
	outcome.Repeats = w.repeats
	// The user's invariants first: the rest may follow from them.
	outcome.Violations = slices.Concat(w.violations, judgeEngine(outcome), w.races)
	if w.table.run != nil {
		w.endTable(outcome)
		if s.judged != nil {
			s.judged(w.table.run)
		}
	}
	return outcome, nil
}

// The invariants of every world under the deterministic runtime.
const (
	noPanic    = finding.NoPanic
	noDeadlock = finding.NoDeadlock
)

const misuseAdvice = "A package variable outlives crashes, and all runs share it. " +
	"Set Options.Isolate, or run the program with World.Exec, to give each process its own. " +
	"What a test file declares stays shared: create that in the main function of the process, " +
	"and use its context in place of t.Context()."

func (w *World) kernelConfig(seed uint64, s subject) simos.Config {
	violates := func(invariant string, allowed bool) func(string) {
		return func(what string) {
			if !allowed {
				w.failInKernel(invariant, what)
			}
		}
	}
	abort := func(cause, advice string) {
		w.misuse = cmp.Or(w.misuse, error(&refusalError{cause: cause, advice: advice}))
		w.core.End("cannot be simulated")
	}
	return simos.Config{
		Seed: seed, Quiet: s.options.Plan == "" || s.rerun,
		Panic: violates(noPanic, s.options.AllowPanics), Deadlock: violates(noDeadlock, false),
		Stores: &w.stores, NotSimulated: func(key, text string) { w.limits = append(w.limits, limit{key, text}) },
		PowerLoss: slices.ContainsFunc(w.faults, losesWrites),
		Refused:   w.refusedCall,
		Abort:     func(problem string) { abort(problem, "") },
		Misuse:    func(what string) { abort(what, "\n"+misuseAdvice) },
		Served: func(from *simos.Process, host string) http.RoundTripper {
			if contact := world.InstanceOf(from); contact != nil && w.servers[host] != nil {
				return &transport{w, contact}
			}
			return nil
		},
		ServedHosts: func() []string { return slices.Sorted(maps.Keys(w.servers)) },
		Connect:     dialMongo,
		Noted:       w.noteOfServer,
	}
}
