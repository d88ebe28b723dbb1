//go:build !linux && !darwin

package worker

import (
	"errors"
	"os"
	"os/exec"
)

// canExec is false where a process cannot replace itself. The supervisor then starts first.
const canExec = false

func passToSuccessor(*os.File) {}

func prepareExec(*exec.Cmd) (execute func(), err error) { return nil, errors.ErrUnsupported }
