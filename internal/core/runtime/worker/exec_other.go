//go:build !linux && !darwin

package worker

import (
	"errors"
	"os/exec"
)

// canExec is false where a process cannot replace itself. The supervisor then starts first.
const canExec = false

func prepareExec(*exec.Cmd, string) (execute func(), err error) { return nil, errors.ErrUnsupported }
