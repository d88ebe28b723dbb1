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

	"golang.org/x/tools/go/packages"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/mutate/operators"
	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/explore/trials"
	"github.com/fencepost-sim/fencepost/internal/mutation/rewrite"
	"github.com/fencepost-sim/fencepost/internal/runtime/overlay"
)

// tests judges the mistakes in one package by tests: its own, and those of the folders right above
// and below that import it. Where there are none, by those of neighbours that import it, and else
// of all packages that do. Each test runs once without a mistake, so that it is known which
// statements it reaches and how long it takes; for a mistake only those run that reach it, the
// quick ones first. They run with -short.
type tests struct {
	scratch string // folder
	tested  operators.Package
	all     []*test // the quickest first

	mutex   sync.Mutex
	passed  map[string]bool // tests that pass in the program with all mistakes, if it has none; looked up only
	unfair  []*test         // those that do not
	failing []string        // what they say
}

// test is one function of a test program.
type test struct {
	name, folder string
	program      string // with the mistakes
	ran          []bool // whether it reaches a statement
	takes        time.Duration
	works        time.Duration // of the processor, which does not depend on what else the machine does
}

func (t *tests) prepare(ctx context.Context, source *operators.Source, say func(string)) error {
	t.tested, t.passed = source.Packages[0], map[string]bool{}
	if err := os.MkdirAll(t.scratch, 0o700); err != nil {
		return err
	}
	judges, err := t.judges(source.Root)
	if err != nil {
		return err
	}
	for i, judge := range judges {
		say("building the tests of " + judge.Path + " with the mutants")
		program := filepath.Join(t.scratch, fmt.Sprintf("%s%d.exe", path.Base(t.tested.Path), i))
		target := rewrite.Target{Package: judge.Path, Test: true, Output: program, Watched: true}
		if usesSimtest(ctx, source.Root, judge.Path) {
			target.Go = overlay.Compile
		}
		if err := source.Build(ctx, target); err != nil {
			return err
		}
		say("running each test of " + judge.Path + " for a baseline")
		found, err := t.survey(ctx, source, judge, program)
		if err != nil {
			return err
		}
		t.all = append(t.all, found...)
	}
	slices.SortStableFunc(t.all, func(a, b *test) int { return cmp.Compare(a.takes, b.takes) })
	return nil
}

// usesSimtest reports whether a package's tests need the deterministic runtime.
func usesSimtest(ctx context.Context, root, name string) bool {
	list := exec.CommandContext(ctx, "go", "list", "-test", "-deps", name)
	list.Dir = root
	out, _ := list.Output() // the build reports a broken package
	return slices.Contains(strings.Fields(string(out)), module+"simtest")
}

// judges are the packages whose tests are asked.
func (t *tests) judges(root string) (judges []operators.Package, err error) {
	loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedFiles | packages.NeedImports | packages.NeedForTest, Dir: root, Tests: true}, "./...")
	if err != nil {
		return nil, err
	}
	importing := map[string]bool{} // looked up only; tests from outside a package count as its own
	for _, p := range loaded {
		if p.Imports[t.tested.Path] != nil {
			importing[cmp.Or(p.ForTest, p.PkgPath)] = true
		}
	}
	above := path.Dir(t.tested.Folder)
	var neighbours, others []operators.Package
	for _, p := range loaded {
		if p.ForTest == "" || !slices.ContainsFunc(p.GoFiles, isTest) {
			continue
		}
		judge := operators.Package{Path: p.ForTest}
		if folder, err := filepath.Rel(root, p.Dir); err == nil {
			judge.Folder = filepath.ToSlash(folder)
		}
		imports := importing[judge.Path]
		switch {
		case judge.Path == t.tested.Path, imports && (judge.Folder == above || path.Dir(judge.Folder) == t.tested.Folder):
			judges = append(judges, judge)
		case imports && strings.HasPrefix(judge.Folder, above+"/"):
			neighbours = append(neighbours, judge)
		case imports:
			others = append(others, judge)
		}
	}
	for _, further := range [][]operators.Package{neighbours, others} {
		if len(judges) == 0 {
			judges = further
		}
	}
	seen := map[operators.Package]bool{} // a package can have tests inside and outside
	return slices.DeleteFunc(judges, func(p operators.Package) bool {
		known := seen[p]
		seen[p] = true
		return known
	}), nil
}

func isTest(file string) bool { return strings.HasSuffix(file, "_test.go") }

// survey runs each test of a package by itself, and notes which statements it reaches.
func (t *tests) survey(ctx context.Context, source *operators.Source, judge operators.Package, program string) (found []*test, err error) {
	folder := filepath.Join(source.Root, filepath.FromSlash(judge.Folder))
	list := exec.CommandContext(ctx, program, "-test.list=.")
	list.Dir = folder
	names, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("the tests of %s cannot be listed: %w", judge.Path, err)
	}
	for _, name := range strings.Fields(string(names)) {
		if !strings.HasPrefix(name, "Benchmark") {
			found = append(found, &test{name: name, folder: folder, program: program, ran: make([]bool, len(source.Statements))})
		}
	}
	err = explore.Each(len(found), func(i int) error {
		one := found[i]
		marks := fmt.Sprintf("%s.%d", program, i)
		run := exec.CommandContext(ctx, program, "-test.short", "-test.run=^"+one.name+"$")
		run.Dir, run.Env = folder, append(frugal(), rewrite.Switch+"="+operators.Watch, rewrite.MarksFile+"="+marks)
		began := time.Now()
		if _, err := run.CombinedOutput(); err != nil {
			_, err := t.passes(ctx, found[i:i+1], patience)
			return err
		}
		one.takes = time.Since(began) // there are tests that wait
		one.works = run.ProcessState.UserTime() + run.ProcessState.SystemTime()
		numbers, err := rewrite.ReadMarks(marks)
		for _, n := range numbers {
			one.ran[n] = true
		}
		return err
	})
	return found, err
}

