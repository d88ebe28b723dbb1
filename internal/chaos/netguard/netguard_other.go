//go:build !linux

package netguard

import "errors"

// Available returns the reason why connections cannot be guarded here.
func Available() error { return errors.New("that needs Linux") }

// Start only calls start.
func Start(_ Policy, start func() error) error { return start() }
