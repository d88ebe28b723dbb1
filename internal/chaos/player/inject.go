package player

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// SupportedKinds can be injected into real processes.
var SupportedKinds = []faults.Kind{
	faults.Crash, faults.Freeze, faults.Stall, faults.LoseCall, faults.LoseReply, faults.Partition,
	faults.LateCommand, faults.Conflict, faults.Failover, faults.Drop, history.Restart,
}

// RefusalSpan is the span of a refusal in the journal. The proxy refuses a single command.
const RefusalSpan = time.Millisecond

// Outcome is what faults do to an operation.
type Outcome uint8

// The outcomes.
const (
	Answered   Outcome = iota
	Lost               // the caller gets no reply
	Refused            // the operation fails without running, as for a missing permission
	conflicted         // likewise, as a write conflict
	abandoned          // the operation runs after the caller has given up
)

// withFaults runs the operation, injecting the faults that are due before and after it. hangUp
// closes the caller's connection. In a trial, no fault follows an operation without effect.
func (p *Process) withFaults(point string, task int, operation func() (isEffective bool), hangUp func()) Outcome {
	r, outcome := p.run, Answered
	for _, fault := range r.Faults.due(p.Program, point, isBefore) {
		if outcome == Answered {
			outcome = p.inject(fault, task, hangUp)
		}
	}
	switch {
	case outcome != Answered && outcome != abandoned:
		return outcome
	case outcome == Answered && p.IsDead():
		return Lost // the process died first
	}
	isEffective := operation()
	if isEffective || !r.options.HasTrials {
		for _, fault := range r.Faults.due(p.Program, point, isAfter) {
			if p.inject(fault, task, hangUp) != Answered {
				return Lost
			}
		}
	}
	if outcome == abandoned || p.IsDead() {
		return Lost
	}
	return Answered
}

// Inject injects a fault that no plan lists, and that needs no span.
func (p *Process) Inject(kind faults.Kind, position faults.Position, point string) Outcome {
	fault := faults.Fault{Kind: kind, Process: p.Name, Point: point, Position: position, Occurrence: 1}
	switch kind {
	case faults.Crash:
		fault.Span = rows.RestartAfter
	case faults.Refuse:
		fault.Span = RefusalSpan
	}
	if point == history.HandlerCall {
		fault.Point = protocol.Effect
	}
	return p.inject(fault, 0, func() {})
}

// RecordFreeze records a freeze that the caller brings about.
func (p *Process) RecordFreeze(position faults.Position, point string) {
	p.recordFault(faults.Fault{Kind: faults.Freeze, Process: p.Name, Point: point, Position: position, Occurrence: 1}, 0)
}

// RecordSkew records that the caller has moved the process's clock.
func (p *Process) RecordSkew(point string, by time.Duration) {
	p.recordFault(faults.Fault{Kind: faults.SetClock, Process: p.Name, Point: point, Position: faults.Before, Span: by}, 0)
}

func (p *Process) recordFault(fault faults.Fault, task int) *journal.Fault {
	p.record(history.Step{Kind: history.Injection, Name: fmt.Sprintf("%s %s %s", fault.Kind, fault.Position, fault.Point)})
	recorded := &journal.Fault{Fault: fault}
	p.run.Journal.Injected(p.actor, task, recorded)
	return recorded
}

// inject applies one fault. A crash after the reply is injected before its delivery, which is
// equivalent: the process has not acted on the reply yet.
func (p *Process) inject(fault faults.Fault, task int, hangUp func()) Outcome {
	r, recorded := p.run, p.recordFault(fault, task)
	r.printFault(p.Name, fault)
	switch fault.Kind {
	case faults.Crash:
		p.Kill(fault.Span)
		return Lost
	case faults.Freeze:
		thawed := p.freeze(fault.Span)
		if fault.Position == faults.Before {
			<-thawed // as if the process had not sent the request yet
		}
	case faults.Stall:
		r.stall(recorded)
	case faults.LoseCall, faults.LoseReply:
		return Lost
	case faults.Partition:
		p.Partition(fault.Span)
		r.Disturbing(func() { r.Delay(fault.Span) })
		return Lost
	case faults.LateCommand:
		hangUp()
		r.Delay(fault.Span)
		return abandoned
	case faults.Conflict:
		return conflicted
	case faults.Refuse:
		return Refused
	case faults.Failover, rig.KillPrimary, rig.PausePrimary:
		p.failOver(recorded)
	case history.Restart:
		p.Terminate(false)
	}
	return Answered
}

func (p *Process) freeze(span time.Duration) (thawed <-chan struct{}) {
	r, done := p.run, make(chan struct{})
	r.Journal.Emit(journal.ProcessFrozen, p.Index, &journal.Pause{Span: span})
	p.Freeze()
	r.Disturbing(func() {
		defer close(done)
		r.Delay(span)
		if p.Thaw() {
			r.Journal.Emit(journal.ProcessThawed, p.Index, nil)
		}
	})
	return done
}

// failOver takes the primary down. The invariants see a failover, whatever the cause, that lasts
// until the replica set has recovered.
func (p *Process) failOver(recorded *journal.Fault) {
	r, fault := p.run, recorded.Fault
	if fault.Kind != faults.Failover {
		recorded = &journal.Fault{Fault: fault}
		recorded.Kind = faults.Failover
		r.Journal.Emit(journal.FaultStruck, p.Index, recorded)
	}
	r.FailOver(fault.Kind, fault.Span, func(took time.Duration) { r.Journal.SetSpan(recorded, max(fault.Span, took)) })
}

// stall holds a command for the fault's span. A stall without a span lasts until the lease that it
// endangers is lost.
func (r *Run) stall(fault *journal.Fault) {
	if fault.Span > 0 {
		r.Delay(fault.Span)
		return
	}
	began := r.Now()
	r.AwaitLostAttempt(r.Context)
	r.Journal.SetSpan(fault, r.Now()-began)
}

// AwaitLostAttempt waits until an attempt of this round is recorded as worker_lost. It gives up if
// the workers take far longer than a lease for that.
func (r *Run) AwaitLostAttempt(ctx context.Context) {
	deadline := r.Now() + r.Lease() + rig.SettleTime/2
	for ctx.Err() == nil && r.Now() < deadline && !r.Journal.HasLostAttempt() {
		rig.Sleep(ctx, rig.PollInterval)
	}
}

func (r *Run) printFault(process string, fault faults.Fault) {
	lasts := ""
	if entry, _ := faults.Lookup(fault.Kind); fault.Span > 0 {
		lasts = fmt.Sprintf(", %s %v", cmp.Or(entry.Span, "for"), fault.Span)
	}
	r.say(process, fmt.Sprintf("%s %s %s%s", fault.Kind, fault.Position, fault.Point, lasts))
}
