//go:build !linux

package postgres

// The package compiles everywhere, so that locate can explain that it needs Linux.

import (
	"errors"
	"os/exec"
	"time"
)

func unprivileged(*exec.Cmd) {}
func freeOnExit(int) error   { return errors.ErrUnsupported }

func mapShared(string) (*shared, error)        { return nil, errors.ErrUnsupported }
func (*shared) unmap() error                   { return nil }
func wake(*uint32)                             {}
func waitWhile(*uint32, uint32, time.Duration) {}
func exists(uint32) bool                       { return false }
func (*process) shareCore() (release func())   { return func() {} }
