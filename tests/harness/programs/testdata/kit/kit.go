// Package kit adds processes for its caller, and does not import the code under test.
package kit

import (
	"context"

	"github.com/fencepost-sim/fencepost/simtest"
)

// Go adds a process that calls run. If it were inlined, the main function would be its caller's.
//
//go:noinline
func Go(w *simtest.World, name string, run func()) {
	w.Go(name, func(context.Context, *simtest.Process) error {
		run()
		return nil
	})
}
