// Package worker runs a test binary in other OS processes: under a supervisor that outlives its
// fatal errors, and afresh to check that a run replays.
//
// A worker announces each run in a file before it begins. If the worker dies, the supervisor starts
// another, without the tests that have ended. That one repeats the announced runs one at a time. A
// run that kills it again is fatal, and the third worker reports it without running it.
//
// Under simrun stress, simrun is the supervisor. Any other test binary is its own first worker, and
// becomes the supervisor only when it dies: see takeover.go.
package worker

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
)

// folderVariable names the folder that a worker shares with its supervisor.
const folderVariable = "FENCEPOST_WORKER"

const folderPrefix = "fencepost-worker-"

// The files in that folder.
const (
	crashFile  = "crash"
	endedFile  = "ended"
	deathsFile = "deaths"
	runFiles   = "run-"
)

// Run is an announced run.
type Run struct {
	Search string // see NextSearch
	Seed   uint64
	Plan   string
	// Measured is what NoteMeasuring has got during the run, if that was alone.
	Measured string
	alone    bool
}

// Death is the end of a worker.
type Death struct {
	Runs      []Run  // that were under way
	Report    string // the runtime's
	Confirmed bool   // its only run has ended a worker twice
}

// maxUnconfirmed is how many deaths in a row may go unexplained.
const maxUnconfirmed = 2

// Supervise runs the commands that next returns until one survives, and returns its exit status.
// next gets the tests that need not run again. What cannot be a finding is written to out.
func Supervise(out io.Writer, next func(ended []string) *exec.Cmd) (status int, err error) {
	folder, err := os.MkdirTemp("", folderPrefix)
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(folder)
	s := supervisor{folder: folder, out: out}
	return s.run(next)
}

// supervisor knows how the workers so far have died.
type supervisor struct {
	folder    string
	out       io.Writer
	confirmed []Death
	open      []Death // no run has repeated these yet
}

func (s *supervisor) run(next func(ended []string) *exec.Cmd) (status int, err error) {
	for {
		known, _ := json.Marshal(slices.Concat(s.confirmed, s.open)) // it has only numbers and strings
		if err := os.WriteFile(filepath.Join(s.folder, deathsFile), known, 0o600); err != nil {
			return 0, err
		}
		ended, failed := endedTests(s.folder)
		command := next(ended)
		command.Env = append(command.Environ(), folderVariable+"="+s.folder)
		interrupted, err := forwardingSignals(command)
		if err != nil {
			return 0, err
		}
		status = command.ProcessState.ExitCode()
		death := deathIn(s.folder)
		if status < 0 && death.Report == "" && !interrupted && command.Cancel == nil {
			death.Report = "fatal error: " + command.ProcessState.String() + ", perhaps for lack of memory\n"
		}
		if s.goesOnAfter(death) {
			continue
		}
		if len(s.open) > 0 {
			fmt.Fprint(s.out, s.open[0].unexplained())
		}
		if status < 0 || (status == 0 && (failed || len(s.open) > 0)) {
			status = 1
		}
		return status, nil
	}
}

// goesOnAfter records the end of a worker, and reports whether another is to start.
func (s *supervisor) goesOnAfter(death Death) bool {
	switch {
	case death.Report == "" || len(death.Runs) == 0:
		fmt.Fprint(s.out, death.Report)
		return false
	case death.Runs[0].alone:
		death.Confirmed = true
		s.confirmed = append(s.confirmed, death)
		s.open = nil
		return true
	default:
		s.open = append(s.open, death)
		return len(s.open) <= maxUnconfirmed
	}
}

func (d Death) unexplained() string {
	text := d.Report + "\nfencepost: a fatal error ended the test binary, and none of these runs repeats it alone:\n"
	for _, run := range d.Runs {
		test, _, _ := strings.Cut(run.Search, " ")
		text += fmt.Sprintf("  %s, Options{Seed: %d, Plan: %q}\n", test, run.Seed, run.Plan)
	}
	return text
}

// forwardingSignals runs a command, which gets the signals with which go test and users stop one.
func forwardingSignals(command *exec.Cmd) (interrupted bool, err error) {
	signals := make(chan os.Signal, 1)
	if command.Cancel == nil { // otherwise its context ends it
		signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGQUIT)
		defer signal.Stop(signals)
	}
	defer dieWithParent(command)()
	if err := command.Start(); err != nil {
		return false, err
	}
	done := make(chan error)
	go func() { done <- command.Wait() }()
	for {
		select {
		case received := <-signals:
			interrupted = true
			_ = command.Process.Signal(received) // it may have ended already
		case <-done: // its state has the result
			return interrupted, nil
		}
	}
}

// deathIn reads and removes what the last worker has left.
func deathIn(folder string) (d Death) {
	take := func(path string) string {
		text, _ := os.ReadFile(path) // a worker that ends early has written nothing
		_ = os.Remove(path)
		return string(text)
	}
	d.Report = take(filepath.Join(folder, crashFile))
	files, _ := os.ReadDir(folder)
	for _, file := range files {
		if strings.HasPrefix(file.Name(), runFiles) {
			if run, is := parseAnnouncement(take(filepath.Join(folder, file.Name()))); is {
				d.Runs = append(d.Runs, run)
			}
		}
	}
	return d
}

func endedTests(folder string) (names []string, failed bool) {
	text, _ := os.ReadFile(filepath.Join(folder, endedFile)) // the first worker creates it
	for line := range strings.Lines(string(text)) {
		name, result, _ := strings.Cut(strings.TrimSpace(line), " ")
		names, failed = append(names, name), failed || result == "true"
	}
	return names, failed
}

// again returns the command that runs this test binary as it was started, but for the tests that
// have ended.
func again(ended []string) *exec.Cmd {
	command := self(startArgs[1:]...)
	if len(ended) > 0 {
		skip, _ := flagValue(startArgs[1:], "test.skip")
		// The first alternative that matches decides, even if it names only a subtest.
		command.Args = append(withoutFlags(command.Args, "test.skip"), "-test.skip="+strings.TrimSuffix(shell.RunPattern(ended...)+"|"+skip, "|"))
	}
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	return command
}
