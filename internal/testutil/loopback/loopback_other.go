//go:build !linux

package loopback

import (
	"context"
	"errors"
	"os/exec"
)

func isolated(context.Context, []string) (*exec.Cmd, error) { return nil, errors.ErrUnsupported }
