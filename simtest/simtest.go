package simtest

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/diagnose"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/bubble"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/unreached"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// ErrInvalid is wrapped by every error about invalid options or an invalid world.
var ErrInvalid = errors.New("simtest: invalid")

// ErrNothingHappens is wrapped by the error for a test that would pass vacuously. For example, it
// has no invariant, no process makes a call that a fault could affect, or no run reports to an
// invariant.
var ErrNothingHappens = errors.New("simtest: nothing happens")

// Main runs the tests of a package under the deterministic runtime, and exits. Call it from
// TestMain.
//
// It rebuilds the test binary with an overlay of the installed toolchain, unless "go tool simtest"
// or "simrun test" has done that. With FENCEPOST_OVERLAY=off, the tests run without it and log what
// is not simulated. If it is missing for another reason, each simulation fails.
//
// If a simulated process has a fatal error, such as a stack overflow, that is a finding. The test
// binary then starts again, with TestMain, for the tests that remain. FENCEPOST_SUPERVISOR=off
// prevents that.
//
// With go test -cover, a pass ends by naming the exported functions that no run has called, and the
// share of error branches that runs have reached.
func Main(m *testing.M) {
	Setup()
	os.Exit(unreached.RunTests(m, hasSearched.Load))
}

// Setup is [Main] for a TestMain that calls m.Run itself. Call it first: it returns only in the
// binary that will run the tests.
func Setup() {
	overlay.Rebuild()
	worker.Start()
}

// Check searches for a run that violates an invariant. If it finds one, it fails the test with the
// shrunk plan, a timeline, and the command that replays it. It logs what the search covered.
//
// build adds the processes and invariants of one run. It is called once for every run, and runs are
// concurrent, so it must create all the state that a run changes.
//
// Under the deterministic runtime, t.Error and t.Fatal in a process or a check are violations of
// that run, and so are the assertions of libraries such as testify.
//
// While it searches, Check keeps the program's GC percent between 100 and 800, aiming at 128 MiB of
// garbage for each core. It restores the setting, and leaves it alone if GOGC is set.
//
// When all tests have ended, a fresh OS process runs TestMain and a failed test again, to replay
// its failure. FENCEPOST_FRESH_REPLAY=off prevents that. With FENCEPOST_FRESH_REPLAY=all, a Check
// that passes replays a few runs in that way at once, while other tests may be running.
//
// Check first runs the plans that are kept for the test under testdata/simtest. It also fails the
// test on any error of [Explore].
func Check(t testing.TB, options Options, build func(w *World)) {
	t.Helper()
	check := nextCheck(t)
	if !check.selected(t) {
		return
	}
	defer gcpolicy.Borrow()()
	options = options.sharingPreparation()
	if worker.Replaying() {
		check.answerReplays(t, func() (runner.Replayable, error) {
			options, err := options.resolved()
			if err != nil {
				return nil, err
			}
			return newSubject(options, build).prepared()
		})
		return
	}
	s := &worldSearch{t: t, check: check, options: options.withReplay(), build: build}
	s.print(s.runner().Run())
}

