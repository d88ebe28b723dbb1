package mutate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate/operators"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/mutation"
	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
)

// tests kills the mutants of one unit by the tests that testPackages selects. Each test first runs
// without a mutant, to measure its coverage and duration. A mutant then gets only the tests that
// cover it, quickest first, with -short.
type tests struct {
	scratch string  // folder
	all     []*test // the quickest first

	mutex    sync.Mutex
	passed   map[string]bool // groups of tests that pass without a mutant
	excluded []*test         // tests that fail without one
	failing  []string        // their failures
}

// test is one function of a test program.
type test struct {
	name, folder string
	program      string // with the mutants
	covers       []bool // by statement: whether the test covers it
	elapsed      time.Duration
	cpu          time.Duration // independent of the machine's load
}

func (t *tests) prepare(ctx context.Context, source *operators.Source, say func(string)) error {
	t.passed = map[string]bool{}
	if err := os.MkdirAll(t.scratch, 0o700); err != nil {
		return err
	}
	selected, err := testPackages(source)
	if err != nil {
		return err
	}
	for i, pkg := range selected {
		say("building the tests of " + pkg.Path + " with the mutants")
		program := filepath.Join(t.scratch, fmt.Sprintf("%s%d.exe", path.Base(pkg.Path), i))
		target := rewrite.Target{Package: pkg.Path, Test: true, Output: program, Watched: true}
		if usesSimtest(ctx, source.Root, pkg.Path) {
			target.Go = overlay.Compile
		}
		if err := source.Build(ctx, target); err != nil {
			return err
		}
		say("running each test of " + pkg.Path + " for a baseline")
		found, err := t.baseline(ctx, source, pkg, program)
		if err != nil {
			return err
		}
		t.all = append(t.all, found...)
	}
	slices.SortStableFunc(t.all, func(a, b *test) int { return cmp.Compare(a.elapsed, b.elapsed) })
	return nil
}

// usesSimtest reports whether a package's tests need the deterministic runtime.
func usesSimtest(ctx context.Context, root, name string) bool {
	list := exec.CommandContext(ctx, "go", "list", "-test", "-deps", name)
	list.Dir = root
	out, _ := list.Output() // the build reports a broken package
	return slices.Contains(strings.Fields(string(out)), module+"simtest")
}

// baseline runs each test of a package alone, and records the statements that it covers.
func (t *tests) baseline(
	ctx context.Context, source *operators.Source, pkg operators.Package, program string,
) (found []*test, err error) {
	folder := filepath.Join(source.Root, filepath.FromSlash(pkg.Folder))
	list := exec.CommandContext(ctx, program, "-test.list=.")
	list.Dir = folder
	names, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("the tests of %s cannot be listed: %w", pkg.Path, err)
	}
	for _, name := range strings.Fields(string(names)) {
		if !strings.HasPrefix(name, "Benchmark") {
			found = append(found, &test{name: name, folder: folder, program: program, covers: make([]bool, len(source.Statements))})
		}
	}
	err = explore.Each(len(found), func(i int) error {
		one := found[i]
		marks := fmt.Sprintf("%s.%d", program, i)
		run := one.command(ctx, operators.Watch, "-test.run=^"+one.name+"$")
		run.Env = append(run.Env, rewrite.MarksFile+"="+marks)
		began := time.Now()
		if _, err := run.CombinedOutput(); err != nil {
			_, err := t.passes(ctx, found[i:i+1], baselineTimeout)
			return err
		}
		one.elapsed = time.Since(began) // tests may sleep
		one.cpu = run.ProcessState.UserTime() + run.ProcessState.SystemTime()
		numbers, err := rewrite.ReadMarks(marks)
		for _, n := range numbers {
			one.covers[n] = true
		}
		return err
	})
	return found, err
}

// baselineTimeout is the timeout of a test without a mutant.
const baselineTimeout = 10 * time.Minute

// command runs the test's program. Tests are short and many, so garbage is collected seldom.
func (t *test) command(ctx context.Context, mutant string, args ...string) *exec.Cmd {
	command := mutation.Command(ctx, t.program, mutant, append([]string{"-test.short"}, args...)...)
	command.Dir, command.Env = t.folder, slices.Concat([]string{"GOGC=400"}, command.Env, []string{overlay.NoRebuild})
	return command
}

// firstGroupDuration is the total duration of the tests in the first process. It quadruples with
// each further process.
const firstGroupDuration = 300 * time.Millisecond

