package crashtable

// The row "during recovery". The code that takes over from a dead process runs in no fault-free
// scene, so no single fault can hit it. This row crashes a worker first, and then injects its
// faults into the calls that only the crash has caused.

import (
	"maps"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

const duringRecovery = "during recovery"

// maxRecoveryCalls bounds the calls of a recovery that get faults.
const maxRecoveryCalls = 3

// Recovery is the run of a scene with one crash.
type Recovery struct {
	// Baseline has no spans. Its journal is nil until the crash has been run.
	Baseline
	// Crash is zero if the scene has failed without a fault, or if the options exclude the crash.
	Crash faults.Fault
	// Excluded tells those two cases apart.
	Excluded bool
	// Until is when the checkup of the run has begun.
	Until Moment
}

// FirstCrash returns the recovery that the caller has to run. The worker restarts, since some
// subjects recover a worker's jobs only then.
func FirstCrash(subject *Subject, scope Scope, baselines []Baseline) Recovery {
	for _, baseline := range baselines {
		for _, span := range baseline.Spans {
			if span.Window != subject.CrashIn || span.Shape != During {
				continue
			}
			site := timeSite(span.Process, span.From.Time+IntoSpan)
			crash := site.Fault(faults.Crash, faults.Before)
			crash.Span = restartDelay
			if !scope.Permits(crash, site) {
				return Recovery{Excluded: true}
			}
			return Recovery{Baseline: Baseline{Scene: baseline.Scene}, Crash: crash}
		}
	}
	return Recovery{}
}

// Unchecked returns the claim that the row could not check, if its first crash has done harm.
func (r Recovery) Unchecked() []TableClaim {
	if !r.Failed {
		return nil
	}
	return []TableClaim{{Name: "all claims " + duringRecovery, Unchecked: "a first crash that breaks no claim, not even an accepted one"}}
}

// inRecovery adds the plans of the row.
func (p *Planner) inRecovery(recovery Recovery) {
	if recovery.Journal == nil || recovery.Failed {
		p.leaveOutRecovery(recovery.Excluded)
		return
	}
	p.baseline = &recovery.Baseline
	p.trial = Trial{Scene: recovery.Name}.with(recovery.Crash)
	for _, c := range p.recoveryCalls(recovery.Until) {
		p.span = Span{Window: duringRecovery, Shape: Trailing, Process: c.Process}
		p.atCall(c)
	}
}

// leaveOutRecovery marks the cells that lack their runs, because there is no recovery to hit.
func (p *Planner) leaveOutRecovery(excluded bool) {
	for _, column := range p.subject.columns() {
		switch cell := p.Table.Cell(duringRecovery, column); {
		case column == noFault:
		case excluded:
			cell.Excluded = true
		default:
			cell.Plans++
		}
	}
}

// recoveryCalls returns the workers' calls that no fault-free run makes. Writes are preferred,
// since the others are often only the new connections of a pool.
func (p *Planner) recoveryCalls(until Moment) []call {
	known := maps.Clone(p.usualCalls)
	var writes, others []call
	for _, c := range callsOf(p.baseline.Journal, p.baseline.Sites) {
		if known[c.key] || c.Event > until.Event || !p.subject.isWorker(c.Process) {
			continue
		}
		known[c.key] = true
		if c.Has(operation.Writes) || c.Has(operation.Commits) {
			writes = append(writes, c)
		} else {
			others = append(others, c)
		}
	}
	chosen := slices.Concat(writes, others)
	return chosen[:min(len(chosen), maxRecoveryCalls)]
}
