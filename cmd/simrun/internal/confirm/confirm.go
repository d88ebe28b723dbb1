// Package confirm repeats a finding of simrun stress on the stock Go runtime. It turns the switches
// of the finding into sleeps, applies them by a build overlay, and runs the real test. That shows
// that the failure can happen, and gives a reproducer that needs nothing of Fencepost.
package confirm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// Finding is a simulated failure of a test.
type Finding struct {
	Test
	Violation finding.Violation
	Holds     []finding.Hold
	// Isolated says that several real runs of the test cannot disturb each other.
	Isolated bool
}

const (
	// runs is how often the test runs with one set of delays, and at most without any.
	runs = 5
	// most is the majority of those runs.
	most = runs/2 + 1
	// plainRuns is how often a test runs at most, if its failure has no switch to turn into a
	// delay.
	plainRuns = 200
	// slack is how much longer than expected a run may take before it counts as stuck.
	slack = 2 * time.Second
)

// Result says whether a finding has occurred on the stock runtime.
type Result struct {
	// Failed counts the runs that have failed as the simulation did, among Runs.
	Failed int
	Runs   int `json:",omitempty"`
	// Why is the reason for which the finding is not confirmed.
	Why string `json:",omitempty"`
	// Patch is empty if the test needs no delay to fail. It applies in the root of Patched.
	Patch           string `json:",omitempty"`
	Tested, Patched Module `json:",omitzero"`
	// Command runs the test.
	Command string `json:",omitempty"`
}

// Confirmed reports whether any run has failed as in the simulation. r may be nil.
func (r *Result) Confirmed() bool { return r != nil && r.Failed > 0 }

func (r *Result) String() string {
	if !r.Confirmed() {
		return "not confirmed: " + r.Why
	}
	text := fmt.Sprintf("confirmed with the stock Go runtime, %d of %d runs", r.Failed, r.Runs)
	if r.Patch == "" {
		return text + ", without any delay"
	}
	return text
}

// Steps returns the commands that reproduce the failure with a file that has the patch.
func (r *Result) Steps(patch string) []string {
	switch {
	case r.Patch == "":
		return []string{r.Command}
	case r.Patched.Path == r.Tested.Path:
		return []string{"git apply " + patch, r.Command}
	}
	return []string{
		"git apply " + patch,
		"# then, in " + r.Tested.Path + ":",
		"go mod edit -replace " + r.Patched.Path + "=CHECKOUT",
		r.Command,
	}
}

var errTooSlow = errors.New("the test is too slow for the time that --timeout and --budget leave")

// trial is the confirmation of one finding.
type trial struct {
	Finding
	project project
	binary  *Binary
	result  Result
	// left is the time that remains for runs. Builds do not count.
	left time.Duration
	// usual is the longest time that a passing run without delays has taken.
	usual time.Duration
	// flags has -v once a run has hung, since go test prints a test's errors only when that ends.
	// The earlier runs are quiet, because printing changes their timing.
	flags []string
}

// Run takes at most the given time, besides its builds.
func Run(ctx context.Context, f Finding, limit time.Duration) *Result {
	t := &trial{Finding: f, left: limit}
	err := t.confirm(ctx)
	switch {
	case t.result.Confirmed():
	case ctx.Err() != nil:
		t.result.Why = "it was interrupted"
	case err != nil:
		t.result.Why = err.Error()
	}
	return &t.result
}

// confirm returns the reason for which the finding is not confirmed, if it is not.
func (t *trial) confirm(ctx context.Context) (err error) {
	t.project, err = loadProject(ctx, t.Test)
	if err != nil {
		return err
	}
	t.result.Tested = t.project.modules[t.Dir]
	t.result.Command = t.command(1) // a patch may count visits, so it works only in the first run
	t.binary, err = Build(ctx, t.Test)
	if err != nil {
		return err
	}
	defer t.binary.Close()

	if err := t.runControl(ctx); err != nil || t.result.Confirmed() {
		return err
	}
	if len(t.Holds) == 0 {
		return t.runPlain(ctx)
	}
	for _, delays := range attempts(t.Holds) {
		if err := t.runWith(ctx, delays); err != nil {
			return err
		}
		if t.result.Failed >= most {
			break
		}
	}
	return errors.New("no delay at its lines has made the test fail in that way")
}

func (t *trial) command(count int) string {
	flags := append([]string{fmt.Sprint("-count=", count)}, t.flags...)
	if t.Violation.Kind() == finding.AHang || t.flags != nil {
		flags = append(flags, "-timeout="+max(30*time.Second, 3*t.usual.Round(time.Second)).String())
	}
	return t.Command(flags...)
}

// runControl runs the test without delays. It must pass most runs, or fail in the same way. A run
// that takes too long is never the same failure, since a slow test looks like a blocked one.
func (t *trial) runControl(ctx context.Context) error {
	outcomes := t.repeat(ctx, most, t.left/2)
	if count(outcomes, hasPassed) < most && !slices.ContainsFunc(outcomes, hasTimedOut) {
		outcomes = append(outcomes, t.repeat(ctx, runs-most, t.left/2)...)
	}
	for _, o := range outcomes {
		if o.Ending == Passed {
			t.usual = max(t.usual, o.Took)
		}
	}
	t.result.Command = t.command(1)
	same := count(outcomes, func(o Outcome) bool { return !hasTimedOut(o) && o.Shows(t.Violation) })
	passed := count(outcomes, hasPassed)
	switch {
	case same > 0:
		t.result.Failed = same
		t.result.Runs = len(outcomes)
		t.result.Command = t.command(4 * runs)
	case passed >= most:
	case len(outcomes) < most || slices.ContainsFunc(outcomes, hasTimedOut):
		return errTooSlow
	default:
		return fmt.Errorf("without delays, it fails in another way in %d of %d runs", len(outcomes)-passed, len(outcomes))
	}
	return nil
}

