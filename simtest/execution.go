package simtest

// One run of a world, from its request to its result.

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/text/notes"
	"github.com/fencepost-sim/fencepost/internal/core/watchdog"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
	"github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// startTime is the virtual time at which a run starts, for both the database and time.Now. A
// prepared one starts later.
var startTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// result is what a run has seen.
type result = crashtable.Result

// execution is a request that is being run. It can take several simulations: see simulate.
type execution struct {
	// subject has the options as the request has changed them.
	subject
	runner.Request
	// usual is what the subject of a table does without faults, once that is known.
	usual *history.Usual
}

func (s subject) executionOf(request runner.Request) execution {
	usual := s.seen.usual.For(request.Trial, s.run)
	s = s.startingAs(s.seen.usual.SceneOf(request.Plan.Scene).Start)
	s.options.KeepGoing = s.options.KeepGoing || request.KeepGoing
	if request.Patient && s.options.Limit < defaultLimit {
		s.options.Limit = 0 // the user's would cut the extra time short
	}
	s.options.Limit = cmp.Or(request.Limit, s.options.Limit)
	return execution{subject: s, Request: request, usual: usual}
}

func (e execution) run() (result, error) {
	defer worker.Announce(worker.Run{Search: e.search, Seed: e.Seed, Plan: e.Plan.String()})()
	isControl := !e.Hooks.Control.IsZero() // its plan alone gives another run
	seen, err := e.simulateMeasuring()
	if err != nil {
		return result{}, err
	}
	e.classifyRepeats(seen.Outcome)
	for _, v := range seen.Violations {
		if wait := v.Lock + "\n" + symptomOf(v); v.Lock != "" {
			e.seen.waits.Add(notes.Of(wait))
		}
	}
	if len(seen.Violations) == 0 && seen.Journal.Ended() != interrupted && (!e.Rerun || e.test != nil) && !isControl {
		e.seen.samples.Add(seen.Outcome)
	}
	return seen, nil
}

// simulation is one pass through a world.
type simulation struct {
	execution
	waits
	clock *watchdog.Clock // for its watchdog
	world *World

	// The other fields are set when it is over.
	table    *crashtable.Run
	refusals []notes.Note
	lacks    lacking
}

var errCheckBlocks = fmt.Errorf("%w: a check, or the condition of World.Until, waits for ever. No process runs meanwhile, so it cannot "+
	"use a process's client or wait for its goroutines; read with simmongo.Documents, simpostgres.Values or the like", ErrInvalid)

// simulateOnce also returns what the run should have waited for, if it was asked to.
func (e execution) simulateOnce(mode waits) (result, lacking, error) {
	s := &simulation{execution: e, waits: mode}
	var outcome *finding.Outcome
	var err error
	watchdog.Watchdog{Off: *breakStep > 0, Missing: notSimulated}.Run(func(clock *watchdog.Clock) {
		s.clock = clock
		defer func() {
			// runCheck recovers from every panic of a check, so this one is the bubble's deadlock.
			if s.world != nil && s.world.checking && recover() != nil {
				err = errCheckBlocks
			}
		}()
		bubble.Run(func() {
			watchdog.WithPlanLabels(e.Plan, e.Seed, func() { outcome, err = s.runWorld() })
		})
	})
	if err == nil && len(s.refusals) > 0 {
		err = e.blameRefusal(outcome, s.refusals)
	}
	return result{Outcome: outcome, Run: s.table}, s.lacks, err
}

