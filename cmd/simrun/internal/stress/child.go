package stress

// Running a test binary.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// command returns the test's binary, with a request or core.Off.
func (c *Config) command(ctx context.Context, t *Test, request string, flags ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, t.binary, append(flags, fmt.Sprint("-test.short=", c.Short), "-test.skip="+c.Skip)...)
	command.Args = append(command.Args, c.Args...)
	command.Dir, command.WaitDelay = t.Dir, time.Second
	// A module for Go 1.22 or older would get timers that virtual time cannot serve.
	debug := strings.TrimPrefix(os.Getenv("GODEBUG")+",asynctimerchan=0", ",")
	command.Env = append(command.Environ(), core.Variable+"="+request, "GODEBUG="+debug, overlay.NoRebuild)
	return command
}

// list returns the top-level tests that --run and --skip select.
func (c *Config) list(ctx context.Context, t *Test) (names []string, err error) {
	request, _ := json.Marshal(core.Request{List: true}) // it has only numbers and strings
	out, err := c.command(ctx, t, string(request), "-test.run="+c.Run).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("the tests of %s do not start: %w\n%s", t.ImportPath, err, out)
	}
	for line := range strings.Lines(string(out)) {
		if name, is := strings.CutPrefix(strings.TrimSpace(line), core.Listed); is {
			names = append(names, name)
		}
	}
	return names, nil
}

// selecting returns the flag that selects the test, and those of its subtests that --run names.
func (c *Config) selecting(t *Test) string {
	if _, subtests, has := strings.Cut(c.Run, "/"); has && !strings.Contains(c.Run, "|") {
		return shell.RunPattern(t.Name) + "/" + subtests
	}
	return shell.RunPattern(t.Name)
}

func (c *Config) search(ctx context.Context, t *Test, share time.Duration, cores int) error {
	began, request := time.Now(), c.Request
	defer func() { t.Took = time.Since(began) }()
	request.Budget, request.Command, request.Output = share, c.commandLine(t), t.binary+"."+t.Name+".json"
	request.Keep = c.Keep && t.Own // a dependency's folder is not the user's to change
	defer os.Remove(request.Output)
	encoded, _ := json.Marshal(request) // it has only numbers and strings
	limited, cancel := context.WithTimeout(ctx, share+c.Timeout)
	defer cancel()
	if c.Debug {
		limited = context.WithoutCancel(ctx) // Ctrl-C is for the debugger
	}
	command := c.command(limited, t, string(encoded), "-test.run="+c.selecting(t))
	if t.Standard {
		cores = 1 // its runs share their variables
	}
	command.Env = append(command.Env, fmt.Sprint("GOMAXPROCS=", cores))
	var out []byte
	var ended error
	if c.Debug {
		if err := debug(command); err != nil {
			return err
		}
	} else if out, ended = command.CombinedOutput(); ctx.Err() != nil {
		return errors.New("interrupted")
	}
	switch text, err := os.ReadFile(request.Output); {
	case err == nil && json.Unmarshal(text, &t.Result) == nil:
	case c.Debug:
		t.Class, t.Reason = core.Skipped, "the debugger ended the run"
	case limited.Err() != nil:
		t.Class, t.Reason = core.NotSimulated, fmt.Sprintf("its runs took over %v of real time (--timeout)", c.Timeout)
	default:
		t.Class, t.Reason = core.NotSimulated, fmt.Sprintf("the simulation ended with %v: %s", ended, crashOf(out))
	}
	if t.Error != "" {
		return errors.New(t.Error)
	}
	if t.Kept != "" {
		t.Kept = filepath.Join(t.Dir, t.Kept)
	}
	switch {
	case t.Class == core.AlwaysFails:
		c.compareWithGoTest(ctx, t)
	case t.Class == core.Fails && !c.Replay:
		return c.confirm(ctx, t)
	}
	return nil
}

// confirm replays a failure in a new process, as the user will. Within the search it may replay
// only because an earlier run has left something behind, such as a running tracer.
func (c *Config) confirm(ctx context.Context, t *Test) error {
	replay, again := *c, &Test{TestedPackage: t.TestedPackage, Name: t.Name, binary: t.binary}
	replay.Replay, replay.Seed, replay.Plan, replay.Report = true, t.Seed, t.Plan, ""
	if err := replay.search(ctx, again, c.Timeout, 1); err != nil || again.Class == core.Fails {
		return err
	}
	_, _ = os.Remove(t.Kept), os.Remove(t.Page) // there may be neither
	t.Result = core.Result{Class: core.NotSimulated, Runs: t.Runs, Reason: core.DoesNotReplay + t.Reason}
	return nil
}

// debug runs the command under Delve, on the user's terminal.
func debug(command *exec.Cmd) (err error) {
	if command.Path, err = exec.LookPath("dlv"); err != nil {
		return fmt.Errorf("--delve: %w; install it with: go install github.com/go-delve/delve/cmd/dlv@latest", err)
	}
	command.Args = append([]string{"dlv", "exec", command.Args[0], "--allow-non-terminal-interactive", "--"}, command.Args[1:]...)
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	return command.Run()
}

var crashLine = regexp.MustCompile(`(?m)^(panic|fatal error): .*`)

func crashOf(output []byte) string {
	if line := crashLine.Find(output); line != nil {
		return string(line)
	}
	first, _, _ := strings.Cut(strings.TrimSpace(string(output)), "\n")
	return first
}

// compareWithGoTest blames the simulation for a test that fails only there.
func (c *Config) compareWithGoTest(ctx context.Context, t *Test) {
	plain := c.command(ctx, t, core.Off, "-test.run="+c.selecting(t), fmt.Sprint("-test.timeout=", c.Timeout))
	if plain.Run() == nil {
		t.Class, t.Reason = core.NotSimulated, core.OnlyWhenSimulated+t.Reason
	} else {
		t.Class, t.Reason = core.Fails, t.Reason+" (it fails in go test too)"
	}
}

// commandLine selects the test, with the flags that change its runs or their verdict.
func (c *Config) commandLine(t *Test) string {
	words := append(append([]string{"stress", t.ImportPath}, c.buildFlags()...), "-run", c.selecting(t))
	if c.Short {
		words = append(words, "-short")
	}
	if c.Skip != "" {
		words = append(words, "-skip", c.Skip)
	}
	if c.Margin > 0 {
		words = append(words, "--margin", c.Margin.String())
	}
	for _, arg := range c.Args {
		words = append(words, "--arg="+arg)
	}
	return shell.Simrun(words...)
}
