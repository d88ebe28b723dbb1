// Package worker runs a test binary in other OS processes: under a supervisor that outlives its
// fatal errors, and afresh to check that a run replays.
//
// A worker announces each run in a file before it begins. If the worker dies, the supervisor starts
// another, without the tests that have ended. That one repeats the announced runs one at a time. A
// run that kills it again is fatal, and the third worker reports it without running it.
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
	alone  bool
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
	folder, err := os.MkdirTemp("", "fencepost-worker-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(folder)
	var confirmed, open []Death
	for {
		known, _ := json.Marshal(slices.Concat(confirmed, open)) // it has only numbers and strings
		if err := os.WriteFile(filepath.Join(folder, deathsFile), known, 0o600); err != nil {
			return 0, err
		}
		ended, failed := endedTests(folder)
		command := next(ended)
		command.Env = append(command.Environ(), folderVariable+"="+folder)
		interrupted, err := forwardingSignals(command)
		if err != nil {
			return 0, err
		}
		death := deathIn(folder)
		if status = command.ProcessState.ExitCode(); status < 0 && death.Report == "" && !interrupted && command.Cancel == nil {
			death.Report = "fatal error: " + command.ProcessState.String() + ", perhaps for lack of memory\n"
		}
		switch {
		case death.Report == "" || len(death.Runs) == 0:
			fmt.Fprint(out, death.Report)
		case death.Runs[0].alone:
			death.Confirmed = true
			confirmed, open = append(confirmed, death), nil
			continue
		default:
			if open = append(open, death); len(open) <= maxUnconfirmed {
				continue
			}
		}
		if len(open) > 0 {
			fmt.Fprint(out, open[0].unexplained())
		}
		if status < 0 || status == 0 && (failed || len(open) > 0) {
			status = 1
		}
		return status, nil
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

// Again returns the command that runs this test binary as it was started, but for the tests that
// have ended.
func Again(ended []string) *exec.Cmd {
	command := self(os.Args[1:]...)
	if len(ended) > 0 {
		skip, _ := flagValue(os.Args[1:], "test.skip")
		command.Args = append(withoutFlags(command.Args, "test.skip"), "-test.skip="+strings.TrimPrefix(skip+"|"+shell.RunPattern(ended...), "|"))
	}
	command.Stdin, command.Stdout, command.Stderr = os.Stdin, os.Stdout, os.Stderr
	return command
}