// Explore runs the search of [Check] and returns the result instead of failing a test. A violation
// is not an error: see [Report.Failures]. It does not run kept plans.
//
// The error wraps [ErrInvalid] if the options or the world are invalid, and [ErrNothingHappens] if
// the search would pass vacuously.
func Explore(options Options, build func(w *World)) (*Report, error) {
	if build == nil {
		return nil, fmt.Errorf("%w: build is nil; it must be a function that adds processes to the world", ErrInvalid)
	}
	options, err := options.resolved()
	if err != nil {
		return nil, err
	} else if worker.Replaying() {
		return nil, errReplaying
	}
	if overlay.MissingByAccident() {
		bubble.Run(func() {}) // simrun stress of another release knows a simulation test by this
		return nil, fmt.Errorf("%w: the deterministic runtime is missing: %s\nTo test without it, set %s=off. %s then",
			ErrInvalid, overlay.Fallback(), overlay.Variable, needRuntime)
	}
	defer gcpolicy.Borrow()()
	s, err := newSubject(options, build).prepared()
	if err != nil {
		return nil, err
	}
	run := s.runSearch
	if options.Plan != "" {
		run = s.runPlan
	}
	if fatal := s.fatalFailure(); fatal != nil {
		run = func() (*Report, error) { return &Report{Runs: 1, failures: []finding.Failure{*fatal}}, nil }
	}
	report, err := run()
	err = s.seen.withRefusals(err)
	unreached := s.seen.dialWarning() // only now: a host may be dialed only in recovery
	if report != nil {
		report.searched = s
		report.Failures = slices.Clone(report.failures)
		report.NotSimulated = s.seen.limits.List()
		report.Servers = s.seen.servers.List()
		report.discountStorage(options)
		report.Costly = cmp.Or(s.seen.profile.Costliest(options.Budget, supervisionTick), report.Costly)
		report.Costly = strings.TrimSpace(report.Costly + "\n" + report.spent)
		s.seen.sdk.addTo(report, options)
		report.Excused = s.seen.excused.counts()
		report.Warning = strings.TrimSpace(unreached + "\n" + report.Warning)
		report.warn(s.seen.warnings.List()...)
		s.seen.accepted.addTo(report, options)
		report.conclude(options, err)
	}
	if err != nil && unreached != "" {
		err = fmt.Errorf("%w\n%s", err, unreached)
	}
	return report, err
}

func (s subject) runSearch() (*Report, error) {
	if *breakStep > 0 {
		return nil, errBreakWithoutPlan
	}
	h := &searcher{subject: s, report: &Report{Runs: 2}}
	baseline, err := h.runBaseline()
	if err != nil {
		return nil, err
	}
	if err := s.checkBaseline(baseline.Journal); err != nil && usesUnsupported(baseline.Journal) {
		return nil, err // a command that the model lacks is not a violation
	}
	report, found := h.report, s.failures("no fault", baseline)
	if report.failures, err = s.unaccepted(found); err != nil {
		return nil, err
	}
	if s.options.KeepGoing {
		report.failures = distinctFindings(report.failures)
	}
	if len(report.failures) > 0 && h.failsInWorkload && !h.table.TableDespiteFailure {
		report.warn(fmt.Sprintf(failsWithoutFaults, h.table.Title))
		return report, nil
	}
	if len(report.failures) > 0 && h.table == nil && (!s.options.KeepGoing || baseline.Journal.Ended() == interrupted) {
		return report, nil
	}
	if err = h.search(baseline.Journal); len(report.failures) > 0 && errors.Is(err, ErrNothingHappens) {
		return report, nil // the failure may be why
	} else if err != nil {
		return nil, err
	}
	if len(report.failures) == 0 {
		s.seen.warnOfUntested(report)
		err = cmp.Or(s.reports.check(report, s.options.Shard != ""), s.checkEvaluated(report))
	}
	return report, err
}

func (s subject) runPlan() (*Report, error) {
	plan, err := faults.Parse(s.options.Plan)
	if err != nil {
		return nil, fmt.Errorf("%w: Options.Plan: %w", ErrInvalid, err)
	}
	outcome, err := s.runGiven(plan)
	if err == nil && len(outcome.Violations) == 0 && simos.WatchesRaces() && *replaySeed != 0 {
		// Filling a cache of the standard library orders goroutines in a binary's first run, which
		// may hide the race that the search found in a later one.
		outcome, err = s.runGiven(plan)
	}
	if err == nil && !s.options.kept {
		outcome, err = s.showAccepted(outcome)
	}
	if err != nil {
		return nil, err
	}
	j := outcome.Journal
	ineffective, pending := search.Ineffective(j, slices.Clone(outcome.Unstruck))
	tried := map[faults.Kind]int{}
	for _, fault := range search.Injected(j) {
		tried[fault.Kind]++
	}
	report := &Report{
		Runs: 1, failures: s.failures("the plan", outcome), Journal: j, Tried: tried,
		NotTriggered: pending, Ineffective: ineffective,
	}
	if s.seen.isApplication.Load() && len(report.failures) == 0 && !s.options.kept {
		report.warn(s.doubtPlan(plan))
	}
	return report, nil
}

