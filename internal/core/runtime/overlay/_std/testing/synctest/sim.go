package synctest

import (
	"internal/synctest"
	"runtime"
	"testing"
)

func simRun(t *testing.T, run func()) {
	if !runtime.SimInTest() {
		synctest.Run(run)
		return
	}
	if t.Name() == "" { // the harness starts its bubbles so
		runtime.SimMisuse("simtest, so it is a simulation already")
	}
	runtime.SimSynctest(run)
}
