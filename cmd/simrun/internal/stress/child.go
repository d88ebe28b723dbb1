package stress

// Running a test binary for one slice of a search.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// slice is one start of a test binary.
type slice struct {
	test *Test
	race bool
	// budget and patience are those of core.Request.
	budget, patience time.Duration
	cores            int
}

// child is a test binary with its request, which is in a folder of its own.
type child struct {
	*Config
	binary, dir, folder string
	request             core.Request
	// pattern selects the test in whose place the search runs.
	pattern string
	cores   int
}

// newChild writes the request. The caller removes the child's folder.
func (s *session) newChild(p *Package, binary string, request core.Request) (*child, error) {
	folder, err := os.MkdirTemp(s.folder, "")
	if err != nil {
		return nil, err
	}
	request.Output = filepath.Join(folder, "result.json")
	request.TempDir = os.Getenv("TMPDIR")
	encoded, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	c := &child{Config: s.Config, binary: binary, dir: p.Dir, folder: folder, request: request, cores: 1}
	return c, os.WriteFile(c.requestFile(), encoded, 0o600)
}

func (c *child) requestFile() string { return filepath.Join(c.folder, "request.json") }

func (c *child) command(ctx context.Context) *exec.Cmd {
	arguments := []string{"-test.run=" + c.pattern}
	for _, flag := range c.testFlags() {
		arguments = append(arguments, "-test."+flag[1:])
	}
	command := exec.CommandContext(ctx, c.binary, append(arguments, c.Args...)...)
	command.Dir = c.dir
	command.WaitDelay = time.Second
	command.Env = append(command.Environ(),
		core.Variable+"="+c.requestFile(),
		"GORACE="+raceOptions(),
		"TMPDIR="+c.folder, // a binary that is killed leaves its copies of files there
		fmt.Sprint("GOMAXPROCS=", c.cores),
		overlay.NoRebuild,
	)
	return command
}

// raceOptions keeps a binary with the race detector from sleeping for a second at its exit. The
// user's own options come later, and so prevail.
func raceOptions() string { return strings.TrimSpace("atexit_sleep_ms=0 " + os.Getenv("GORACE")) }

// list returns the top-level tests, fuzz tests and examples that --run and --skip select.
func (s *session) list(ctx context.Context, p *Package, binary string) ([]string, error) {
	c, err := s.newChild(p, binary, core.Request{List: true})
	if err != nil {
		return nil, err
	}
	defer removeAll(c.folder)
	c.pattern = s.Run
	out, err := c.command(ctx).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("the tests of %s do not start: %w\n%s", p.ImportPath, err, out)
	}
	var names []string
	for line := range strings.Lines(string(out)) {
		if name, ok := strings.CutPrefix(strings.TrimSpace(line), core.Listed); ok {
			names = append(names, name)
		}
	}
	return names, nil
}

// leastRaceRounds includes a round with random switches. If goroutines only take turns, each lock
// orders all their work, which hides a race such as one under a read lock.
const leastRaceRounds = 2

// request describes a slice to its binary.
func (s *session) request(job slice) core.Request {
	t := job.test
	r := core.Request{
		Options:      s.Options,
		Together:     t.membersFor(job.race),
		Shuffle:      t.Shuffle,
		State:        t.progress(job.race).state,
		Hints:        s.hints,
		Budget:       job.budget,
		ShrinkBudget: s.budget.forShrinking(),
		Patience:     job.patience,
		IsLast:       s.isLast(t),
		Command:      s.command(t, job.race),
		Pattern:      s.selecting(t),
		Pages:        s.Report != "" || s.Shard.Of > 0,
	}
	r.Once = t.Name == inOrderName && t.aim == nil
	if s.isGate && (s.Race || job.race) && !r.Once {
		r.LeastRounds = leastRaceRounds
	}
	r.Args = slices.Concat(s.Args, t.args)
	r.Keep = s.Keep && t.Package.Own // a dependency's folder is not the user's to change
	if strings.Contains(t.Name, "/") {
		r.Subtest = t.Name
		r.SharesPlans = t.Name == s.Focus.Test
	}
	if r.Target != nil && !s.hasFocus(t.Package) {
		target := *r.Target
		target.AnySubtest = true
		r.Target = &target
	}
	if t.aim != nil {
		r.Target = t.aim.target
		r.Hints = t.aim.hints
	}
	r.State.Know(t.knownLines())
	return r
}

