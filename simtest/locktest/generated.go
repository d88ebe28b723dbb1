package locktest

// The generated workloads of a lock.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

func (c Claims) grammar() crashtable.Grammar {
	return crashtable.Grammar{Name: "ask", Fields: []crashtable.Field{
		// It comes during the last hold, together with the last call, or just as that hold ends.
		{Name: "after", Small: 2, Most: 2, Relative: true},
		// Its hold is short, over at once, or long.
		{Name: "holds", Small: 2, Most: 2},
		// Only a shared client has several goroutines. Otherwise the processes take turns.
		crashtable.Field{Name: "node", Small: 1, Most: int64(len(contenders) - 1), Relative: true}.When(c.SharedClient),
		// It waits for ever, gives up soon, or gives up just as the last hold ends.
		crashtable.Field{Name: "gives-up", Small: 1, Most: 2, Relative: true}.When(c.SharedClient),
	}}
}

// generatedScene lets every process go on asking afterwards, since an election may need them all.
func (c Claims) generatedScene(ops []crashtable.Op) *scene {
	short := min(shortHold, c.longestHold())
	s := &scene{turns: max(2, len(ops)), firstTries: slices.Repeat([]time.Duration{rest}, len(contenders))}
	at, last := stagger, time.Duration(0)
	for i, op := range ops {
		ends := at + last
		at += []time.Duration{min(last, short) / 4, 0, last}[op["after"]]
		last = []time.Duration{short, time.Microsecond, c.longestHold()}[op["holds"]]
		s.holds = append(s.holds, last)
		if c.SharedClient {
			patience := []time.Duration{faults.Forever, short / 4, max(time.Microsecond, ends-at)}[op["gives-up"]]
			s.impatient = append(s.impatient, impatient{contenders[op["node"]], at, patience})
		} else if i < len(contenders) {
			s.firstTries[i] = min(at, rest+stagger)
		}
	}
	return s
}
