package main

import (
	"context"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// leaks are sources of nondeterminism. Each returns a value that differs between processes.
var leaks = map[string]func() any{
	"the wall clock":             func() any { return time.Now().UnixNano() },
	"the global random source":   func() any { return rand.Int64() },
	"a seed of hash/maphash":     func() any { return int64(maphash.String(maphash.MakeSeed(), "fencepost") >> 1) },
	"the order of a map":         func() any { return iterationOrder(map[string]int{"a": 1, "b": 2, "c": 3, "d": 4, "e": 5}) },
	"an address":                 func() any { return fmt.Sprintf("%p", new(int)) },
	"the ID of the process":      func() any { return int64(os.Getpid()) },
	"GOMAXPROCS":                 func() any { return int64(runtime.GOMAXPROCS(0)) },
	"the environment":            func() any { return os.Getenv("GOGC") },
	"the memory that is in use":  func() any { return int64(allocated()) },
	"which goroutine runs first": func() any { return race() },
}

func iterationOrder(m map[string]int) string {
	var names strings.Builder
	for name := range m {
		names.WriteString(name)
	}
	return names.String()
}

func allocated() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc + uint64(debug.SetGCPercent(debug.SetGCPercent(-1))+1)
}

// race returns the order in which goroutines finish.
func race() string {
	var order strings.Builder
	var mutex sync.Mutex
	var group sync.WaitGroup
	for i := range 16 {
		group.Go(func() {
			for range i * 50 {
				runtime.Gosched()
			}
			mutex.Lock()
			defer mutex.Unlock()
			fmt.Fprint(&order, i, " ")
		})
	}
	group.Wait()
	return order.String()
}

// leakyStore adds the leaked value to each published event.
type leakyStore struct {
	store.Store
	leak func() any
}

func (l leakyStore) Run(ctx context.Context, c store.Command) (store.Reply, error) {
	if c.Point == protocol.Publish {
		c.Update = append(bson.D{}, c.Update...)
		c.Update = append(c.Update, bson.E{Key: "$set", Value: bson.D{{Key: "leaked", Value: l.leak()}}})
	}
	return l.Store.Run(ctx, c)
}

// injectLeak is called in a child process of the test.
func injectLeak(name string) {
	if leak := leaks[name]; leak != nil {
		injectedBug = scenarios.Bug{Decorate: func(_ string, inner store.Store) store.Store { return leakyStore{inner, leak} }}
	}
}

func TestSelfcheckFindsInjectedNondeterminism(t *testing.T) {
	for name := range leaks {
		if !long.Asked() && name != "the wall clock" && name != "the order of a map" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Setenv("SIMRUN_LEAK", name)
			exit, out, stderr := simrun("selfcheck", "--runs", "6")
			if exit != exitViolated || !strings.Contains(out, "first difference") && !strings.Contains(out, "is intermittent") {
				t.Errorf("exit %d, %s%s", exit, out, stderr)
			}
			stored := strings.Contains(out, `"point":"event.publish"`) || strings.Contains(out, `"point":"driver.commitTransaction"`)
			if name == "the wall clock" && !stored {
				t.Errorf("the step is not named: %s", out)
			}
		})
	}
	t.Setenv("SIMRUN_LEAK", "")
	if exit, out, stderr := simrun("selfcheck", "--runs", "6"); exit != exitHolds || !strings.Contains(out, "no difference") {
		t.Errorf("without a leak: exit %d, %s%s", exit, out, stderr)
	}
}