func (t *tests) try(ctx context.Context, one *operators.Mutant, budget time.Duration) (result trials.Result, err error) {
	began := time.Now()
	defer func() { result.Seconds = time.Since(began).Seconds() }()
	covering := slices.DeleteFunc(slices.Clone(t.all), func(pkg *test) bool { return !pkg.covers[one.Statement] })
	result.Reached = len(covering)
	spent := time.Duration(0)
	for limit := firstGroupDuration; len(covering) > 0; limit *= 4 {
		group, took, cpu := covering[:1], covering[0].elapsed, covering[0].cpu
		for _, next := range covering[1:] {
			if next.program != group[0].program || took+next.elapsed > limit {
				break
			}
			group, took, cpu = covering[:len(group)+1], took+next.elapsed, cpu+next.cpu
		}
		covering = covering[len(group):]
		if result.Cut = spent > testBudgetFactor*budget; result.Cut {
			return result, nil
		}
		result.Trials += len(group)
		found, by, err := t.tryGroup(ctx, one.Name, group, max(budget, timeoutFactor*took))
		if found != "" {
			result.Found, result.By = found, by
		}
		if err != nil || found != "" && found != goldenDiffers {
			return result, err
		}
		if found == goldenDiffers { // a real assertion may kill it too
			name, _, _ := strings.Cut(by, "/")
			rest := slices.DeleteFunc(slices.Clone(group), func(one *test) bool { return one.name == name })
			if len(rest) < len(group) {
				covering, result.Trials = append(rest, covering...), result.Trials-len(rest)
				continue
			}
		}
		spent += cpu // as in the baseline
	}
	return result, nil
}

// tryGroup runs tests with the mutant, and returns the failure that the mutant caused.
func (t *tests) tryGroup(ctx context.Context, mutant string, group []*test, timeout time.Duration) (found, by string, err error) {
	for {
		group = slices.DeleteFunc(slices.Clone(group), t.isExcluded)
		if len(group) == 0 {
			return "", "", nil
		}
		found, by, err = t.run(ctx, mutant, group, timeout)
		if err != nil || found == "" {
			return found, by, err
		}
		passes, err := t.passes(ctx, group, timeout)
		if err != nil || passes {
			return found, by, err
		}
	}
}

// passes reports whether the tests pass in the same program without a mutant. One that fails is
// excluded: it may count allocations, or read its own source.
func (t *tests) passes(ctx context.Context, group []*test, timeout time.Duration) (bool, error) {
	key := group[0].program
	for _, one := range group {
		key += " " + one.name
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.passed[key] {
		return true, nil
	}
	found, by, err := t.run(ctx, "", group, timeout)
	if err != nil || found == "" {
		t.passed[key] = err == nil
		return true, err
	}
	by, _, _ = strings.Cut(by, "/")
	at := max(0, slices.IndexFunc(group, func(one *test) bool { return one.name == by }))
	t.excluded = append(t.excluded, group[at])
	t.failing = append(t.failing, fmt.Sprintf("%s of %s: %s", group[at].name, group[at].folder, found))
	return false, nil
}

func (t *tests) isExcluded(one *test) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return slices.Contains(t.excluded, one)
}

// testBudgetFactor scales the budget for tests. The slow ones run last, and few mutants get that
// far.
const testBudgetFactor = 3

// timeoutFactor is how much slower than their baseline tests may run under load.
const timeoutFactor = 5

const goldenDiffers = "a golden file differs"

// offersUpdate recognizes a golden-file test by its advice to rerun with -update.
var offersUpdate = regexp.MustCompile(`\s--?update\b`)

var failed = regexp.MustCompile(`(?m)^\s*--- FAIL: (\S+)`)

// run runs tests in one process with the mutant active, and returns the first failure.
func (t *tests) run(ctx context.Context, mutant string, group []*test, timeout time.Duration) (found, by string, err error) {
	names := make([]string, len(group))
	for i, one := range group {
		names[i] = one.name
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	run := group[0].command(limited, mutant, "-test.failfast", "-test.run=^("+strings.Join(names, "|")+")$")
	run.WaitDelay = time.Second // for children that keep its output open
	output, err := run.CombinedOutput()
	_, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case ctx.Err() != nil:
		return "", "", context.Cause(ctx)
	case limited.Err() != nil:
		return "the tests do not end", "a limit of time", nil
	case exited:
		if match := failed.FindSubmatch(output); match != nil {
			if offersUpdate.Match(output) {
				return goldenDiffers, string(match[1]), nil
			}
			return "a test fails", string(match[1]), nil
		}
		return err.Error(), "the tests", nil
	}
	return "", "", err
}
