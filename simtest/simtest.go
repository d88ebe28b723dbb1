// Package simtest is deterministic simulation testing for your Go code. It runs processes in
// virtual time, injects faults at each of their calls, and checks invariants on every run.
//
//	func TestMain(m *testing.M) { simtest.Main(m) }
//
//	func TestOneHolderAtATime(t *testing.T) {
//		simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
//			holders := w.AtMostOne("one process holds the lock")
//			for _, name := range []string{"a", "b"} {
//				w.Go(name, func(ctx context.Context, p *simtest.Process) error {
//					return yours.WithLock(ctx, p.Mongo(), func() {
//						holders.Enter(p)
//						time.Sleep(10 * time.Second) // work, in virtual time
//						holders.Leave(p)
//					})
//				})
//			}
//		})
//	}
//
// The function builds one world. It is called again for every run, so runs must share nothing that
// it makes. Where an engine runs, the invariants of package properties are checked too. A failure
// is shrunk, replayed, and printed with its timeline and the Options that reproduce it.
//
// With go test -simtest.report DIR, or FENCEPOST_REPORT=DIR, each failure gets a page of its own in
// that folder: what every process did, and every document at every step.
//
// World.Add is for code that is written for package sim: it must not use the clock or goroutines,
// nor wait for anything but the simulated world.
package simtest

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/runtime/gcpolicy"
	"github.com/fencepost-sim/fencepost/internal/runtime/overlay"
)

// ErrInvalid is wrapped by every error about options, or a world, that cannot be.
var ErrInvalid = errors.New("simtest: invalid")

// ErrNothingHappens is wrapped by the error that says that a world without faults has nothing in it
// that faults could break.
var ErrNothingHappens = errors.New("simtest: nothing happens")

// Main runs the tests of a package under the deterministic runtime, and exits. Call it from
// TestMain. It builds the test again with an overlay of the installed toolchain, unless "simrun
// test" has done that. Where the overlay cannot be used, as with -race, the tests run without it,
// and say what is not simulated.
func Main(m *testing.M) {
	Setup()
	os.Exit(m.Run())
}

// Setup is Main for a TestMain that runs the tests itself. Call it first: it returns only in the
// program that is to run them.
func Setup() { overlay.Rebuild() }

// Check searches for a run that violates an invariant, and fails the test with it.
func Check(t testing.TB, options Options, build func(w *World)) {
	t.Helper()
	if options = options.withReplay(); options.Plan == "" && checkKept(t, options, build) {
		return
	}
	report, err := Explore(options, build)
	if err != nil {
		t.Fatal(err)
	}
	for _, smallest := range explore.ShrinkEach(report.Failures) {
		if options.Plan == "" && options.allows(faults.Crash) {
			smallest = plainest(smallest)
		}
		t.Error("violated: " + Describe(smallest) + replayLine(t.Name(), smallest) + reportOf(t.Name(), smallest) + keep(t.Name(), smallest))
	}
	for _, fault := range report.Unstruck {
		if names := report.Journal.Processes; fault.Process != faults.AnyProcess && !slices.Contains(names, fault.Process) {
			t.Errorf("this fault of Options.Plan names an unknown process: %s; the world has %q", fault, names)
			continue
		}
		t.Errorf("the run never reached the injection point of this fault of Options.Plan: %s", fault)
	}
	for _, fault := range report.Ineffective {
		t.Errorf("this fault of Options.Plan has no effect: %s", fault)
	}
	report.log(t, options.Plan != "") // last: what has failed comes first
}

// Explore is Check without a test. The error wraps ErrInvalid if the options or the world are
// invalid, and ErrNothingHappens if no handler succeeds even without faults, or no run reported to
// an invariant.
func Explore(options Options, build func(w *World)) (*Report, error) {
	if build == nil {
		return nil, fmt.Errorf("%w: build is nil; allowed: a function that adds processes to the world", ErrInvalid)
	}
	options, err := options.resolved()
	if err != nil {
		return nil, err
	}
	gcpolicy.CollectSeldom()
	s := subject{options, build, &observations{}, &silence{heard: map[string]bool{}}}
	if options.Plan != "" {
		return s.single()
	}
	baseline, warning, err := s.twice()
	if err != nil {
		return nil, err
	}
	unreached := s.seen.unreached()
	report := &Report{Runs: 2, Warning: strings.TrimSpace(unreached + "\n" + warning)}
	if err := s.tellsNothing(baseline.Journal); err != nil && strings.Contains(err.Error(), "(NotImplemented)") {
		return nil, err // what the model cannot do is no violation
	}
	if report.Failures = s.failures("no fault", baseline); len(report.Failures) > 0 {
		return report, nil
	}
	if err = s.search(baseline.Journal, report); err != nil {
		report = nil
	} else if len(report.Failures) == 0 {
		err = s.silence.check()
	}
	if err != nil && unreached != "" {
		err = fmt.Errorf("%w\n%s", err, unreached)
	}
	return report, err
}

func (s subject) single() (*Report, error) {
	plan, err := faults.Parse(s.options.Plan)
	if err != nil {
		return nil, fmt.Errorf("%w: Options.Plan: %w", ErrInvalid, err)
	}
	outcome, err := s.Run(plan, s.options.Seed, nil)
	if err != nil {
		return nil, err
	}
	j := outcome.Journal
	// A fault of the notifications stays pending as long as it can fire again.
	pending := slices.DeleteFunc(slices.Clone(outcome.Unstruck), func(f faults.Fault) bool {
		return f.Point == "" && slices.Contains(injected(j), f)
	})
	return &Report{
		Runs: 1, Failures: s.failures("the plan", outcome), Journal: j,
		Unstruck: pending, Ineffective: ineffective(j),
	}, nil
}

func (s subject) failures(name string, outcome *explore.Outcome) (failures []explore.Failure) {
	for _, violation := range outcome.Violations {
		failures = append(failures, explore.Failure{Name: name, Subject: s, Outcome: outcome, Violation: violation})
	}
	return failures
}

// twice runs the world without faults two times, and says where the second run went another way.
// What is found in such a world may not show again. It returns the run that fails, if one does.
func (s subject) twice() (whole *explore.Outcome, warning string, err error) {
	first, err := s.Run(faults.Plan{}, s.options.Seed, nil)
	if err != nil {
		return nil, "", err
	}
	again, err := s.Run(faults.Plan{}, s.options.Seed, nil)
	if err != nil {
		return nil, "", err
	}
	if again.Violates(noPanic) && !first.Violates(noPanic) { // as registering a flag or a metric twice does
		return nil, "", fmt.Errorf("%w: only in the second run, %s\n%s", ErrInvalid, again.Violations[0].What, misuseAdvice)
	}
	if warning = difference(first.Journal, again.Journal); warning == "" {
		if one, two := fmt.Sprint(first.Violations), fmt.Sprint(again.Violations); one != two {
			warning = fmt.Sprintf("the runs were judged in two ways, so they share something: first %s, then %s", one, two)
		}
	}
	if warning != "" {
		warning = "nondeterminism: two runs without faults differ, so a failure may not repeat: " + warning
	}
	if len(first.Violations) == 0 && len(again.Violations) > 0 {
		return again, warning, nil
	}
	return first, warning, nil
}
