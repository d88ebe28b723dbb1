//go:build !linux || !(amd64 || arm64)

package simos

import (
	"errors"
	"os"
)

func (p *Process) interceptSyscalls() {}

func (p *Process) makeSocketFile(string) error { return p.RefuseSocket("unix") }

func (p *Process) socketFile(string) (socketID, error) { return socketID{}, p.RefuseSocket("unix") }

// Spawn needs the hook for system calls, so World.Command refuses to run here.
func (p *Process) Spawn(string, []string, *os.ProcAttr) (int, error) { return 0, errors.ErrUnsupported }
