package simos

import (
	"cmp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// stuckAfter is how long a wait must last to count, unless it is part of a cycle of mutexes. Go
// lets any goroutine unlock a mutex or receive from a channel, so nothing else proves a deadlock.
const stuckAfter = time.Minute

// mostShown bounds the stacks in a finding.
const mostShown = 6

type goroutine = hooks.SimGoroutine

// waitGraph is the blocked goroutines of one process.
type waitGraph struct {
	process    *hooks.SimProcess
	goroutines []goroutine
	now        int64
}

// CheckDeadlock reports goroutines of the process that will wait for ever. The harness calls it
// when the process or the run ends. p may be nil.
func (p *Process) CheckDeadlock() {
	if p == nil || p.state.Dead || p.state.Frozen {
		return
	}
	if what := p.describeSpinning(); what != "" && p.kernel.Spins != nil {
		p.report(p.kernel.Spins, nil, what)
		return
	}
	if p.deadlocked(false) == nil {
		p.checkLiveLeaks()
		return
	}
	stuck := p.deadlocked(true)
	// Each goroutine of a cycle may be the oldest, so the lowest line stands for all.
	blocked := slices.MinFunc(stuck, func(a, b goroutine) int {
		return cmp.Or(cmp.Compare(idleness(a), idleness(b)), cmp.Compare(callSite(a.Stack), callSite(b.Stack)))
	})
	p.reportWait(p.kernel.Deadlock, blocked, stuck, p.state.Host+" is deadlocked"+p.describeWaits(stuck))
}

// idleness puts the goroutines that are stuck in the user's code before those that wait for work.
func idleness(g goroutine) (rank int) {
	if idle(g) {
		rank++
	}
	if callSite(g.Stack) == unknownLine {
		rank += 2
	}
	return rank
}

func (p *Process) deadlocked(stacks bool) []goroutine {
	graph := waitGraph{&p.state, hooks.Runtime.Blocked(&p.state, stacks), time.Now().UnixNano()}
	slices.Reverse(graph.goroutines) // oldest first
	for _, g := range graph.goroutines {
		if chain := graph.follow([]goroutine{g}, map[int]bool{}); chain != nil {
			return chain
		}
	}
	if p.asleep(graph) {
		return graph.goroutines
	}
	return nil
}

// internal reports whether only its own process can wake a goroutine.
func (w waitGraph) internal(g goroutine) bool {
	shared := func(h hooks.SimHolder) bool { return h.Process != w.process }
	return !g.External && !slices.ContainsFunc(g.Holders, shared)
}

func (w waitGraph) stuck(g goroutine) bool {
	return w.internal(g) && w.now-g.Since >= int64(stuckAfter)
}

func sending(g goroutine) bool { return strings.HasPrefix(g.Wait, "chan send") }

// follow extends a chain of goroutines that wait for each other's mutexes. It returns the chain if
// it is a cycle, or ends at a holder that has returned or cannot send.
func (w waitGraph) follow(chain []goroutine, visited map[int]bool) []goroutine {
	last := chain[len(chain)-1]
	visited[last.ID] = true
	for _, holder := range last.Holders {
		i := slices.IndexFunc(w.goroutines, func(g goroutine) bool { return g.ID == holder.ID })
		switch {
		case i < 0 || holder.ID == last.ID:
			if w.stuck(last) && !w.handedOver(holder) {
				return chain
			}
		case holder.ID == chain[0].ID:
			return chain
		case sending(w.goroutines[i]) && w.stuck(w.goroutines[i]):
			return append(chain, w.goroutines[i])
		case !visited[holder.ID]:
			if longer := w.follow(append(chain, w.goroutines[i]), visited); longer != nil {
				return longer
			}
		}
	}
	return nil
}

// handedOver reports whether the holder has left the unlocking to a goroutine or a timer that may
// still do it, as in: mu.Lock(); go func() { defer mu.Unlock(); ... }().
func (w waitGraph) handedOver(holder hooks.SimHolder) bool {
	mayUnlock := func(timer hooks.SimTimer) bool { return timerMayUnlock(timer, holder) }
	return slices.ContainsFunc(w.goroutines, func(g goroutine) bool {
		isHeir := g.Parent == holder.ID && g.ID > holder.Youngest && g.Holders == nil && !w.stuck(g)
		return isHeir || slices.ContainsFunc(g.Timers, mayUnlock)
	})
}

// timerMayUnlock holds if a timer's function is a mutex's own method, or if the holder has set it
// to run the user's code. The deadline of a context, or a library's idle timer, unlocks nothing.
func timerMayUnlock(timer hooks.SimTimer, holder hooks.SimHolder) bool {
	frame, _ := runtime.CallersFrames([]uintptr{timer.Function + 1}).Next()
	return strings.HasSuffix(frame.Function, "Unlock-fm") || (timer.Setter == holder.ID && ofUser(frame))
}

// MayIdle says that the process has work that none of its goroutines waits for: an engine, or a
// signal that is not simulated. p may be nil.
func (p *Process) MayIdle() {
	if p != nil {
		p.mayIdle = true
	}
}

// asleep reports whether nothing can wake the process any more, not even SIGTERM. If the signal has
// stopped its workers, a main function that still receives may be blocking on purpose.
func (p *Process) asleep(w waitGraph) bool {
	if !p.inMain || p.mayIdle || p.terminated == 0 || len(w.goroutines) == 0 {
		return false
	}
	woken := func(g goroutine) bool { return g.Since >= p.terminated }
	unmoved := len(w.goroutines) == p.population && !slices.ContainsFunc(w.goroutines, woken)
	unfinished := unmoved || p.handles(syscall.SIGTERM)
	for _, g := range w.goroutines {
		if !w.internal(g) {
			return false
		}
		unfinished = unfinished || sending(g) || strings.HasPrefix(g.Wait, "sync.") || g.Holders != nil
	}
	return unfinished && !strings.HasPrefix(w.goroutines[0].Wait, "select (no cases)")
}
