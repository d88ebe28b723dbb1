package worker

// Asking a fresh process. It runs the test from its start, up to the search that is asked for.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// These variables are set only for a fresh process.
const (
	questionVariable = "FENCEPOST_FRESH_QUESTION" // the file of the question
	askerVariable    = "FENCEPOST_FRESH_ASKER"    // the pid of the process that asks
	patternVariable  = "FENCEPOST_FRESH_PATTERN"
)

// How the test binary was started. A test may change all three.
var (
	startArgs        = slices.Clone(os.Args)
	startEnvironment = os.Environ()
	startFolder, _   = os.Getwd()
)

// question is the file of the question for this process, or "".
var question = ownQuestion()

// ownQuestion ignores the variables in a child of a fresh process, which inherits them.
func ownQuestion() string {
	if asker := os.Getenv(askerVariable); asker == "" || asker != strconv.Itoa(os.Getppid()) {
		return ""
	}
	return os.Getenv(questionVariable)
}

// AskedPattern returns, in a fresh process, the -test.run of the process that asks.
func AskedPattern() string { return os.Getenv(patternVariable) }

// Replaying reports whether this is a fresh process.
func Replaying() bool { return question != "" }

// RunsOnly reports whether -test.run selects exactly the named test.
func RunsOnly(test string) bool {
	pattern, _ := flagValue(startArgs[1:], "test.run")
	return pattern == shell.RunPattern(test)
}

// AfterTests calls f when this process exits, and so after the teardown in TestMain. A fresh
// process that starts then cannot disturb a test.
func AfterTests(f func()) { hooks.Runtime.AtExit(f) }

// Callers returns the lines on the caller's stack, which are the same in a fresh process.
func Callers() string {
	counters := make([]uintptr, 64)
	frames := runtime.CallersFrames(counters[:runtime.Callers(2, counters)])
	var lines strings.Builder
	for {
		frame, more := frames.Next()
		fmt.Fprintf(&lines, "%s:%d\n", frame.File, frame.Line)
		if !more {
			return lines.String()
		}
	}
}

func self(args ...string) *exec.Cmd {
	program, err := os.Executable()
	if err != nil {
		program = startArgs[0]
	}
	env := slices.DeleteFunc(slices.Clone(startEnvironment), func(v string) bool {
		return strings.HasPrefix(v, folderVariable+"=") || strings.HasPrefix(v, takeoverVariable+"=")
	})
	return &exec.Cmd{Path: program, Args: append([]string{startArgs[0]}, args...), Env: env, Dir: startFolder}
}

// Ask runs a test in a fresh process, and returns each reply that the test gives there. With an
// error there are none, or only those that preceded the time limit.
func Ask[Q, R any](test string, q Q, limit time.Duration) (replies []R, err error) {
	folder, err := os.MkdirTemp("", "fencepost-replay-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "question")
	encoded, err := json.Marshal(q)
	if err = errors.Join(err, os.WriteFile(path, encoded, 0o600)); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	command := freshCommand(ctx, test, path)
	defer dieWithParent(command)()
	ended := command.Run()
	encoded, _ = os.ReadFile(path + ".replies") // it is missing if there are none
	for line := range bytes.Lines(encoded) {
		var reply R
		if json.Unmarshal(line, &reply) == nil { // a kill may have cut the last one off
			replies = append(replies, reply)
		}
	}
	switch {
	case ctx.Err() != nil:
		return replies, fmt.Errorf("it took over %v", limit.Round(time.Second))
	case len(replies) > 0:
		return replies, nil
	case ended != nil:
		return nil, fmt.Errorf("run alone, the test ends with %w before this search", ended)
	default:
		return nil, errors.New("run alone, the test does not reach this search")
	}
}

func freshCommand(ctx context.Context, test, question string) *exec.Cmd {
	// These flags write files that belong to this process, or run more than the test.
	args := withoutFlags(startArgs[1:], "test.run", "test.count", "test.cpu", "test.bench", "test.testlogfile", "test.gocoverdir",
		"test.coverprofile", "test.cpuprofile", "test.memprofile", "test.blockprofile", "test.mutexprofile", "test.trace")
	pattern, _ := flagValue(startArgs[1:], "test.run")
	template := self(append([]string{"-test.run=" + shell.RunPattern(test)}, args...)...)
	command := exec.CommandContext(ctx, template.Path)
	command.Args = template.Args
	command.Dir = template.Dir
	command.Env = append(template.Env,
		questionVariable+"="+question, askerVariable+"="+strconv.Itoa(os.Getpid()), patternVariable+"="+pattern)
	return command
}

// Question returns what this fresh process is asked.
func Question[Q any]() (q Q, err error) {
	encoded, err := os.ReadFile(question)
	if err != nil {
		return q, err
	}
	err = json.Unmarshal(encoded, &q)
	return q, err
}

// Reply adds to the replies of this fresh process.
func Reply[R any](reply R) error {
	file, err := os.OpenFile(question+".replies", os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(file).Encode(reply), file.Close())
}

// flagAt returns the name of the flag that begins the arguments, its value, and how many they take.
// The flags that matter here all have a value.
func flagAt(args []string) (name, value string, count int) {
	name, value, inline := strings.Cut(strings.TrimLeft(args[0], "-"), "=")
	if !strings.HasPrefix(args[0], "-") {
		return "", "", 1
	} else if inline || len(args) == 1 {
		return name, value, 1
	}
	return name, args[1], 2
}

func flagValue(args []string, wanted string) (last string, set bool) {
	for i := range args {
		if name, value, _ := flagAt(args[i:]); name == wanted && value != "" {
			last, set = value, true
		}
	}
	return last, set
}

func withoutFlags(args []string, names ...string) (rest []string) {
	for len(args) > 0 {
		if name, _, count := flagAt(args); slices.Contains(names, name) {
			args = args[count:]
		} else {
			rest, args = append(rest, args[0]), args[1:]
		}
	}
	return rest
}
