package worker

// A test binary supervises nothing until it has a fatal error. It then executes itself again, and
// that program supervises the remaining tests. Until then no second process exists that signals,
// child processes or TestMain could notice.

import (
	"fmt"
	"os"
	"sync"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// takeoverVariable names the folder that a process has left when it died.
const takeoverVariable = "FENCEPOST_TAKEOVER"

// fatalStatus is the exit status of a Go program after a fatal error.
const fatalStatus = 2

// init takes over before the test's package is initialized, which may open ports or files that the
// next worker needs.
func init() {
	if folder := os.Getenv(takeoverVariable); folder != "" {
		os.Exit(takeOver(folder))
	}
}

func takeOver(folder string) (status int) {
	defer os.RemoveAll(folder)
	s := supervisor{folder: folder, out: os.Stderr}
	death := deathIn(folder)
	if !s.goesOnAfter(death) {
		return fatalStatus
	}
	status, err := s.run(again)
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s\nfencepost: the tests cannot go on after this fatal error: %v\n", death.Report, err)
		return fatalStatus
	}
	return status
}

// beforeSearch is called before each search. See Start.
var beforeSearch = func() {}

// Start makes fatal errors of runs findings. It returns only in a process that is to run the tests.
func Start() {
	joined, err := Join()
	switch {
	case joined || !wanted():
	case canExec:
		hooks.Runtime.OnTestEnd(recordEnd)
		// A process that never simulates keeps the stock behavior, and needs no folder.
		temporary := os.TempDir()
		beforeSearch = sync.OnceFunc(func() { warnUnsupervised(prepareTakeover(temporary)) })
	default:
		var status int
		if status, err = Supervise(os.Stderr, again); err == nil {
			os.Exit(status)
		}
	}
	warnUnsupervised(err)
}

// wanted reports whether the tests are to go on after a fatal error. A fuzzer has its own workers.
func wanted() bool {
	_, fuzzes := flagValue(startArgs[1:], "test.fuzz")
	_, lists := flagValue(startArgs[1:], "test.list")
	return hooks.Runtime != nil && hooks.Runtime.Current() == nil && !fuzzes && !lists && mayRestart()
}

func prepareTakeover(temporary string) error {
	created, err := os.MkdirTemp(temporary, folderPrefix)
	if err != nil {
		return err
	}
	hooks.Runtime.AtExit(func() { _ = os.RemoveAll(created) }) // nobody is left to tell
	command := self(startArgs[1:]...)
	command.Env = append(command.Env, takeoverVariable+"="+created)
	execute, err := prepareExec(command, created)
	if err != nil {
		return err
	}
	return writeTo(created, execute)
}

func warnUnsupervised(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "fencepost: a fatal error will end all tests, since they cannot be supervised:", err)
	}
}
