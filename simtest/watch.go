package simtest

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/runtime/simos"
)

// patience is the pause between two looks at a run that takes long. The clock is the machine's:
// nothing in the run depends on it.
const patience = 10 * time.Second

// watched runs a world. Code that waits for something outside of it, such as the network, keeps
// everybody waiting, and no failure would be printed before the test binary's own timeout: it is
// ended, with the place, when a goroutine stands at the same place in two looks.
func watched(run func()) {
	resolve()
	over, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		if where := blocked(over, patience); where != "" {
			panic("simtest: " + advice(where) + " Its stack:\n\n" + where)
		}
	}()
	defer func() {
		close(over)
		<-stopped
	}()
	run()
}

// advice says what to do about a goroutine that stands still.
func advice(where string) string {
	waitsForMutex := strings.HasPrefix(where, "[sync.Mutex.") || strings.HasPrefix(where, "[sync.RWMutex.")
	switch {
	case waitsForMutex && simos.Available():
		return "a goroutine waits for a mutex that is held outside its simulation. " +
			"Create the mutex in the main function of the process."
	case waitsForMutex:
		return "a goroutine waits for a mutex whose holder is blocked, so virtual time cannot advance. " + notSimulated()
	case strings.HasPrefix(where, "[chan "), strings.HasPrefix(where, "[select]"):
		return "a goroutine waits for a channel from outside the simulation, such as a variable of a package. " +
			"Create the channel in the main function of the process."
	case strings.HasPrefix(where, "[running]"):
		return "a goroutine spins without a pause, so virtual time cannot advance. MongoDB's driver does so when a " +
			"client in use is disconnected with a deadline: use p.Mongo, or disconnect without a deadline."
	}
	return "a goroutine waits for real I/O, so virtual time cannot advance. Reach MongoDB with p.Mongo or p.URI, " +
		"and other systems with World.Serve. " + notSimulated()
}

// resolve lets Go read how this machine looks up names. If a simulated process were the first to
// ask, Go would end the program with a fatal error in the next world.
var resolve = sync.OnceFunc(func() { _, _ = net.DefaultResolver.LookupHost(context.Background(), "localhost") })

// blocked returns the stack of a task that stands still, or nothing when the run is over.
func blocked(over <-chan struct{}, patience time.Duration) string {
	look := time.NewTicker(patience)
	defer look.Stop()
	busy := map[string]int{} // in how many looks in a row a goroutine computed; looked up only
	for before := ""; ; {
		select {
		case <-over:
			return ""
		case <-look.C:
		}
		goroutines := dump()
		where := waitingTask(goroutines)
		place := arguments.ReplaceAllString(where, "")
		if where != "" && place == before {
			return where
		}
		before = place
		looks := map[string]int{}
		for id, stack := range computing(goroutines) {
			if looks[id] = busy[id] + 1; looks[id] == mostLooks {
				return "[running]\n" + stack
			}
		}
		busy = looks
	}
}

// mostLooks is in how many looks in a row ordinary code may be seen at work: a run takes
// milliseconds, or a few seconds if it is long.
const mostLooks = 6

func dump() []string {
	text := make([]byte, 8<<20)
	return strings.Split(string(text[:runtime.Stack(text, true)]), "\n\n")
}

// computing returns the stacks of ordinary goroutines that do not wait, by their numbers.
func computing(goroutines []string) map[string]string {
	found := map[string]string{}
	for _, goroutine := range goroutines {
		state := stateOf.FindStringSubmatch(goroutine)
		if state == nil || state[1] != "running" && state[1] != "runnable" {
			continue
		}
		head, stack, _ := strings.Cut(goroutine, "\n")
		if strings.Contains(head, "synctest bubble") && !strings.Contains(stack, "/sim.(*World).Run") {
			id, _, _ := strings.Cut(head, " [")
			found[id] = stack
		}
	}
	return found
}

// arguments are those of the functions in a dump. Who tries again and again has other ones each
// time.
var arguments = regexp.MustCompile(`0x[0-9a-f]+|goroutine [0-9]+`)

// stateOf is the head of a goroutine in a dump, such as "goroutine 7 [chan receive, 2 minutes]:".
var stateOf = regexp.MustCompile(`^goroutine \d+ \[([^,\]]+)[^\]]*\]:`)

// waitingTask finds, among all goroutines, a coroutine of a simulated task that has its turn and
// waits, or ordinary code that waits for something that virtual time does not bring.
func waitingTask(goroutines []string) string {
	for _, goroutine := range goroutines {
		state := stateOf.FindStringSubmatch(goroutine)
		// The relay to PostgreSQL has its own timeouts.
		if state == nil || slices.Contains(goingOn, state[1]) || strings.Contains(goroutine, "/internal/backend/postgres.") {
			continue
		}
		head, stack, _ := strings.Cut(goroutine, "\n")
		bubbled, rests := strings.Contains(head, "synctest bubble"), strings.Contains(head, "(durable)")
		if bubbled && !rests || !bubbled && strings.Contains(goroutine, "/sim.(*task).body") {
			return fmt.Sprintf("[%s]\n%s", state[1], stack)
		}
	}
	return ""
}

// goingOn are the states of goroutines that wait for none but the world.
var goingOn = []string{"coroutine", "running", "runnable", "synctest.Run", "synctest.Wait", "GC assist marking", "GC assist wait", "preempted", "copystack"}
