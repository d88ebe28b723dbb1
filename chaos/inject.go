package chaos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Restart is a fault of real runs only: a graceful shutdown and restart, as in a deployment.
const Restart faults.Kind = "restart"

// supportedKinds can be injected into real processes.
var supportedKinds = []faults.Kind{
	faults.Crash, faults.Freeze, faults.Stall, faults.LoseCall, faults.LoseReply, faults.Partition,
	faults.Late, faults.Conflict, faults.Failover, Restart,
}

// faultQueue holds the faults that have not fired yet.
type faultQueue struct {
	mu      sync.Mutex
	pending []*pendingFault
}

// pendingFault is a fault with the number of times its point was reached.
type pendingFault struct {
	faults.Fault
	seen     int
	anywhere bool // fire at any eligible point
}

func (p *faultQueue) add(faults ...faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range faults {
		p.pending = append(p.pending, &pendingFault{Fault: f})
	}
}

// due counts a process's visit to a point, and removes and returns the faults that fire there.
func (p *faultQueue) due(process *process, point string) (due []faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = slices.DeleteFunc(p.pending, func(w *pendingFault) bool {
		if w.anywhere && process.name != publisher && slices.Contains(injectionPoints(w.Kind), point) {
			w.Point = point
		}
		if w.Point != point || w.Process != faults.AnyProcess && w.Process != process.name {
			return false
		}
		if process.neverKilled && (w.Kind == faults.Crash || w.Kind == Restart) {
			return false
		}
		if w.seen++; w.seen != w.Occurrence {
			return false
		}
		due = append(due, w.Fault)
		return true
	})
	return due
}

// allowAnyPoint lets pending faults fire at the next eligible point of any worker.
func (p *faultQueue) allowAnyPoint() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.pending {
		w.anywhere = true
	}
}

func (p *faultQueue) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pending = nil
}

func (p *faultQueue) remaining() (remaining []faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.pending {
		remaining = append(remaining, w.Fault)
	}
	return remaining
}

// outcome is the effect of faults on an operation.
type outcome uint8

const (
	answered  outcome = iota
	lost              // the caller gets no reply
	refused           // the operation fails without running
	abandoned         // the operation runs after the caller has given up
)

// withFaults runs the operation, injecting the faults that are due before and after it. hangUp
// closes the caller's connection.
func (l *incarnation) withFaults(point string, task int, operation, hangUp func()) outcome {
	due := l.run.faults.due(l.process, point)
	result := answered
	for _, fault := range due {
		if fault.Position == faults.Before && result == answered {
			result = l.inject(fault, task, hangUp)
		}
	}
	switch {
	case result == lost || result == refused:
		return result
	case result == answered && l.isDead():
		return lost // the process died first
	}
	operation()
	for _, fault := range due {
		if fault.Position != faults.Before && l.inject(fault, task, hangUp) != answered {
			return lost
		}
	}
	if result == abandoned || l.isDead() {
		return lost
	}
	return answered
}

// inject applies one fault. A crash after the reply is injected before its delivery, which is
// equivalent: the process has not acted on the reply yet.
func (l *incarnation) inject(fault faults.Fault, task int, hangUp func()) outcome {
	r, recorded := l.run, &journal.Fault{Fault: fault}
	r.record.mu.Lock()
	r.record.injected = append(r.record.injected, fault)
	r.record.add(journal.Event{Kind: journal.FaultStruck, Process: l.index, Task: task, Data: recorded})
	r.record.mu.Unlock()
	r.printFault(l.name, fault)
	switch fault.Kind {
	case faults.Crash:
		l.kill(fault.Span)
		return lost
	case faults.Freeze:
		if thawed := l.freeze(fault.Span); fault.Position == faults.Before {
			<-thawed // as if the process had not sent the request yet
		}
	case faults.Stall:
		r.holdFault(fault.Span, func() {})
	case faults.LoseCall, faults.LoseReply:
		return lost
	case faults.Partition:
		l.partition(fault.Span)
		r.tasks.Go(func() { r.holdFault(fault.Span, func() {}) })
		return lost
	case faults.Late:
		hangUp()
		r.holdFault(fault.Span, func() {})
		return abandoned
	case faults.Conflict:
		return refused
	case faults.Failover, killPrimary, pausePrimary:
		l.failOver(recorded)
	case Restart:
		l.terminate(false)
	}
	return answered
}

func (r *run) printFault(process string, fault faults.Fault) {
	if r.options.Say == nil {
		return
	}
	lasts := ""
	if entry, _ := faults.Lookup(fault.Kind); fault.Span > 0 {
		lasts = fmt.Sprintf(", %s %v", cmp.Or(entry.Span, "for"), fault.Span)
	}
	r.sayMu.Lock()
	defer r.sayMu.Unlock()
	fmt.Fprintf(r.options.Say, "%12s  %-10s  %s %s %s%s\n", journal.Clock(r.record.now()),
		process, fault.Kind, fault.Position, fault.Point, lasts)
}

// holdFault waits for the span and then calls then. Meanwhile the fault counts as active, so the
// run cannot settle.
func (r *run) holdFault(span time.Duration, then func()) {
	r.activeFaults.Add(1)
	defer r.activeFaults.Add(-1)
	sleep(r.context, span)
	then()
}

func sleep(ctx context.Context, span time.Duration) {
	timer := time.NewTimer(span)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
