package simtest

// Generated workloads, and the invariant that their operations succeed while nothing is wrong.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Op calls the code under test once, with arguments from d, and returns its error. It must pass ctx
// on, which is sometimes cancelled or expired.
type Op func(ctx context.Context, d *Draw) error

// Workload describes what a process can do. [Process.Run] lets the search decide what it does:
// which operations, in which order, from how many goroutines, and with which gaps between them.
// To debug a workload, run it once without faults: go test -v -simtest.seed=1.
//
// A fault excuses calls for twice its own duration, plus Recovery. The longest wait between two
// calls is Recovery plus 10 s. A goroutine that is held back to overlap with a timer waits up to
// ten minutes for it, or one minute if the code is busy meanwhile. If an operation never succeeds
// in any run, the test can still pass, but names that operation.
type Workload struct {
	// Ops are the operations by name, such as "get" and "put".
	Ops map[string]Op
	// Expected selects the errors of Ops and Close that are answers, such as "not found". Any other
	// error is a violation, unless a fault or the call's context explains it.
	Expected func(error) bool
	// Healed, if set, is a last check that may make calls. It runs after all faults are healed,
	// and may take 20 times Timeout, so it can wait for a recurring job. A run with an early Close
	// skips it, and the last call of each operation.
	Healed func(ctx context.Context) error
	// Close, if set, is called once: at the end, or in some runs early, when it may overlap
	// operations and others follow it. They may fail, but must neither panic nor wait until
	// Timeout. If the code forbids such calls, leave Close nil and close after Run. An error of
	// Close is a violation in a run without faults.
	Close func() error

	// Goroutines is the most that call at once. Default 4. Set 1 for code that is not safe for
	// concurrent use: then no calls overlap, not even with Close.
	Goroutines int
	// Calls is the most in a run. Default 32.
	Calls int
	// Timeout is how long a call may take. Default 30 s.
	Timeout time.Duration
	// Recovery is how long after a fault calls may still fail. Default 30 s.
	Recovery time.Duration
}

const opsSucceed = "operations succeed without faults"

// Run calls operations of the workload, as the plan says. After a crash, the next life's Run goes
// on with the remaining calls. Then it heals all faults, waits for Workload.Recovery, and calls
// each operation once more, and Workload.Healed.
//
// It returns an error only if ctx ends. It panics if the workload is invalid. Call it once in a
// life.
func (p *Process) Run(ctx context.Context, load Workload) error {
	if load = load.resolved(); !simos.Available() {
		p.contact.Report("cannot run its workload", func() {
			p.world.misuse = fmt.Errorf("%w: Process.Run needs the deterministic runtime: %s", ErrInvalid, missingRuntime())
		})
		return nil
	}
	r := &scriptRunner{Workload: load, p: p, w: p.world, ctx: ctx, script: p.world.scriptOf(p, load)}
	var goroutines sync.WaitGroup
	numbers := map[int]bool{}
	for _, c := range r.calls {
		numbers[c.Goroutine] = true
	}
	delete(numbers, 0)
	for _, number := range slices.Sorted(maps.Keys(numbers)) {
		goroutines.Go(func() { r.callAll(number) })
	}
	goroutines.Wait()
	if r.heal() {
		r.callAll(0)
	}
	if r.Healed != nil && r.heal() {
		r.judge(ctx, &call{Op: faults.Op{Name: "Healed"}, isHealed: true}, r.Healed)
	}
	if r.Close != nil && !r.closed {
		r.judgeClose(r.Close())
	}
	return context.Cause(ctx)
}

func (l Workload) resolved() Workload {
	if len(l.Ops) == 0 || min(l.Goroutines, l.Calls) < 0 || min(l.Timeout, l.Recovery) < 0 {
		panic("simtest: a Workload needs Ops, and none of its numbers may be negative")
	}
	for name, op := range l.Ops {
		if checkName("an operation", name); op == nil || name == closeOp {
			panic(fmt.Sprintf("simtest: the operation %q is nil, or has the name of Workload.Close", name))
		}
	}
	l.Goroutines, l.Calls = cmp.Or(l.Goroutines, 4), cmp.Or(l.Calls, 32)
	l.Timeout, l.Recovery = cmp.Or(l.Timeout, 30*time.Second), cmp.Or(l.Recovery, 30*time.Second)
	return l
}

// scriptRunner runs a script in one life of its process.
type scriptRunner struct {
	Workload
	*script
	p      *Process
	w      *World
	ctx    context.Context
	closed bool
}

func (r *scriptRunner) callAll(goroutine int) {
	for _, c := range r.calls {
		if c.Goroutine != goroutine || c.turn > 0 || r.ctx.Err() != nil {
			continue
		}
		if r.takeTurn(c); c.Idle > 0 && !r.sleep(c.Idle) {
			return
		}
		r.takeTurn(c)
		switch op := r.Ops[c.Name]; {
		case c.Name == closeOp && r.Close != nil && !r.closed:
			r.closed = true
			r.judge(r.ctx, c, func(context.Context) error { return r.Close() })
		case op != nil:
			ctx, cancel := contextOf(r.ctx, c.Context)
			r.judge(ctx, c, func(ctx context.Context) error { return op(ctx, &c.draw) })
			cancel()
		case c.Name != closeOp:
			r.w.warn(fmt.Sprintf("the plan calls the operation %q, which the workload of %s lacks", c.Name, c.Process))
		}
	}
}

func (r *scriptRunner) takeTurn(c *call) {
	r.w.turns++
	c.turn = r.w.turns
}

