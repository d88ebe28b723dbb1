package simtest

// Which operations a process calls in a run. The script outlives the process's crashes.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// workloads is the part of a run that concerns generated workloads.
type workloads struct {
	mutex        sync.Mutex
	given        *faults.Workload // of the plan
	workloadSeed uint64
	chosen       *faults.Workload // nil unless the test draws something
	scripts      []*script
	succeeded    map[string]bool // by each operation that was called
	operations   []uintptr       // see functionsOf
	turns        int
	healedAt     time.Duration
	idle         time.Duration // the longest that a script may wait, which the run's limit must allow
}

func (w *workloads) beginWorkloads(given *faults.Workload, seed uint64) {
	w.given, w.workloadSeed = given, seed
}

func (w *workloads) choices() *faults.Workload {
	w.chosen = cmp.Or(w.chosen, &faults.Workload{})
	return w.chosen
}

// listed returns the choices of a run that is over, so that a plan can repeat them.
func (w *workloads) listed() *faults.Workload {
	var calls []*call
	for _, s := range w.scripts {
		calls = append(calls, slices.DeleteFunc(slices.Clone(s.calls), func(c *call) bool { return c.turn == 0 })...)
	}
	// In the order in which they ran, fewer goroutines can often do the same.
	slices.SortFunc(calls, func(a, b *call) int { return a.turn - b.turn })
	for _, c := range calls {
		w.chosen.Ops = append(w.chosen.Ops, c.Op)
	}
	return w.chosen
}

func (w *workloads) lastCallEnd() (end time.Duration) {
	for _, s := range w.scripts {
		end = max(end, s.callsEnd)
	}
	return end.Round(time.Second)
}

func (w *workloads) shapes() (all []search.Script) {
	for _, s := range w.scripts {
		all = append(all, s.shape)
	}
	return all
}

type script struct {
	process     *Process // its latest life
	calls       []*call
	keys, large int64 // how many keys there are, and how many sizes in four are large
	shape       search.Script
	callsEnd    time.Duration // by when its calls so far have returned, or count as hanging
	narrated    bool          // see World.narrated
	finished    bool          // all but the last phase
}

type call struct {
	faults.Op
	turn int // among the calls of the run; 0 until its goroutine gets to it
	draw Draw
	line journal.Output // in the timeline

	isHealed bool // it is Workload.Healed
}

const closeOp = "Close"

// scriptOf returns the script of a process, and generates it in the first life.
func (w *World) scriptOf(p *Process, load Workload) *script {
	w.workloads.mutex.Lock()
	defer w.workloads.mutex.Unlock()
	if i := slices.IndexFunc(w.scripts, func(s *script) bool { return s.process.core == p.core }); i >= 0 {
		w.scripts[i].process = p
		return w.scripts[i]
	}
	if w.choices(); w.succeeded == nil {
		w.succeeded = map[string]bool{}
	}
	s, isListed := &script{process: p, narrated: w.narrated}, w.given != nil && !w.given.Random
	s.shape = search.Script{Process: p.Name(), Began: time.Since(w.start), Goroutines: load.Goroutines, Calls: load.Calls, MaxIdle: w.explicitLimit / 4}
	if load.Close != nil {
		s.shape.Close = closeOp
	}
	var ops []faults.Op
	if isListed {
		ops = slices.DeleteFunc(slices.Clone(w.given.Ops), func(op faults.Op) bool { return op.Process != p.Name() })
	} else {
		ops, w.operations = w.generate(s, load), append(w.operations, functionsOf(load)...)
	}
	var idle time.Duration
	for i, op := range ops {
		c := &call{Op: op, draw: Draw{script: s, given: op.Values, id: fmt.Sprint(p.Name(), ".", i+1)}}
		if c.Values, c.draw.op = nil, &c.Op; !isListed {
			c.draw.random = w.stream(p.Name(), i+1)
		}
		s.calls, idle = append(s.calls, c), idle+op.Idle
	}
	w.scripts, w.idle = append(w.scripts, s), max(w.idle, idle+load.Recovery)
	return s
}

// generate draws the knobs of a run, and then its calls. A random workload leaves out some of the
// operations, since one can undo what another needs to build up (swarm testing). The default
// workload has them all, and is short: each of its calls gets the single faults.
func (w *World) generate(s *script, load Workload) (ops []faults.Op) {
	r, shared, random := w.stream(s.process.Name(), 0), w.stream("", 0), w.given != nil
	all := slices.Sorted(maps.Keys(load.Ops))
	enabled, goroutines, count := all, min(2, load.Goroutines), min(load.Calls, max(12, 2*len(all)))
	gaps, idleOneIn, oddContextOneIn := []time.Duration{0}, 1, 0
	s.keys, s.large = 2, 2
	if random {
		some := slices.DeleteFunc(slices.Clone(all), func(string) bool { return r.IntN(3) == 0 })
		if len(some) > 0 {
			enabled = some
		}
		goroutines, count = 1+r.IntN(load.Goroutines), max(1, load.Calls>>r.IntN(3))
		s.keys, s.large = oneOf[int64](shared, 1, 2, 3, maxKeys), oneOf[int64](shared, 0, 1, 2, 4)
		gaps = []time.Duration{time.Millisecond, 20 * time.Millisecond, time.Second, 6 * time.Second, load.Recovery + 10*time.Second}
		gaps, idleOneIn, oddContextOneIn = gaps[:1+r.IntN(len(gaps))], oneOf(r, 2, 6, count+1), oneOf(r, 0, 0, 3, 10)
	}
	spare := w.explicitLimit / 4
	for i := range count {
		op := faults.Op{Name: oneOf(r, enabled...), Process: s.process.Name(), Goroutine: 1 + r.IntN(goroutines)}
		if !random && i < len(all) {
			op.Name = all[(i+int(w.workloadSeed))%len(all)]
		}
		if r.IntN(idleOneIn) == 0 {
			op.Idle = oneOf(r, gaps...)
		}
		if spare -= op.Idle; w.explicitLimit > 0 && spare < 0 {
			op.Idle = 0
		}
		if oddContextOneIn > 0 && r.IntN(oddContextOneIn) == 0 {
			op.Context = oneOf(r, "cancelled", "expired", "racing", "racing", "1ms", "100ms")
		}
		ops = append(ops, op)
	}
	if random && load.Close != nil && r.IntN(4) == 0 {
		ops[r.IntN(count)].Name = closeOp
	}
	for _, i := range r.Perm(len(all)) {
		ops = append(ops, faults.Op{Name: all[i], Process: s.process.Name()})
	}
	return ops
}