// isLast reports whether go test would exit after a test.
func (s *session) isLast(t *Test) bool {
	selected := t.Package.selected
	last := selected[len(selected)-1]
	return s.Focus.Test != "" || slices.Contains(t.Members, last) || strings.HasPrefix(t.Name+"/", last+"/")
}

// runSlice runs a slice, and adds what it has found to the outcome.
func (s *session) runSlice(ctx, outer context.Context, job slice) (core.Result, error) {
	if ctx.Err() != nil {
		return core.Result{}, ctx.Err()
	}
	var request core.Request
	s.locked(func() { request = s.request(job) })
	began := time.Now()
	result, err := s.ask(ctx, job, request)
	if err != nil {
		return result, fmt.Errorf("%s: %w", job.test.FullName(), err)
	}
	s.locked(func() { s.add(outer, job, result, time.Since(began)) })
	return result, ctx.Err()
}

// ask runs a test binary under a supervisor. If the context ends first, the result has only what
// the binary has written down by then.
func (s *session) ask(ctx context.Context, job slice, request core.Request) (core.Result, error) {
	t := job.test
	binary := t.Package.binary
	if job.race {
		binary = t.Package.raceBinary
	}
	request.SharesVariables = t.Package.Standard
	c, err := s.newChild(t.Package, binary, request)
	if err != nil {
		return core.Result{}, err
	}
	defer removeAll(c.folder)
	c.pattern = request.Pattern
	if t.Members != nil {
		c.pattern = shell.RunPattern(request.Together[0])
	}
	if !t.Package.Standard { // the runs of a standard package share their variables
		c.cores = job.cores
	}
	if s.Debug {
		return c.debug(context.WithoutCancel(ctx)) // Ctrl-C is for the debugger
	}

	limited, cancel := context.WithTimeout(ctx, request.Budget+request.ShrinkBudget+s.timeout())
	defer cancel()
	var out bytes.Buffer
	status, err := worker.Supervise(&out, func([]string) *exec.Cmd {
		command := c.command(limited)
		command.Stdout = &out
		command.Stderr = &out
		return command
	})
	result, written := c.result()
	switch {
	case result.Error != "":
		return result, errors.New(result.Error)
	case written, ctx.Err() != nil:
		return result, nil
	case limited.Err() != nil:
		return unfinished("its runs took over %v of real time (--timeout)", s.Timeout), nil
	case err != nil:
		return result, err
	}
	return unfinished("the simulation ended with exit status %d: %s", status, crashOf(out.Bytes())), nil
}

// unfinished is the result of a binary that has ended without writing one.
func unfinished(format string, values ...any) core.Result {
	return core.Result{Status: core.Refused, Unfinished: true, Reason: fmt.Sprintf(format, values...)}
}

func (c *child) result() (result core.Result, written bool) {
	text, err := os.ReadFile(c.request.Output)
	if err != nil || json.Unmarshal(text, &result) != nil {
		return core.Result{}, false
	}
	return result, true
}

// debug runs the binary under Delve, on the user's terminal.
func (c *child) debug(ctx context.Context) (core.Result, error) {
	debugger, err := exec.LookPath("dlv")
	if err != nil {
		return core.Result{}, fmt.Errorf("--delve: %w; install it with: go install github.com/go-delve/delve/cmd/dlv@latest", err)
	}
	command := c.command(ctx)
	command.Path = debugger
	command.Args = append([]string{"dlv", "exec", c.binary, "--allow-non-terminal-interactive", "--"}, command.Args[1:]...)
	command.Stdin = os.Stdin
	command.Stdout = os.Stdout
	command.Stderr = os.Stderr
	if err := command.Run(); err != nil {
		return core.Result{}, err
	}
	result, written := c.result()
	if !written {
		return core.Result{Status: core.SkippedItself, Reason: "the debugger ended the run"}, nil
	}
	return result, nil
}

var crashLine = regexp.MustCompile(`(?m)^(panic|fatal error): .*`)

func crashOf(output []byte) string {
	if line := crashLine.Find(output); line != nil {
		return string(line)
	}
	first, _, _ := strings.Cut(strings.TrimSpace(string(output)), "\n")
	return first
}
