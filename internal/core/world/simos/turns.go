package simos

// The scheduling decisions of a run. Two runs are the same only if these are.

import (
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// Turn is a scheduling decision, in terms that hold in any process of one test binary.
type Turn struct {
	Goroutine uint32
	Time      time.Duration
	After     string `json:",omitempty"` // the goroutine's last line that synchronizes
}

func (t Turn) String() string {
	if t.After == "" {
		return fmt.Sprintf("goroutine %08x runs at %v", t.Goroutine, t.Time)
	}
	return fmt.Sprintf("goroutine %08x resumes at %v, after %s", t.Goroutine, t.Time, t.After)
}

// maxTraced bounds the memory of a trace.
const maxTraced = 1 << 18

// TraceTurns makes the run keep its turns, and not only their checksum.
func (*Kernel) TraceTurns() { hooks.Runtime.Switches.Trace(make([]hooks.SimTurn, maxTraced)) }

// Checksum is a hash of the turns so far.
func (*Kernel) Checksum() uint64 {
	sum, _ := hooks.Runtime.Switches.Checksum()
	return sum
}

// Turns returns those that were traced.
func (*Kernel) Turns() (turns []Turn) {
	_, traced := hooks.Runtime.Switches.Checksum()
	for _, t := range traced {
		turn := Turn{Goroutine: GoroutineID(t.Goroutine), Time: time.Duration(t.Time)}
		if t.PC != 0 {
			turn.After = visitedLineAt(t.PC).String()
		}
		turns = append(turns, turn)
	}
	return turns
}
