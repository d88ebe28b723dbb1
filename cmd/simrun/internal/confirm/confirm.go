// Package confirm repeats a finding of simrun stress on the stock Go runtime. It turns the switches
// of the finding into sleeps, applies them by a build overlay, and runs the real test. That shows
// that the failure can happen, and gives a reproducer that needs nothing of Fencepost.
package confirm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// Finding is a failure of a test.
type Finding struct {
	ImportPath, Dir string
	BuildFlags      []string // of the go command
	TestFlags       []string // select the test, as for go test: -run=X
	Args            []string // the test's own
	Violation       finding.Violation
	Story           finding.Story
}

// runs is how often the test runs with one set of delays, and without any.
const runs = 5

// Result says whether a finding has occurred on the stock runtime.
type Result struct {
	Failed int    // of the runs
	Why    string `json:",omitempty"` // it was not confirmed
	// Patch is empty if the test needs no delay to fail. It applies in the root of Patched.
	Patch           string `json:",omitempty"`
	Tested, Patched Module `json:"-"`
	Command         string `json:",omitempty"`
	local           []string
}

// Confirmed reports whether any run has failed as in the simulation. r may be nil.
func (r *Result) Confirmed() bool { return r != nil && r.Failed > 0 }

func (r *Result) String() string {
	switch {
	case !r.Confirmed():
		return "not confirmed: " + r.Why
	case r.Patch == "":
		return fmt.Sprintf("confirmed with the stock Go runtime, %d of %d runs, without any delay", r.Failed, runs)
	}
	return fmt.Sprintf("confirmed with the stock Go runtime, %d of %d runs", r.Failed, runs)
}

// trial is the confirmation of one finding.
type trial struct {
	Finding
	project
	folder  string
	timeout time.Duration // of a run
}

// Run takes about the given time, besides the first build of the test.
func Run(ctx context.Context, f Finding, limit time.Duration) *Result {
	r := &Result{}
	if err := r.confirm(ctx, f, limit); ctx.Err() != nil && !r.Confirmed() {
		r.Why = "it was interrupted"
	} else if err != nil && !r.Confirmed() {
		r.Why = r.withoutLocalPaths(err.Error())
	}
	return r
}

func (r *Result) confirm(ctx context.Context, f Finding, limit time.Duration) (err error) {
	t := &trial{Finding: f, timeout: limit / runs}
	if t.project, err = loadProject(ctx, f); err != nil {
		return err
	}
	if t.folder, err = os.MkdirTemp("", "fencepost-confirm-"); err != nil {
		return err
	}
	defer os.RemoveAll(t.folder)
	r.Tested = t.modules[f.Dir]
	r.Command, r.local = t.command(), []string{r.Tested.Dir, t.folder, t.GOMODCACHE, t.GOROOT, filepath.Dir(t.GOMOD)}
	if err := t.build(ctx, nil); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	began := time.Now()
	same, other := t.repeat(ctx, runs)
	if r.Failed = same; same > 0 {
		return nil
	} else if ctx.Err() != nil {
		return errors.New("the test is too slow for --timeout")
	} else if other > runs/2 { // a test may also be flaky for another reason
		return fmt.Errorf("without delays, it fails in another way or times out in %d of %d runs", other, runs)
	}
	usual := time.Since(began) / runs
	t.timeout = 3*time.Second + 2*usual
	for _, h := range f.Story.Holds {
		t.timeout += 2 * h.Span
	}
	problem := errors.New("no delay at its lines has made the test fail in that way")
	for _, delays := range attempts(f.Story.Holds) {
		if err := r.try(ctx, t, delays); ctx.Err() != nil {
			return fmt.Errorf("the time of %v is spent (--timeout)", limit.Round(time.Second))
		} else if err != nil {
			return err
		} else if r.Failed >= runs-1 {
			break
		}
	}
	return problem
}

// try keeps the delays if they fail the test more often than the best so far.
func (r *Result) try(ctx context.Context, t *trial, delays []delay) error {
	files, err := edited(delays)
	if err != nil {
		return err
	}
	module, err := t.moduleOf(files)
	if err != nil {
		return err
	}
	overlaid, err := t.outsideCache(files, module, t.folder)
	if err = errors.Join(err, t.build(ctx, overlaid)); err != nil {
		return err
	}
	if same, _ := t.repeat(ctx, 2); same > r.Failed {
		r.Failed, r.Patch, r.Patched = same, files.patch(module.Dir), module
	}
	return nil
}