func (s *simulation) runWorld() (outcome *finding.Outcome, err error) {
	plan, seed, hooks := s.Plan, s.Seed, s.Hooks
	start := cmp.Or(s.start, s.options.start()).Add(s.Shift)
	if plan.Machine != nil {
		if s.test == nil {
			return nil, fmt.Errorf("%w: the plan's line \"machine\" is only for stress", ErrInvalid)
		}
		start = cmp.Or(plan.Machine.Start, start.Add(startJitter(seed))).Add(hooks.Control.StartsLater)
	}
	time.Sleep(time.Until(start))
	w := &World{explicitLimit: s.options.Limit, lease: s.options.Lease, autoLimit: ordinaryLimit, faults: plan.Faults}
	w.start, w.isolate, w.unknownHosts = start, s.options.Isolate, &s.seen.unknownHosts
	w.isolateAll = s.options.IsolateAll
	w.machine = plan.Machine
	w.awaitsJobs = s.awaitsJobs
	w.awaitsRetries = s.awaitsRetries
	w.redeploys = s.redeploys
	w.paused = stress.TotalPause(plan)
	w.table.patient = s.Patient
	w.table.withoutJumps = s.Patient || s.WithoutJumps
	w.table.scene = plan.Scene
	w.table.timetable = s.Timetable
	w.table.options = s.options
	w.table.usual = s.usual
	if plan.Scene != "" && w.explicitLimit < defaultLimit {
		w.explicitLimit = 0 // it was chosen for another workload, and the observer ends a scene
	}
	kernel := simos.Begin(w.kernelConfig(s))
	w.storage = storageOf(kernel)
	defer func() { err = cmp.Or(err, w.storage.Close()) }()
	defer kernel.End()
	defer s.supervise(w, kernel)(&outcome)
	w.stores = stores{world: w, kernel: kernel, seed: seed}
	defer w.stores.each((*world.Relay).Close)
	config := world.Config{Plan: plan, Seed: seed, Start: w.start, Limit: cmp.Or(w.explicitLimit, defaultLimit), InBubble: true, Kernel: kernel}
	if err := w.open(config); err != nil {
		return nil, err
	}
	defer w.plugin.Close()
	s.world, w.awaitsStarts = w, s.awaitsStarts
	if learned := s.seen.consumers.Load(); learned != nil {
		w.consumers = *learned
	}
	w.core.Hooks, w.core.Checks.Done, w.core.Checks.Always = hooks, w.done, w.checkAlways
	w.core.Checks.Finally = func() { // before the remaining goroutines are released
		w.stores.each((*world.Relay).Disconnect)
		w.checkFinally()
		if isFaultFree(plan) {
			for _, mistake := range w.plugin.Mistakes() {
				w.warn(mistake)
			}
		}
		s.seen.record(w, kernel, plan)
		s.seen.limits.Add(w.limits...)
		if !s.Rerun && len(w.violations) == 0 {
			s.seen.excused.add(w.excused)
		}
		s.reports.record(w.requiredReports)
	}
	// After a redeploy only the missing jobs count, which the final checks have yet to find.
	w.goesOn = func(v finding.Violation) bool { return s.redeploys || s.goesOn(v) }
	w.accepted.accept = s.options.Accept
	w.ofTest = s.test != nil
	w.narrated = s.Rerun || s.options.Plan != "" || isFaultFree(plan)
	w.beginWorkloads(plan.Workload, seed)
	defer kernel.OnSDK(w.calledSDK)()
	w.populate(s.options.prepared.restoring(s.build))
	if w.misuse != nil {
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
	w.interceptTest(s.Rerun) // only now: t.Fatal in build is about the test's fixture
	if w.ordinary && w.explicitLimit == 0 {
		w.core.LimitTo(w.autoLimit, w.extendLimit)
	}
	w.core.Run()
	w.collectRaces()
	if s.awaitsStarts {
		s.seen.consumers.Store(new(w.plugin.Subscriptions()))
	}
	if s.mayRepeat {
		s.lacks = s.lacksOf(w)
	}
	if (!s.Rerun || s.test != nil) && !s.Uncounted && !s.lacks.any() {
		s.seen.sdk.add(&w.sdk)
		for entry, met := range w.accepted.met {
			s.seen.accepted.add(entry, met...)
		}
	}
	if err := cmp.Or(w.misuse, w.checkDiskHosts()); err != nil {
		return nil, err
	}
	s.refusals, w.core.Journal().Workload = w.refusals, w.listed()
	s.seen.servers.Add(w.stores.servers()...)
	if isFaultFree(plan) {
		s.refusals = slices.Concat(s.refusals, w.stores.ownRefusals())
		s.seen.refused.Store(new(w.stores.Refusals()))
	}
	outcome = &finding.Outcome{Seed: seed, Plan: plan, Journal: w.core.Journal(), Deviations: w.core.Deviations(), Unstruck: w.core.Unstruck()}
	outcome.MetAccepted = len(w.accepted.met) > 0
	outcome.Repeats = w.repeats
	// The user's invariants first: the rest may follow from them.
	outcome.Violations = slices.Concat(w.violations, judgeEngine(outcome), w.races)
	if w.table.run != nil {
		w.endTable(outcome)
		s.table = w.table.run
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

func (w *World) kernelConfig(s *simulation) simos.Config {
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
		Seed: s.Seed, Schedule: s.Schedule, Quiet: s.options.Plan == "" || s.Rerun,
		Panic: violates(noPanic, s.options.AllowPanics), Deadlock: violates(noDeadlock, false),
		Stores: &w.stores, NotSimulated: func(key, text string) { w.limits = append(w.limits, notes.Note{Key: key, Text: text}) },
		PowerLoss:    slices.ContainsFunc(w.faults, losesWrites),
		Refused:      w.refusedCall,
		Abort:        func(problem string) { abort(problem, "") },
		Misuse:       func(what string) { abort(what, "\n"+misuseAdvice) },
		CachesHashes: s.test == nil,
		Served: func(from *simos.Process, host string) http.RoundTripper {
			if contact := world.InstanceOf(from); contact != nil && w.servers[host] != nil {
				return &transport{w, contact}
			}
			return nil
		},
		ServedHosts: func() []string { return slices.Sorted(maps.Keys(w.servers)) },
		Connect:     dialPlugin,
		Noted:       w.noteOfServer,
	}
}
