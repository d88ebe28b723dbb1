package simtest

import "github.com/fencepost-sim/fencepost/internal/core/world/simos"

// DoNotPreempt keeps goroutines from being switched, or paused, at the locks and channel operations
// inside these packages and those below them. Call it in TestMain, before [Main]:
//
//	simtest.DoNotPreempt("example.com/codec")
//
// Use it for a library that fills a cache in a package variable. Its lock is taken in the first run
// only, so that run has another schedule than its replay. Races inside the library are then not
// found, and its finalizers run. [World.Exec] and Options.Isolate are the alternative: they give
// each process an empty cache.
//
// It panics if a path is empty, or a simulation has already run.
func DoNotPreempt(importPaths ...string) {
	if err := simos.DoNotPreempt(importPaths); err != nil {
		panic("simtest.DoNotPreempt: " + err.Error())
	}
}
