//go:build fencepost_integration && race

package hooks_test

import (
	"bytes"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

func classify(function, file string) hooks.SimCode {
	switch {
	case strings.HasPrefix(function, "runtime."), strings.HasPrefix(function, "sync"), strings.HasPrefix(function, "internal/"):
		return hooks.SimPrimitive
	case strings.HasSuffix(file, "_test.go"):
		return hooks.SimUser
	}
	return hooks.SimStd
}

//go:noinline
func addLine(text *bytes.Buffer) { text.WriteString("line") }

// The detector depends on the architecture and on the Go release. This test of it builds quickly
// for each; tests/harness/races has the others.
func TestARaceHasBothStacks(t *testing.T) {
	for _, locked := range []bool{false, true} {
		var races []hooks.SimRace
		simulate(t, 1, func() {
			rt.Races.Watch(classify)
			start(1, func() {
				var text bytes.Buffer
				var taken atomic.Bool
				var group sync.WaitGroup
				for range 2 {
					group.Go(func() {
						for locked && !taken.CompareAndSwap(false, true) {
							time.Sleep(time.Second)
						}
						addLine(&text)
						taken.Store(false)
					})
				}
				group.Wait()
				addLine(&text)
			}).WatchRaces = true
			time.Sleep(time.Minute)
			races = rt.Races.Found()
		})
		if (races == nil) != locked {
			t.Fatalf("locked is %t, and there are %d races", locked, len(races))
		}
		for _, race := range races {
			for _, access := range race.Accesses {
				names := ""
				for _, pc := range access.Stack {
					names += runtime.FuncForPC(pc-1).Name() + " "
				}
				if !strings.HasPrefix(names, "bytes.") || !strings.Contains(names, "addLine") || !strings.Contains(names, t.Name()) {
					t.Error(names)
				}
			}
		}
	}
}
