package chaos

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Restart is a fault of real runs only: a graceful shutdown and restart, as in a deployment.
const Restart faults.Kind = "restart"

// supportedKinds can be injected into real processes.
var supportedKinds = []faults.Kind{
	faults.Crash, faults.Freeze, faults.Stall, faults.LoseCall, faults.LoseReply, faults.Partition,
	faults.LateCommand, faults.Conflict, faults.Failover, Restart,
}

// faultQueue holds the faults of a run.
type faultQueue struct {
	mu       sync.Mutex
	planned  faultspec.Matcher[faults.Fault]
	anywhere bool // see allowAnyPoint
}

func (p *faultQueue) add(faults ...faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.anywhere = false
	for _, f := range faults {
		p.planned.Add(f, f.Occurrence, 1)
	}
}

// due counts a process's visit to a point, and returns the faults that fire there.
func (p *faultQueue) due(process *process, point string) (due []faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	matches := func(f *faults.Fault) bool {
		if p.anywhere && process.name != publisher && slices.Contains(injectionPoints(f.Kind), point) {
			f.Point = point
		}
		spared := process.neverKilled && (f.Kind == faults.Crash || f.Kind == Restart)
		return f.Point == point && (f.Process == faults.AnyProcess || f.Process == process.name) && !spared
	}
	for _, planned := range p.planned.Due(matches) {
		planned.Done, due = true, append(due, planned.Fault)
	}
	return due
}

// allowAnyPoint lets pending faults fire at the next eligible point of any worker, until the next
// call of add.
func (p *faultQueue) allowAnyPoint() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.anywhere = true
}

func (p *faultQueue) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.planned = nil
}

func (p *faultQueue) remaining() []faults.Fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.planned.Pending()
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
	case faults.LateCommand:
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