func hasPassed(o Outcome) bool   { return o.Ending == Passed }
func hasTimedOut(o Outcome) bool { return o.Ending == Blocked || o.Ending == TooSlow }

func count(outcomes []Outcome, holds func(Outcome) bool) int {
	n := 0
	for _, o := range outcomes {
		if holds(o) {
			n++
		}
	}
	return n
}

// runPlain only repeats the test. That suits a failure which needs a random choice, such as the
// order of a map.
func (t *trial) runPlain(ctx context.Context) error {
	const longest = 5 * time.Second
	limit := 2*t.usual + slack
	enough := t.left - longest
	total := most
	for total < plainRuns && t.left > max(limit, enough) && ctx.Err() == nil {
		outcomes := t.probe(ctx, runs, limit)
		total += len(outcomes)
		if same := count(outcomes, func(o Outcome) bool { return o.Shows(t.Violation) }); same > 0 {
			t.result.Failed = same
			t.result.Runs = total
			t.result.Command = t.command(4 * total)
			return nil
		}
	}
	return fmt.Errorf("it has no switch to turn into a delay, and has not failed in that way in %d runs", total)
}

// runWith keeps the delays if they fail the test more often than the best so far.
func (t *trial) runWith(ctx context.Context, delays []delay) error {
	const first = 2
	limit := 2*t.usual + slack
	for _, d := range delays {
		limit += d.total()
	}
	if limit > t.left && t.Violation.Kind() == finding.AHang {
		return errTooSlow // a run that is cut short would look blocked
	}
	if t.usual >= t.left || ctx.Err() != nil {
		return errTooSlow
	}
	change, module, err := t.buildWith(ctx, delays, true)
	if err != nil && ctx.Err() == nil {
		// Without types, an edit cannot know whether a call fits into one variable.
		change, module, err = t.buildWith(ctx, delays, false)
	}
	if err != nil {
		return err
	}
	isSame := func(o Outcome) bool { return o.Shows(t.Violation) && !sleepsInDelay(o, delays) }
	outcomes := t.probe(ctx, first, limit)
	if count(outcomes, isSame) > 0 {
		outcomes = append(outcomes, t.repeat(ctx, runs-first, limit)...)
	}
	if same := count(outcomes, isSame); same > t.result.Failed {
		t.result.Failed = same
		t.result.Runs = len(outcomes)
		t.result.Patch = change.formatted.patch(module.Dir)
		t.result.Patched = module
		t.result.Command = t.command(1)
	}
	return nil
}

// buildWith returns the change that it has built the binary with, and the module of that change.
func (t *trial) buildWith(ctx context.Context, delays []delay, mayHoist bool) (c change, module Module, err error) {
	c, err = edit(delays, mayHoist)
	if err != nil {
		return c, module, err
	}
	module, err = t.project.moduleOf(c.compact)
	if err != nil {
		return c, module, err
	}
	overlaid, err := t.project.outsideCache(c.compact, module, t.binary.folder)
	if err != nil {
		return c, module, err
	}
	return c, module, t.binary.rebuild(ctx, overlaid)
}

// sleepsInDelay reports whether a run only looks blocked, because it waits for one of our sleeps.
func sleepsInDelay(o Outcome, delays []delay) bool {
	if o.Ending != Blocked {
		return false
	}
	for stack := range strings.SplitSeq(o.Output, "\n\n") {
		atDelay := func(d delay) bool { return finding.Mentions(stack, d.At().String()) }
		if strings.Contains(stack, "time.Sleep(") && slices.ContainsFunc(delays, atDelay) {
			return true
		}
	}
	return false
}

// probe is repeat, but starts again with -v if a hang may have hidden a failed assertion.
func (t *trial) probe(ctx context.Context, n int, limit time.Duration) []Outcome {
	outcomes := t.repeat(ctx, n, limit)
	isShown := slices.ContainsFunc(outcomes, func(o Outcome) bool { return o.Shows(t.Violation) })
	if isShown || t.flags != nil || !t.Violation.Assertion || !slices.ContainsFunc(outcomes, hasTimedOut) {
		return outcomes
	}
	t.flags = []string{"-v"}
	return t.repeat(ctx, n, limit)
}

// repeat runs the test n times, for at most the limit each. Real runs mostly wait, so they overlap
// if that is safe. A run that the remaining time cuts short is left out.
func (t *trial) repeat(ctx context.Context, n int, limit time.Duration) []Outcome {
	width := 1
	if t.Isolated {
		width = n
	}
	var all []Outcome
	for len(all) < n && t.left > 0 && ctx.Err() == nil {
		allowed := min(limit, t.left)
		outcomes := make([]Outcome, width)
		began := time.Now()
		var group sync.WaitGroup
		for i := range outcomes {
			group.Go(func() { outcomes[i] = t.binary.Run(ctx, allowed, t.flags...) })
		}
		group.Wait()
		t.left -= time.Since(began)
		if allowed < limit || ctx.Err() != nil {
			outcomes = slices.DeleteFunc(outcomes, hasTimedOut)
		}
		all = append(all, outcomes...)
	}
	return all
}