// showAccepted lets a given plan fail with an accepted finding, if it has no other: that is how a
// user looks at one. Races and the SDK's assertions that are accepted outright stay so.
func (s subject) showAccepted(outcome *finding.Outcome) (*finding.Outcome, error) {
	isNew := func(f finding.Failure) bool { return s.filter().Entry(f) < 0 }
	if failures := s.failures("", outcome); slices.ContainsFunc(failures, isNew) {
		outcome.Violations = slices.DeleteFunc(outcome.Violations, func(v finding.Violation) bool {
			return !isNew(finding.Failure{Outcome: outcome, Violation: v})
		})
		return outcome, nil
	}
	accept := s.options.Accept
	s.options.Accept = slices.DeleteFunc(slices.Clone(accept), func(f Finding) bool {
		return f.known().NeedsFault() || f.Invariant != noRace && !s.seen.sdk.has(f.Invariant)
	})
	if len(accept) == len(s.options.Accept) || len(outcome.Violations) == 0 && !s.seen.accepted.any() {
		return outcome, nil
	}
	return s.replaying(nil).Run(outcome.Plan, outcome.Seed, world.Hooks{})
}

func (s subject) failures(name string, outcome *finding.Outcome) (failures []finding.Failure) {
	for _, violation := range outcome.Violations {
		stopAt := &violation
		if s.options.Plan != "" { // a given plan is shown whole
			stopAt = nil
		}
		failures = append(failures, finding.Failure{Name: name, Subject: s.replaying(stopAt), Outcome: outcome, Violation: violation})
	}
	return failures
}

// runBaseline runs the world twice without faults, and warns if the runs diverge, because failures
// may then not replay. The second run is surveyed. It returns the failing run, if there is one.
func (h *searcher) runBaseline() (baseline *finding.Outcome, err error) {
	s := h.subject
	first, err := h.runFaultFree(world.Hooks{})
	if err != nil {
		return nil, err
	}
	if err := s.checkStarts(first); err != nil {
		return nil, err
	}
	second, err := h.runFaultFree(world.Hooks{Issuing: h.Survey.Issuing, Synchronizing: h.Survey.Synchronizing, Accessing: h.Survey.Accessing})
	if err != nil {
		return nil, err
	}
	if second.Violates(noPanic) && !first.Violates(noPanic) { // such as a flag or metric that is registered twice
		return nil, fmt.Errorf("%w: only in the second run, %s\n%s", ErrInvalid, second.Violations[0].What, misuseAdvice)
	}
	warning := diagnose.FirstDifference(first.Journal, second.Journal, s.seen.causeUnderRuntime())
	if one, two := fmt.Sprint(first.Violations), fmt.Sprint(second.Violations); warning == "" && one != two {
		warning = fmt.Sprintf("the runs were judged in two ways, so they share something: first %s, then %s", one, two)
	}
	if warning != "" {
		h.report.warn("nondeterminism: two runs without faults differ, so a failure may not repeat: " + warning)
	}
	if len(first.Violations) == 0 && len(second.Violations) > 0 {
		return second, nil
	}
	return first, nil
}

// runFaultFree also notes whether the world is that of a table.
func (h *searcher) runFaultFree(hooks world.Hooks) (*finding.Outcome, error) {
	s := h.subject
	outcome, err := s.run(runner.Request{Trial: search.Trial{Seed: s.options.Seed}, Hooks: hooks})
	if run := outcome.Run; run != nil {
		h.table = &run.Subject
		h.failsInWorkload = !run.FirstCheckup.IsSet() && !run.Closing
	}
	if slow := s.seen.tooSlow.Load(); err == nil && slow != nil {
		err = fmt.Errorf("%w: %s", ErrNothingHappens, *slow)
	}
	return outcome.Outcome, err
}