// patience is how long a test may take without a mistake.
const patience = 10 * time.Minute

// frugal is the environment, in which garbage is collected seldom: tests are short, and there are
// many.
func frugal() []string {
	return slices.Concat([]string{"GOGC=400"}, os.Environ(), []string{overlay.NoRebuild})
}

// atOnce is how long the first tests take together that run in one process; each further process
// takes several times as long.
const atOnce = 300 * time.Millisecond

func (t *tests) try(ctx context.Context, one *operators.Mistake, budget time.Duration) (result trials.Result, err error) {
	began := time.Now()
	defer func() { result.Seconds = time.Since(began).Seconds() }()
	reaching := slices.DeleteFunc(slices.Clone(t.all), func(judge *test) bool { return !judge.ran[one.Statement] })
	result.Reached = len(reaching)
	spent := time.Duration(0)
	for limit := atOnce; len(reaching) > 0; limit *= 4 {
		group, took, works := reaching[:1], reaching[0].takes, reaching[0].works
		for _, next := range reaching[1:] {
			if next.program != group[0].program || took+next.takes > limit {
				break
			}
			group, took, works = reaching[:len(group)+1], took+next.takes, works+next.works
		}
		reaching = reaching[len(group):]
		if result.Cut = spent > forTests*budget; result.Cut {
			return result, nil
		}
		result.Trials += len(group)
		found, by, err := t.ask(ctx, one.Name, group, max(budget, slower*took))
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
				reaching, result.Trials = append(rest, reaching...), result.Trials-len(rest)
				continue
			}
		}
		spent += works // as without a mistake
	}
	return result, nil
}

// ask runs tests with the mistake, and tells what failed because of it.
func (t *tests) ask(ctx context.Context, mistake string, group []*test, patience time.Duration) (found, by string, err error) {
	for {
		group = slices.DeleteFunc(slices.Clone(group), t.isUnfair)
		if len(group) == 0 {
			return "", "", nil
		}
		found, by, err = t.run(ctx, mistake, group, patience)
		if err != nil || found == "" {
			return found, by, err
		}
		passes, err := t.passes(ctx, group, patience)
		if err != nil || passes {
			return found, by, err
		}
	}
}

// passes tells whether the tests pass without a mistake in the same program. If not, the one that
// fails is unfair: it counts what the program allocates, say, or looks at its own source.
func (t *tests) passes(ctx context.Context, group []*test, patience time.Duration) (bool, error) {
	key := group[0].program
	for _, one := range group {
		key += " " + one.name
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if t.passed[key] {
		return true, nil
	}
	found, by, err := t.run(ctx, "", group, patience)
	if err != nil || found == "" {
		t.passed[key] = err == nil
		return true, err
	}
	by, _, _ = strings.Cut(by, "/")
	at := max(0, slices.IndexFunc(group, func(one *test) bool { return one.name == by }))
	t.unfair = append(t.unfair, group[at])
	t.failing = append(t.failing, fmt.Sprintf("%s of %s: %s", group[at].name, group[at].folder, found))
	return false, nil
}

func (t *tests) isUnfair(one *test) bool {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	return slices.Contains(t.unfair, one)
}

// forTests is how many times as long as simulated runs tests may take: the slow ones come last, and
// few mistakes get that far.
const forTests = 3

// slower is how many times as long as without a mistake tests may take, beside others.
const slower = 5

const goldenDiffers = "a golden file differs"

// offersUpdate recognizes a golden-file test by its advice to rerun with -update.
var offersUpdate = regexp.MustCompile(`\s--?update\b`)

var failed = regexp.MustCompile(`(?m)^\s*--- FAIL: (\S+)`)

// run runs tests in one process that has the mistake, and tells what failed.
func (t *tests) run(ctx context.Context, mistake string, group []*test, patience time.Duration) (found, by string, err error) {
	names := make([]string, len(group))
	for i, one := range group {
		names[i] = one.name
	}
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	run := exec.CommandContext(limited, group[0].program, "-test.short", "-test.failfast", "-test.run=^("+strings.Join(names, "|")+")$")
	run.Dir = group[0].folder
	run.Env = append(frugal(), rewrite.Switch+"="+mistake)
	run.WaitDelay = time.Second // for children that keep its output open
	said, err := run.CombinedOutput()
	ended := (*exec.ExitError)(nil)
	switch {
	case ctx.Err() != nil:
		return "", "", context.Cause(ctx)
	case limited.Err() != nil:
		return "the tests do not end", "a limit of time", nil
	case errors.As(err, &ended):
		if match := failed.FindSubmatch(said); match != nil {
			if offersUpdate.Match(said) {
				return goldenDiffers, string(match[1]), nil
			}
			return "a test fails", string(match[1]), nil
		}
		return err.Error(), "the tests", nil
	}
	return "", "", err
}
