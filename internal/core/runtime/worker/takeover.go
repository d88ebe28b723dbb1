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

// takeoverVariable has the descriptor of the index of the files that a process has left when it
// died. See unlinked.go.
const takeoverVariable = "FENCEPOST_TAKEOVER"

// fatalStatus is the exit status of a Go program after a fatal error.
const fatalStatus = 2

// init takes over before the test's package is initialized, which may open ports or files that the
// next worker needs.
func init() {
	index := os.Getenv(takeoverVariable)
	if index == "" {
		return
	}
	files, err := readUnlinked(index)
	status := fatalStatus
	if err == nil {
		status, err = takeOver(files)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s\nfencepost: the tests cannot go on after this fatal error: %v\n", files[crashFile], err)
		status = fatalStatus
	}
	os.Exit(status)
}

func takeOver(files map[string]string) (status int, err error) {
	folder, err := os.MkdirTemp("", folderPrefix)
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(folder)
	if err := writeFiles(folder, files); err != nil {
		return 0, err
	}
	s := supervisor{folder: folder, out: os.Stderr}
	if !s.goesOnAfter(deathIn(folder)) {
		return fatalStatus, nil
	}
	return s.run(again)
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
		// A process that never simulates keeps the stock behavior, and needs no files.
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
	files, err := newUnlinkedFolder(temporary)
	if err != nil {
		return err
	}
	command := self(startArgs[1:]...)
	command.Env = append(command.Env, fmt.Sprint(takeoverVariable, "=", files.index.Fd()))
	execute, err := prepareExec(command)
	if err != nil {
		return err
	}
	return writeTo(files.create, execute)
}

func warnUnsupervised(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "fencepost: a fatal error will end all tests, since they cannot be supervised:", err)
	}
}
