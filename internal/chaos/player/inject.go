package player

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Restart is a fault of real runs only: a graceful shutdown and restart, as in a deployment.
const Restart faults.Kind = "restart"

// supportedKinds can be injected into real processes.
var supportedKinds = []faults.Kind{
	faults.Crash, faults.Freeze, faults.Stall, faults.LoseCall, faults.LoseReply, faults.Partition,
	faults.LateCommand, faults.Conflict, faults.Failover, faults.Drop, Restart,
}

// faultQueue holds the faults of a run.
type faultQueue struct {
	mu       sync.Mutex
	planned  faultspec.Matcher[faults.Fault]
	anywhere bool // see allowAnyPoint
	// See expectOne.
	onlyOne, waitsForEvent bool
}

func (p *faultQueue) add(faults ...faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.anywhere = false
	for _, f := range faults {
		p.planned.Add(f, f.Occurrence, cmp.Or(f.Count, 1))
	}
}

// expectOne makes the next faults alternatives for the workers: the first that fires removes the
// others. Unless armed is set, none fires before an event is published, since it would only hit an
// idle poll.
func (p *faultQueue) expectOne(armed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.onlyOne = true
	p.waitsForEvent = !armed
}

// arm lets the faults of expectOne fire, since the publisher has begun to write.
func (p *faultQueue) arm() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waitsForEvent = false
}

func isBefore(position faults.Position) bool { return position == faults.Before }
func isAfter(position faults.Position) bool  { return position != faults.Before }
func anyPosition(faults.Position) bool       { return true }

// due counts a process's visit to a point, and returns the faults that fire there at the positions.
func (p *faultQueue) due(process *process, point string, at func(faults.Position) bool) (due []faults.Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waitsForEvent || (p.onlyOne && process.name == publisher) {
		return nil
	}
	matches := func(f *faults.Fault) bool {
		if !at(f.Position) {
			return false
		}
		if p.anywhere && process.name != publisher && slices.Contains(injectionPoints(f.Kind), point) {
			f.Point = point
		}
		spared := process.neverKilled && (f.Kind == faults.Crash || f.Kind == Restart)
		return f.Point == point && (f.Process == faults.AnyProcess || f.Process == process.name) && !spared
	}
	fired := p.planned.Due(matches)
	for _, planned := range fired {
		planned.Done, due = true, append(due, planned.Fault)
	}
	if p.onlyOne && len(fired) > 0 {
		p.planned = fired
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

// effect is what faults do to an operation.
type effect uint8

const (
	answered   effect = iota
	lost              // the caller gets no reply
	conflicted        // the operation fails without running, as a write conflict
	refused           // likewise, for a missing permission
	abandoned         // the operation runs after the caller has given up
)

// withFaults runs the operation, injecting the faults that are due before and after it. hangUp
// closes the caller's connection. In a trial, no fault follows an operation without effect.
func (l *incarnation) withFaults(point string, task int, operation func() (effective bool), hangUp func()) effect {
	result := answered
	for _, fault := range l.run.faults.due(l.process, point, isBefore) {
		if result == answered {
			result = l.inject(fault, task, hangUp)
		}
	}
	switch {
	case result != answered && result != abandoned:
		return result
	case result == answered && l.isDead():
		return lost // the process died first
	}
	effective := operation()
	if effective || l.run.trial.Load() == nil {
		for _, fault := range l.run.faults.due(l.process, point, isAfter) {
			if l.inject(fault, task, hangUp) != answered {
				return lost
			}
		}
	}
	if result == abandoned || l.isDead() {
		return lost
	}
	return answered
}

// inject applies one fault. A crash after the reply is injected before its delivery, which is
// equivalent: the process has not acted on the reply yet.
func (l *incarnation) inject(fault faults.Fault, task int, hangUp func()) effect {
	r, recorded := l.run, &journal.Fault{Fault: fault}
	r.record.recordFault(l, task, recorded)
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
		r.stall(recorded)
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
		return conflicted
	case faults.Refuse:
		return refused
	case faults.Failover, killPrimary, pausePrimary:
		l.failOver(recorded)
	case Restart:
		l.terminate(false)
	}
	return answered
}

func (r *record) recordFault(l *incarnation, task int, fault *journal.Fault) {
	l.noteFault(fmt.Sprintf("%s %s %s", fault.Kind, fault.Position, fault.Point))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.injected = append(r.injected, fault.Fault)
	r.add(journal.Event{Kind: journal.FaultStruck, Process: l.index, Task: task, Data: fault})
}

// recordHold records the stall of a handler, and of its worker's writes to the queue.
func (l *incarnation) recordHold(point string) {
	fault := faults.Fault{Kind: faults.Stall, Process: l.name, Point: point, Position: faults.After, Occurrence: 1}
	l.run.record.recordFault(l, 0, &journal.Fault{Fault: fault})
	l.remark("is held, and so are its writes to the queue")
}

// noteFault adds a fault to the trace, and remembers the first worker that has had one.
func (l *incarnation) noteFault(text string) {
	l.trace(Step{Kind: Injection, Name: text})
	r := l.run.record
	r.mu.Lock()
	defer r.mu.Unlock()
	r.injectedAt = r.now()
	if r.victim == nil && l.name != publisher {
		r.victim = l.process
	}
}

// stall holds a command for the fault's span. A stall without a span lasts until the lease that it
// endangers is lost.
func (r *run) stall(fault *journal.Fault) {
	if fault.Span > 0 {
		r.holdFault(fault.Span, func() {})
		return
	}
	began := r.clock.Now()
	r.awaitLostAttempt(r.context)
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	fault.Span = r.since(began).Round(time.Millisecond)
}

func (r *run) printFault(process string, fault faults.Fault) {
	lasts := ""
	if entry, _ := faults.Lookup(fault.Kind); fault.Span > 0 {
		lasts = fmt.Sprintf(", %s %v", cmp.Or(entry.Span, "for"), fault.Span)
	}
	r.say(process, fmt.Sprintf("%s %s %s%s", fault.Kind, fault.Position, fault.Point, lasts))
}

func (r *run) say(process, what string) {
	if r.options.Say == nil {
		return
	}
	r.sayMu.Lock()
	defer r.sayMu.Unlock()
	fmt.Fprintf(r.options.Say, "%12s  %-10s  %s\n", journal.Clock(r.record.now()), process, what)
}

// holdFault waits for the span and then calls then. Meanwhile the fault counts as active, so the
// run cannot settle.
func (r *run) holdFault(span time.Duration, then func()) {
	r.activeFaults.Add(1)
	defer r.activeFaults.Add(-1)
	r.clock.Sleep(r.context, span)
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
