package simos

// Goroutines that stay blocked for ever. The runtime proves it: no code that may still run can
// reach what they wait for.

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
)

// LeakWatch configures the check for leaks.
type LeakWatch struct {
	// Wanted is asked before each check, which costs a garbage collection.
	Wanted func() bool
	// Ignore is given the functions of a goroutine's stack, and of its go statement's, innermost
	// first.
	Ignore func(stack, started []string) bool
	Report func(what string)
}

// How long a process stays after its main function has returned, at most. A goroutine may leak only
// when a slow call ends. A process that has failed or was stopped is about to be replaced.
const (
	lingerAfterSuccess = time.Minute
	lingerOtherwise    = 2 * time.Second
)

// CheckLeaksAtReturn is called on the goroutine of a main function that has returned. It waits for
// the other goroutines to end or to block. If the process has failed or was stopped, its idle
// workers are no leak: only its exit has orphaned them.
func (p *Process) CheckLeaksAtReturn(succeeded bool) {
	linger := lingerOtherwise
	if succeeded {
		linger = lingerAfterSuccess
	}
	busy := func(g goroutine) bool { return g.External || !waitsInUserCode(g) }
	for wait := time.Millisecond; linger > 0 && slices.ContainsFunc(p.watched(), busy); wait *= 2 {
		time.Sleep(min(wait, linger))
		linger -= wait
	}
	p.checkLeaks(func(g goroutine) bool { return succeeded || !idle(g) })
}

// checkLiveLeaks checks a process whose main function has not returned.
func (p *Process) checkLiveLeaks() {
	if p.inMain && !p.state.Halted {
		p.checkLeaks(func(goroutine) bool { return true })
	}
}

func (p *Process) checkLeaks(counts func(goroutine) bool) {
	watch := p.kernel.Leaks
	if watch == nil || !watch.Wanted() {
		return
	}
	suspects := slices.DeleteFunc(p.watched(), func(g goroutine) bool { return !counts(g) || !mayLeak(g) })
	if len(suspects) == 0 {
		return
	}
	// As in Go, a collection forgets pools. Each would keep the struct around it reachable.
	maps.DeleteFunc(p.state.Locals, func(key, _ any) bool {
		_, isPool := key.(*sync.Pool)
		return isPool
	})
	unreachable := hooks.Runtime.Unreachable(&p.state)
	leaked := slices.DeleteFunc(suspects, func(g goroutine) bool { return !slices.Contains(unreachable, g.ID) })
	if len(leaked) > 0 {
		p.kernel.Culprit = p.culprit(leaked[0].Stack)
		p.kernel.Culprit.Wait.At = p.kernel.Culprit.Site
		watch.Report(describeLeaks(p.state.Host, leaked))
	}
}

// watched returns the goroutines that run the user's code or were started by it, oldest first. What
// the standard library or a driver keeps for itself is not the user's to end.
func (p *Process) watched() []goroutine {
	all := hooks.Runtime.Blocked(&p.state, true)
	slices.Reverse(all)
	return slices.DeleteFunc(all, func(g goroutine) bool {
		stack, started := framesOf(g.Stack), framesOf(g.Started)
		users := slices.ContainsFunc(stack, ofUser) || len(started) > 0 && ofUser(started[0])
		return !users || p.kernel.Leaks.Ignore(functionsOf(stack), functionsOf(started))
	})
}

// framesOf leaves out the runtime's own frames, as a goroutine dump does.
func framesOf(stack []uintptr) (all []runtime.Frame) {
	for frames, more := runtime.CallersFrames(stack), len(stack) > 0; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if !strings.HasPrefix(frame.Function, "runtime.") && !strings.HasPrefix(frame.Function, "sync.runtime_") {
			all = append(all, frame)
		}
	}
	return all
}

func functionsOf(frames []runtime.Frame) (names []string) {
	for _, frame := range frames {
		names = append(names, frame.Function)
	}
	return names
}

// waitSite returns the frame that waits, outside package sync.
func waitSite(g goroutine) runtime.Frame {
	for _, frame := range framesOf(g.Stack) {
		if !strings.HasPrefix(frame.Function, "sync.") {
			return frame
		}
	}
	return runtime.Frame{}
}

func waitsInUserCode(g goroutine) bool { return ofUser(waitSite(g)) }

// mayLeak rules out what needs no collection. An empty select blocks on purpose, and the harness
// can end each of its own waits.
func mayLeak(g goroutine) bool {
	site := waitSite(g)
	inHarness := strings.HasPrefix(site.Function, module) && !ofUser(site)
	return !inHarness && !slices.Contains([]string{"sleep", "turn", "coroutine", "select (no cases)"}, waitOf(g))
}

func waitOf(g goroutine) string { return strings.TrimSuffix(g.Wait, " (durable)") }

// idle reports whether a goroutine waits for work, and holds none.
func idle(g goroutine) bool {
	return slices.Contains([]string{"chan receive", "select", "sync.Cond.Wait"}, waitOf(g))
}

// describeLeaks shows goroutines with the same stacks once.
func describeLeaks(host string, leaked []goroutine) string {
	var kinds []string
	count := map[string]int{}
	for _, g := range leaked {
		text := fmt.Sprintf("[%s]%s", waitOf(g), formatStack(g.Stack))
		if len(g.Started) > 0 {
			text += "\n  started at" + formatStack(g.Started)
		}
		if count[text]++; count[text] == 1 {
			kinds = append(kinds, text)
		}
	}
	text := fmt.Sprintf("nothing can wake %s of %s", goroutines(len(leaked)), host)
	for _, kind := range kinds[:min(len(kinds), mostShown)] {
		text += fmt.Sprintf("\n  %s %s", goroutines(count[kind]), kind)
	}
	return text
}

func goroutines(count int) string {
	if count == 1 {
		return "1 goroutine"
	}
	return fmt.Sprintf("%d goroutines", count)
}
