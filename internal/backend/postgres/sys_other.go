//go:build !linux

package postgres

// The package compiles everywhere, so that locate can explain that it needs Linux.

import (
	"errors"
	"os/exec"
)

type socket int

func newSocket(string, bool) (socket, error) { return -1, errors.ErrUnsupported }
func (socket) await() error                  { return errors.ErrUnsupported }
func (socket) accept() (socket, error)       { return -1, errors.ErrUnsupported }
func (socket) read([]byte) (int, error)      { return 0, errors.ErrUnsupported }
func (socket) write([]byte) int              { return 0 }
func (socket) close()                        {}
func unprivileged(*exec.Cmd)                 {}
func freeOnExit(int) error                   { return errors.ErrUnsupported }