func contextOf(parent context.Context, kind string) (context.Context, context.CancelFunc) {
	if timeout, err := time.ParseDuration(kind); err == nil {
		return context.WithTimeout(parent, timeout)
	} else if kind == "expired" {
		return context.WithTimeout(parent, -time.Second)
	}
	ctx, cancel := context.WithCancel(parent)
	if kind == "cancelled" {
		cancel()
	} else if kind == "racing" {
		go cancel()
	}
	return ctx, cancel
}

func (r *scriptRunner) sleep(span time.Duration) (awake bool) {
	select {
	case <-time.After(span):
		return true
	case <-r.ctx.Done():
		return false
	}
}

// recovered returns from when calls have to succeed, as far as the faults so far go.
func (r *scriptRunner) recovered() time.Duration {
	if end := r.w.core.Disrupted(); end >= 0 {
		return end + r.Recovery
	}
	return 0
}

// timeoutOf returns how long a call may take. Healed may wait, but a hang in it has to show before
// Options.Limit ends the run.
func (r *scriptRunner) timeoutOf(c *call) time.Duration {
	const healedTimeouts = 20
	if !c.isHealed {
		return r.Timeout
	} else if limit := r.w.explicitLimit; limit > 0 {
		return min(max(limit-r.w.elapsed()-2*r.Timeout, r.Timeout), healedTimeouts*r.Timeout)
	}
	return healedTimeouts * r.Timeout
}

// judge makes a call. A fault excuses its error, but no fault excuses a call that never returns.
func (r *scriptRunner) judge(given context.Context, c *call, call func(context.Context) error) {
	name, caller, timeout := c.Name, simos.CurrentGoroutine(), r.timeoutOf(c)
	ctx, cancel := context.WithTimeout(given, timeout)
	defer cancel()
	began, returned := r.w.elapsed(), false
	r.callsEnd = began + timeout + 5*r.Timeout // the watch may need three rounds
	var watch *time.Timer
	watch = time.AfterFunc(timeout+r.Timeout, func() {
		if returned || r.ctx.Err() != nil {
			return
		} else if r.w.elapsed() >= r.recovered()+2*r.Timeout {
			wait := simos.Current().WaitOf(caller)
			r.narrateHang(c)
			r.violate(name+" hangs", fmt.Sprintf("%s has not returned after %v%s", name, (r.w.elapsed()-began).Round(time.Second), wait.Stacks), wait)
		} else if r.heal(); r.ctx.Err() == nil {
			watch.Reset(2 * r.Timeout)
		}
	})
	r.narrateStart(c)
	err := call(ctx)
	returned = true
	watch.Stop()
	r.callsEnd = r.w.elapsed() + 6*r.Timeout // another goroutine may just have begun a call
	r.narrateResult(c, err, began)
	r.w.succeeded[name] = r.w.succeeded[name] || err == nil
	failed, took := err != nil && (c.isHealed || !r.expects(err)), r.w.elapsed()-began
	switch {
	case name == closeOp:
		r.judgeClose(err)
	case isOver(given), began < r.recovered():
	case r.closed && failed && isOver(ctx):
		r.violate(name+" hangs", fmt.Sprintf("%s still waits after Close, until its context ends after %v: %v", name, timeout, err), simos.Wait{})
	case r.closed:
	case failed:
		r.violate(name, fmt.Sprintf("%s fails, although no fault is active: %v", name, err), simos.Wait{})
	case took > timeout && err == nil:
		r.violate(name+" is slow", fmt.Sprintf("%s takes %v, although no fault is active", name, took.Round(time.Millisecond)), simos.Wait{})
	}
}

// isOver also reads the clock, since a socket's timer may fire before that of the context.
func isOver(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && !time.Now().Before(deadline)
}

func (r *scriptRunner) expects(err error) bool { return r.Expected != nil && r.Expected(err) }

// judgeClose lets any earlier fault or ended context explain an error, since Close often reports
// what has failed in the background.
func (r *scriptRunner) judgeClose(err error) {
	if err == nil || r.expects(err) || r.ctx.Err() != nil || r.w.core.Disrupted() >= 0 {
		return
	}
	ofContext := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	if !ofContext || !slices.ContainsFunc(r.calls, func(c *call) bool { return c.turn > 0 && c.Context != "" }) {
		r.violate(closeOp, fmt.Sprintf("Close fails, although the run has had no fault: %v", err), simos.Wait{})
	}
}

func (r *scriptRunner) violate(subject, what string, wait simos.Wait) {
	r.p.contact.Report("✗ "+clip.FirstLine(what), func() {
		v := finding.Violation{Property: opsSucceed, Process: r.p.Name(), Subject: subject, What: r.p.Name() + ": " + strings.TrimSpace(what)}
		r.w.raise(waiting(v, wait))
	})
}

// heal waits for the other workloads, ends the faults, and gives the system time to recover. It
// reports whether the last phase can begin.
func (r *scriptRunner) heal() bool {
	r.finished = true
	busy := func(s *script) bool { return !s.finished && !s.process.core.IsGone() }
	for slices.ContainsFunc(r.w.scripts, busy) {
		if !r.sleep(100 * time.Millisecond) {
			return false
		}
	}
	if r.w.healedAt == 0 && r.ctx.Err() == nil {
		r.w.healedAt = r.w.elapsed()
		r.p.contact.Report("all faults are healed", r.w.core.Heal)
	}
	for r.w.elapsed() < r.recovered() {
		if r.ctx.Err() == nil && r.w.core.NeedsHealing() {
			r.p.contact.Report("all faults are healed", r.w.core.Heal)
		}
		if !r.sleep(min(r.recovered()-r.w.elapsed(), r.Recovery)) {
			return false
		}
	}
	return !r.closed && r.ctx.Err() == nil
}
