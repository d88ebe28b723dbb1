// Package watchdog makes a run that hangs or panics say where it is, before the test binary ends.
package watchdog

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Interval is the real time between two goroutine dumps of a slow run. Nothing in the run
// depends on it.
const Interval = 10 * time.Second

// Watchdog watches runs from outside their simulations.
type Watchdog struct {
	// Off is for a debugger: a goroutine that it holds is not stuck.
	Off bool
	// Missing says what is not simulated in this binary, or returns "".
	Missing func() string
}

// Run runs a world, and panics with the stack of a goroutine that is stuck. Code that waits for
// something outside the simulation, such as the real network, stops virtual time, and would
// otherwise hang silently until the test binary times out.
func (w Watchdog) Run(run func(*Clock)) {
	initResolver()
	clock := &Clock{}
	if w.Off {
		run(clock)
		return
	}
	done, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		if where := findStuck(done, Interval, clock); where != "" {
			panic("simtest: " + advice(where, w.Missing()) + " Its stack:\n\n" + where)
		}
	}()
	defer func() {
		close(done)
		<-stopped
	}()
	run(clock)
}

// Clock is the virtual time of a run, as its supervisor last saw it.
type Clock = atomic.Int64

// advice says how to fix the stuck goroutine with the given stack.
func advice(where, missing string) string {
	waitsForMutex := strings.HasPrefix(where, "[sync.Mutex.") || strings.HasPrefix(where, "[sync.RWMutex.")
	switch {
	case waitsForMutex && simos.Available():
		return "a goroutine waits for a mutex that is held outside its simulation. " +
			"Create the mutex in the main function of the process."
	case waitsForMutex:
		return "a goroutine waits for a mutex whose holder is blocked, so virtual time cannot advance. " + missing
	case strings.HasPrefix(where, "[chan "), strings.HasPrefix(where, "[select]"):
		return "a goroutine waits for a channel from outside the simulation, such as a variable of a package. " +
			"Create the channel in the main function of the process."
	case strings.HasPrefix(where, "[running]") && strings.Contains(where, "mongo.(*Session).WithTransaction("):
		return "a goroutine spins without a pause, so virtual time cannot advance. Older versions of MongoDB's driver do so " +
			"in WithTransaction once its context has ended: return ctx.Err() first in the callback, or upgrade the driver."
	case strings.HasPrefix(where, "[running]") && strings.Contains(where, "go.mongodb.org/"):
		return "a goroutine spins without a pause, so virtual time cannot advance. MongoDB's driver does so when a " +
			"client in use is disconnected with a deadline: use simmongo.Client, or disconnect without a deadline."
	case strings.HasPrefix(where, "[running]"):
		return "a goroutine spins without a pause, so virtual time cannot advance."
	}
	return "a goroutine waits for real I/O, so virtual time cannot advance. Reach MongoDB with package simmongo, " +
		"and other systems with World.Serve. " + missing
}

// initResolver loads the machine's resolver configuration outside any simulation. If a simulated
// process loaded it first, Go would abort with a fatal error in the next world. Package net
// also probes the machine's protocols once, with sockets that a simulated process is refused.
var initResolver = sync.OnceFunc(func() {
	_, _ = net.DefaultResolver.LookupHost(context.Background(), "localhost")
	if probe, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}); err == nil {
		_ = probe.Close()
	}
})

// findStuck returns the stack of a goroutine that is blocked at the same location in two
// consecutive dumps, or is running in maxBusySamples of them. It returns "" when done is closed.
func findStuck(done <-chan struct{}, interval time.Duration, clock *Clock) string {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	busy := map[string]int{} // by goroutine: consecutive dumps in which it was running
	for before, last := "", int64(0); ; {
		select {
		case <-done:
			return ""
		case <-ticker.C:
		}
		if now := clock.Load(); now != last { // the run is slow, but not stuck
			before, last, busy = "", now, nil
			continue
		}
		goroutines := dumpGoroutines()
		where := waitingTask(goroutines)
		location := arguments.ReplaceAllString(where, "")
		if where != "" && location == before {
			return where
		}
		before = location
		samples := map[string]int{}
		for id, stack := range runningStacks(goroutines) {
			if samples[id] = busy[id] + 1; samples[id] == maxBusySamples {
				return "[running]\n" + stack
			}
		}
		busy = samples
	}
}

// maxBusySamples is how many consecutive dumps make a running goroutine a busy loop. A run takes
// milliseconds, or at most a few seconds.
const maxBusySamples = 6

func dumpGoroutines() []string {
	text := make([]byte, 8<<20)
	return strings.Split(string(text[:runtime.Stack(text, true)]), "\n\n")
}

// runningStacks returns the stacks of the user's goroutines that are not blocked, by goroutine ID.
func runningStacks(goroutines []string) map[string]string {
	found := map[string]string{}
	for _, goroutine := range goroutines {
		state := goroutineHeader.FindStringSubmatch(goroutine)
		if state == nil || state[1] != "running" && state[1] != "runnable" {
			continue
		}
		head, stack, _ := strings.Cut(goroutine, "\n")
		if strings.Contains(head, "synctest bubble") && !strings.Contains(stack, "/world.(*World).Run") {
			id, _, _ := strings.Cut(head, " [")
			found[id] = stack
		}
	}
	return found
}

// arguments matches the argument values and goroutine IDs in a dump, which change with every round
// of a retry loop.
var arguments = regexp.MustCompile(`0x[0-9a-f]+|goroutine [0-9]+`)

// goroutineHeader matches "goroutine 7 [chan receive, 2 minutes]". The run's labels follow that.
var goroutineHeader = regexp.MustCompile(`^goroutine \d+ \[([^,\]]+)[^\]]*\]`)

// waitingTask returns the stack of a goroutine that is blocked on something outside the simulation:
// the coroutine of the scheduled task, or user code whose wait virtual time cannot end.
func waitingTask(goroutines []string) string {
	for _, goroutine := range goroutines {
		state := goroutineHeader.FindStringSubmatch(goroutine)
		// The relays to real servers have their own timeouts. The model of MongoDB is no such
		// server.
		isRelay := strings.Contains(goroutine, "/internal/backend/") && !strings.Contains(goroutine, "/internal/backend/mongo/")
		if state == nil || slices.Contains(activeStates, state[1]) || isRelay {
			continue
		}
		seeksLeaks := strings.Contains(goroutine, "/simos.(*Process).checkLeaks(") || strings.Contains(goroutine, "pprof.simWriteLeaks")
		if strings.Contains(goroutine, "\nruntime.GC(") || (seeksLeaks && state[1] == "semacquire") {
			continue // it waits for the garbage collector
		}
		head, stack, _ := strings.Cut(goroutine, "\n")
		bubbled, durable := strings.Contains(head, "synctest bubble"), strings.Contains(head, "(durable)")
		if bubbled && !durable || !bubbled && strings.Contains(goroutine, "/world.(*Task).body") {
			return fmt.Sprintf("[%s]\n%s", state[1], stack)
		}
	}
	return ""
}

// activeStates are the states of goroutines that are running or wait only for the simulator.
var activeStates = []string{
	"coroutine", "running", "runnable", "synctest.Run", "synctest.Wait",
	"GC assist marking", "GC assist wait", "preempted", "copystack",
}
