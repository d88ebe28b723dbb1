package proctree

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
)

// Tree is a command with its descendants, under a reaper.
type Tree struct {
	// ID is that of the command's own process.
	ID int

	reaper   *exec.Cmd
	socket   *os.File
	reports  *json.Decoder
	hasEnded atomic.Bool // so its IDs may be those of other processes
}

// Start starts a command, whose Process then is the reaper. Do not call its Wait.
func Start(command *exec.Cmd) (*Tree, error) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "reaper"), os.NewFile(uintptr(pair[1]), "parent")
	t := &Tree{reaper: command, socket: ours, reports: json.NewDecoder(ours)}
	descriptor := strconv.Itoa(syscall.Stderr + 1 + len(command.ExtraFiles))
	command.ExtraFiles = append(command.ExtraFiles, theirs)
	command.Args = append([]string{reaperName, descriptor, command.Path}, command.Args...)
	command.Path = "/proc/self/exe"
	command.SysProcAttr = cmp.Or(command.SysProcAttr, &syscall.SysProcAttr{})
	command.SysProcAttr.Setpgid = true // a terminal's Ctrl-C must not reach it
	if command.Cancel != nil {         // a killed reaper would leave the descendants behind
		command.Cancel = t.askForKill
	}
	if err := errors.Join(command.Start(), theirs.Close()); err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	var started start
	if err := t.reports.Decode(&started); err != nil || started.Failure != "" {
		return nil, errors.Join(errors.New(cmp.Or(started.Failure, "its reaper has failed")), ours.Close(), command.Wait())
	}
	t.ID = started.ID
	return t, nil
}

// Wait returns once all processes have ended.
func (t *Tree) Wait() (exit Exit) {
	err := t.reports.Decode(&exit)
	t.hasEnded.Store(true)
	reaperErr := t.reaper.Wait()
	_ = t.socket.Close()
	if err != nil {
		return Exit{Failure: fmt.Sprint("its reaper has ended: ", reaperErr)}
	}
	return exit
}

// Terminate sends SIGTERM to the command's own process. If the command is "sh -c LINE", and that
// shell does not handle the signal, it only stands for its line: its children get the signal.
func (t *Tree) Terminate() {
	if !t.hasEnded.Load() {
		t.terminate(t.ID)
	}
}

func (t *Tree) terminate(id int) {
	var children []int
	if t.isShell(id) && !handles(id, syscall.SIGTERM) {
		children = processes()[id]
	}
	if len(children) == 0 {
		_ = syscall.Kill(id, syscall.SIGTERM) // it may have exited
	}
	for _, child := range children {
		t.terminate(child)
	}
}

// isShell reports whether a process is the shell that Start has started, or a subshell of it.
func (t *Tree) isShell(id int) bool {
	line, args := commandLine(id), t.reaper.Args
	return len(line) == 3 && line[0] == "sh" && line[1] == "-c" && slices.Equal(line, args[len(args)-3:])
}

// Kill sends SIGKILL to all processes. Wait says when they have ended.
func (t *Tree) Kill() {
	t.signalGroup(syscall.SIGKILL)
	_ = t.askForKill() // it fails once they have ended
}

func (t *Tree) askForKill() error {
	_, err := t.socket.Write([]byte{0})
	return err
}

// Pause suspends all processes until Resume. It searches until it finds no further one, since a
// process may fork meanwhile.
func (t *Tree) Pause() {
	t.signalGroup(syscall.SIGSTOP)
	stopped := map[int]bool{}
	for count := -1; count != len(stopped); {
		count = len(stopped)
		for _, id := range t.members() {
			stopped[id] = true
			_ = syscall.Kill(id, syscall.SIGSTOP) // it may have exited
		}
	}
}

// Resume ends a Pause.
func (t *Tree) Resume() {
	for _, id := range t.members() {
		_ = syscall.Kill(id, syscall.SIGCONT) // it may have exited
	}
}

func (t *Tree) members() []int {
	if t.hasEnded.Load() {
		return nil
	}
	return processes().descendantsOf(t.reaper.Process.Pid)
}

// signalGroup reaches most commands whole, and at once, while a search of /proc takes milliseconds.
func (t *Tree) signalGroup(signal syscall.Signal) {
	if !t.hasEnded.Load() {
		_ = syscall.Kill(-t.ID, signal) // it may have exited
	}
}
