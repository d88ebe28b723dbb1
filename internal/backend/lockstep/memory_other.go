//go:build !linux

package lockstep

import (
	"errors"
	"time"
)

func Map[T any](string) (*T, error)            { return nil, errors.ErrUnsupported }
func Unmap[T any](*T) error                    { return nil }
func Wake(*uint32)                             {}
func WaitWhile(*uint32, uint32, time.Duration) {}
func Exists(uint32) bool                       { return false }
func ShareCore(uint32, *int) (release func())  { return func() {} }
