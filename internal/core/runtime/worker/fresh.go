package worker

// Asking a fresh process. It runs the test from its start, up to the search that is asked for.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// FreshVariable turns fresh processes off if it is "off". In a fresh process it names the file of
// the question.
const FreshVariable = "FENCEPOST_FRESH_REPLAY"

// How the test binary was started. A test may change both.
var (
	startEnvironment = os.Environ()
	startFolder, _   = os.Getwd()
	question         = os.Getenv(FreshVariable)
)

const patternVariable = "FENCEPOST_FRESH_PATTERN"

// AskedPattern returns, in a fresh process, the -test.run of the process that asks.
func AskedPattern() string { return os.Getenv(patternVariable) }

// MayAsk reports whether fresh processes are to be started.
func MayAsk() bool { return question == "" && !debugged() }

// Replaying reports whether this is a fresh process.
func Replaying() bool { return question != "" && question != "off" }

func self(args ...string) *exec.Cmd {
	program, err := os.Executable()
	if err != nil {
		program = os.Args[0]
	}
	env := slices.DeleteFunc(slices.Clone(startEnvironment), func(v string) bool { return strings.HasPrefix(v, folderVariable+"=") })
	return &exec.Cmd{Path: program, Args: append([]string{os.Args[0]}, args...), Env: env, Dir: startFolder}
}

// Ask runs a test in a fresh process, in which it must call Answer.
func Ask[Question, Reply any](test string, q Question, limit time.Duration) (reply Reply, err error) {
	folder, err := os.MkdirTemp("", "fencepost-replay-")
	if err != nil {
		return reply, err
	}
	defer os.RemoveAll(folder)
	path := filepath.Join(folder, "question")
	encoded, err := json.Marshal(q)
	if err = errors.Join(err, os.WriteFile(path, encoded, 0o600)); err != nil {
		return reply, err
	}
	// These flags write files that belong to this process, or run more than the test.
	args := withoutFlags(os.Args[1:], "test.run", "test.count", "test.cpu", "test.bench", "test.testlogfile", "test.gocoverdir",
		"test.coverprofile", "test.cpuprofile", "test.memprofile", "test.blockprofile", "test.mutexprofile", "test.trace")
	pattern, _ := flagValue(os.Args[1:], "test.run")
	template := self(append([]string{"-test.run=" + shell.RunPattern(test)}, args...)...)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	command := exec.CommandContext(ctx, template.Path)
	command.Args, command.Dir, command.Env = template.Args, template.Dir, append(template.Env, FreshVariable+"="+path, patternVariable+"="+pattern)
	defer dieWithParent(command)()
	ended := command.Run()
	if encoded, err = os.ReadFile(path + ".reply"); err == nil {
		return reply, json.Unmarshal(encoded, &reply)
	} else if ctx.Err() != nil {
		return reply, fmt.Errorf("it took over %v", limit.Round(time.Second))
	} else if ended != nil {
		return reply, fmt.Errorf("run alone, the test ends with %w before this search", ended)
	}
	return reply, errors.New("run alone, the test does not reach this search")
}

// Answer passes the question of this fresh process to reply, and reports whether that has answered.
func Answer[Question, Reply any](reply func(Question) (_ Reply, answered bool)) (bool, error) {
	var q Question
	encoded, err := os.ReadFile(question)
	if err = errors.Join(err, json.Unmarshal(encoded, &q)); err != nil {
		return false, err
	}
	r, answered := reply(q)
	if !answered {
		return false, nil
	}
	encoded, err = json.Marshal(r)
	return true, errors.Join(err, os.WriteFile(question+".reply", encoded, 0o600))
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
