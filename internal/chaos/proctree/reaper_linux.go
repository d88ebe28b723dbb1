package proctree

// The reaper is a copy of this program that stands between it and one command. It adopts the
// command's orphans, so they remain known as that command's, and remain our descendants: under
// Yama, as on Ubuntu, we could not open their memory otherwise.

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// reaperName is the first argument of a reaper. The others are the descriptor of the socket to its
// parent, the command's path, and its arguments. The command gets all lower descriptors.
const reaperName = "fencepost-reaper"

// start is a reaper's first report. Its second is an Exit.
type start struct {
	ID      int
	Failure string
}

func init() {
	if len(os.Args) < 4 || os.Args[0] != reaperName {
		return
	}
	descriptor, _ := strconv.Atoi(os.Args[1]) // Start has written it
	syscall.CloseOnExec(descriptor)
	parent := os.NewFile(uintptr(descriptor), "parent")
	reports := json.NewEncoder(parent) // without a parent, the read below fails too
	id, err := launch(descriptor, os.Args[2], os.Args[3:])
	if err != nil {
		_ = reports.Encode(start{Failure: fmt.Sprintf("%s: %v", os.Args[2], err)})
		os.Exit(0)
	}
	_ = reports.Encode(start{ID: id})
	go func() {
		_, _ = parent.Read(make([]byte, 1)) // the parent asks for a kill, or has ended
		killDescendants()
	}()
	_ = reports.Encode(reap(id))
	os.Exit(0)
}

func launch(descriptors int, path string, args []string) (id int, err error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	attributes := &syscall.ProcAttr{Env: os.Environ(), Sys: &syscall.SysProcAttr{Setpgid: true}}
	for descriptor := range descriptors {
		attributes.Files = append(attributes.Files, uintptr(descriptor))
	}
	id, err = syscall.ForkExec(path, args, attributes)
	for descriptor := syscall.Stderr + 1; descriptor < descriptors; descriptor++ {
		_ = syscall.Close(descriptor) // its other end may wait for that
	}
	return id, err
}

// reap collects children until the command has exited, and then kills and collects the rest.
func reap(command int) (exit Exit) {
	var status syscall.WaitStatus
	for id := 0; id != command; {
		id, _ = syscall.Wait4(-1, &status, 0, nil) // a signal may interrupt it
	}
	switch {
	case status.Signaled():
		exit.Failure = "signal: " + status.Signal().String()
	case status.ExitStatus() != 0:
		exit.Failure = fmt.Sprint("exit status ", status.ExitStatus())
	}
	for {
		id, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if errors.Is(err, syscall.ECHILD) {
			slices.Sort(exit.Orphans)
			exit.Orphans = slices.Compact(exit.Orphans)
			return exit
		}
		if id == 0 {
			exit.Orphans = append(exit.Orphans, killDescendants()...)
			_, _ = syscall.Wait4(-1, nil, 0, nil) // the next turn sees an error again
		}
	}
}

// killDescendants returns their names.
func killDescendants() (names []string) {
	for _, id := range processes().descendantsOf(os.Getpid()) {
		if line := commandLine(id); len(line) > 0 { // a zombie has none
			program, _, _ := strings.Cut(line[0], " ")
			names = append(names, filepath.Base(program))
		}
		_ = syscall.Kill(id, syscall.SIGKILL) // it may have exited
	}
	return names
}
