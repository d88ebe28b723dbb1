package stress

// Running a test binary.

import (
	"bytes"
	"cmp"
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
	"github.com/fencepost-sim/fencepost/internal/core/runtime/worker"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// command returns the test's binary, with a request or core.Off.
func (c *Config) command(ctx context.Context, t *Test, binary, request string, flags ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, binary, append(flags, fmt.Sprint("-test.short=", c.Short), "-test.skip="+c.Skip)...)
	command.Args = append(command.Args, c.Args...)
	command.Dir, command.WaitDelay = t.Dir, time.Second
	// A module for Go 1.22 or older would get timers that virtual time cannot serve.
	debug := strings.TrimPrefix(os.Getenv("GODEBUG")+",asynctimerchan=0", ",")
	command.Env = append(command.Environ(), core.Variable+"="+request, "GODEBUG="+debug, overlay.NoRebuild)
	return command
}

// list returns the top-level tests and the examples that --run and --skip select.
func (c *Config) list(ctx context.Context, t *Test) (names []string, err error) {
	request, _ := json.Marshal(core.Request{List: true}) // it has only numbers and strings
	out, err := c.command(ctx, t, t.binary.path, string(request), "-test.run="+c.Run).CombinedOutput()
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

// selecting returns the pattern that selects the test, and those of its subtests that --run names.
func (c *Config) selecting(t *Test) string {
	if t.together != nil {
		return shell.RunPattern(t.together...)
	}
	var patterns []string
	for _, subtests := range c.subtestPattern(t.Name) {
		patterns = append(patterns, shell.RunPattern(t.Name)+"/"+subtests)
	}
	return cmp.Or(strings.Join(patterns, "|"), shell.RunPattern(t.Name))
}

// subtestPattern returns what the alternatives of --run ask of a test's subtests, or nil for all.
func (c *Config) subtestPattern(test string) (patterns []string) {
	for _, alternative := range splitPattern(c.Run, '|') {
		levels := splitPattern(alternative, '/')
		if matches, _ := regexp.MatchString(levels[0], test); matches && len(levels) == 1 { // it was checked
			return nil
		} else if matches {
			patterns = append(patterns, strings.Join(levels[1:], "/"))
		}
	}
	return patterns
}

// splitPattern splits a pattern as package testing does: not in brackets, nor after a backslash.
func splitPattern(pattern string, separator byte) (parts []string) {
	start, brackets, parentheses := 0, 0, 0
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\':
			i++
		case c == '[':
			brackets++
		case c == ']':
			brackets = max(0, brackets-1)
		case brackets > 0:
		case c == '(':
			parentheses++
		case c == ')':
			parentheses--
		case c == separator && parentheses == 0:
			parts, start = append(parts, pattern[start:i]), i+1
		}
	}
	return append(parts, pattern[start:])
}

// search goes on with the search of a test, in a supervised process.
func (s *session) search(ctx context.Context, t *Test, share time.Duration, cores int, race bool) error {
	began, request, binary, selected := time.Now(), s.Request, t.binary.path, s.selecting(t)
	defer func() { t.Took += time.Since(began) }()
	if race {
		binary = t.binary.racePath
	}
	if t.together != nil {
		selected = shell.RunPattern(t.together[0])
	} else if strings.Contains(t.Name, "/") {
		request.Subtest = t.Name
	}
	if t.Standard {
		cores = 1 // its runs share their variables
	}
	output, err := os.MkdirTemp(s.folder, "result-")
	if err != nil {
		return err
	}
	request.Budget, request.Command, request.Output = share, s.commandLine(t, race), filepath.Join(output, "result.json")
	request.FirstRound, request.Together = t.Rounds, t.together
	request.Keep = s.Keep && t.Own      // a dependency's folder is not the user's to change
	encoded, _ := json.Marshal(request) // it has only numbers and strings
	limited, cancel := context.WithTimeout(ctx, share+s.Timeout)
	defer cancel()
	if s.Debug {
		limited = context.WithoutCancel(ctx) // Ctrl-C is for the debugger
	}
	var out bytes.Buffer
	next := func([]string) *exec.Cmd {
		command := s.command(limited, t, binary, string(encoded), "-test.run="+selected)
		command.Env, command.Stdout, command.Stderr = append(command.Env, fmt.Sprint("GOMAXPROCS=", cores)), &out, &out
		return command
	}
	status := 0
	if s.Debug {
		err = debug(next(nil))
	} else if status, err = worker.Supervise(&out, next); ctx.Err() != nil {
		return errInterrupted
	}
	var r core.Result
	switch text, missing := os.ReadFile(request.Output); {
	case limited.Err() != nil && missing != nil:
		r.Class, r.Reason = core.NotSimulated, fmt.Sprintf("its runs took over %v of real time (--timeout)", s.Timeout)
	case err != nil:
		return err
	case missing == nil && json.Unmarshal(text, &r) == nil:
	case s.Debug:
		r.Class, r.Reason = core.Skipped, "the debugger ended the run"
	default:
		r.Class, r.Reason = core.NotSimulated, fmt.Sprintf("the simulation ended with exit status %d: %s", status, crashOf(out.Bytes()))
	}
	if r.Error != "" {
		return errors.New(r.Error)
	}
	if r.Kept != "" {
		r.Kept = filepath.Join(t.Dir, r.Kept)
	}
	t.add(r, race)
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

// commandLine selects the test, with the flags that change its runs or their verdict.
func (c *Config) commandLine(t *Test, race bool) string {
	words := append(append([]string{"stress", t.ImportPath}, c.buildFlags(race)...), "-run", c.selecting(t))
	if t.together != nil {
		words = append(words, "--together")
	}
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
