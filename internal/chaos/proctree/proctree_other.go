//go:build !linux

package proctree

import (
	"os/exec"
	"syscall"

	"github.com/fencepost-sim/fencepost/internal/backend/child"
)

// Tree is a command with its process group.
type Tree struct {
	// ID is that of the command's own process.
	ID    int
	group *child.Process
}

// Start starts a command. Do not call its Wait.
func Start(command *exec.Cmd) (*Tree, error) {
	group, err := child.Start(command)
	if err != nil {
		return nil, err
	}
	return &Tree{ID: command.Process.Pid, group: group}, nil
}

// Wait returns once the group has ended.
func (t *Tree) Wait() Exit {
	if err := t.group.Wait(); err != nil {
		return Exit{Failure: err.Error()}
	}
	return Exit{}
}

// Terminate sends SIGTERM. Like the other signals, that fails only if the group has ended.
func (t *Tree) Terminate() { _ = t.group.Signal(syscall.SIGTERM) }

// Kill sends SIGKILL.
func (t *Tree) Kill() { _ = t.group.Signal(syscall.SIGKILL) }

// Pause suspends the group until Resume.
func (t *Tree) Pause() { _ = t.group.Pause() }

// Resume ends a Pause.
func (t *Tree) Resume() { _ = t.group.Resume() }