// attempts returns sets of delays. Real goroutines visit a line in another order than simulated
// ones, so most sets delay every visit, up to a bound that keeps the test within its timeouts.
func attempts(holds []finding.Hold) (all [][]delay) {
	const short, long = 2 * time.Millisecond, 25 * time.Millisecond
	type shape struct {
		span, step time.Duration // of the first hold, and added for each later one
		visits     int           // 0 for only that of the simulation
		pauses     bool          // the holds in which time has passed get that time
	}
	for _, s := range []shape{
		{short, 0, 500, true}, {long, 0, 0, true}, {long, 0, 40, false}, {short, 0, 500, false},
		{short, long, 0, true}, {3 * long, -long / 2, 0, true}, {short, 2 * short, 200, true},
	} {
		var delays []delay
		for i, h := range holds {
			d := delay{h, 1, s.visits, max(short, s.span+time.Duration(i)*s.step)}
			if h.Span > finding.MereSwitch && !s.pauses {
				continue
			} else if h.Span > finding.MereSwitch || s.visits == 0 {
				d.first, d.last, d.span = max(1, h.Hit), max(1, h.Hit), d.span+h.Span*time.Duration(11+5*len(all))/10
			}
			delays = append(delays, d)
		}
		same := func(other []delay) bool {
			return slices.EqualFunc(delays, other, func(a, b delay) bool { return a.first == b.first && a.last == b.last && a.span == b.span })
		}
		if len(delays) > 0 && !slices.ContainsFunc(all, same) {
			all = append(all, delays)
		}
	}
	return all
}

func (t *trial) binary() string { return filepath.Join(t.folder, "real.test") }

func (t *trial) build(ctx context.Context, files sources) error {
	arguments := append([]string{"test", "-c", "-vet=off", "-o", t.binary()}, t.BuildFlags...)
	if files != nil {
		path, err := files.overlay(t.folder)
		if err != nil {
			return err
		}
		arguments = append(arguments, "-overlay="+path)
	}
	_, err := goCommand(ctx, append(arguments, t.ImportPath)...)
	return err
}

// repeat counts the runs that fail as the simulation did, and those that fail otherwise. It gives
// up if none of the first few does.
func (t *trial) repeat(ctx context.Context, patience int) (same, other int) {
	flags := []string{fmt.Sprint("-test.timeout=", t.timeout)}
	for _, flag := range t.TestFlags {
		flags = append(flags, "-test."+flag[1:])
	}
	for i := 0; i < runs && (same > 0 || i < patience) && ctx.Err() == nil; i++ {
		command := exec.CommandContext(ctx, t.binary(), append(flags, t.Args...)...)
		command.Dir, command.WaitDelay = t.Dir, time.Second
		command.Env = append(command.Environ(), overlay.NoRebuild)
		if out, err := command.CombinedOutput(); err != nil && Shows(string(out), t.Violation) {
			same++
		} else if err != nil {
			other++
		}
	}
	return same, other
}

// Shows reports whether the output of a failed test has the violation's kind and line.
func Shows(output string, v finding.Violation) bool {
	hangs := strings.Contains(output, "panic: test timed out") || strings.Contains(output, "all goroutines are asleep")
	switch v.Property {
	case stress.NoRace:
		one, other, _ := strings.Cut(v.Site, " races with ")
		return strings.Contains(output, "WARNING: DATA RACE") && (finding.Mentions(output, one) || finding.Mentions(output, other))
	case stress.NoDeadlock, stress.Ends:
		return hangs && finding.Mentions(output, v.Site)
	case stress.NoPanic, stress.NoFatal:
		return !hangs && (strings.Contains(output, "panic: ") || strings.Contains(output, "fatal error: ")) && finding.Mentions(output, v.Site)
	case stress.Succeeds:
		return !hangs && !strings.Contains(output, "--- FAIL")
	}
	return strings.Contains(output, " "+v.Site+":")
}

// command returns the go test command that shows the failure, in any folder of the tested module.
func (t *trial) command() string {
	words := append([]string{"go", "test", t.ImportPath, "-count=1"}, t.BuildFlags...) // visits are counted once
	for _, flag := range t.TestFlags {
		words = append(words, strings.SplitN(flag, "=", 2)...)
	}
	if v := t.Violation.Property; v == stress.NoDeadlock || v == stress.Ends {
		words = append(words, "-timeout=30s")
	}
	return shell.Join(append(words, t.Args...)...)
}
