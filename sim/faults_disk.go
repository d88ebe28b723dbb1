package sim

// The faults of storage, and their injection points.

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/host"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/faultspec"
	in "github.com/fencepost-sim/fencepost/internal/injection"
	"github.com/fencepost-sim/fencepost/internal/runtime/simdisk"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

var file = in.Of(faultspec.Files)

func init() {
	// A power loss differs from a crash only while something is unsynced. A test that leaves out
	// crashes does not expect one either.
	leavesUnsynced := func(s site, x *setting) bool { return s.Call && s.Unsynced && x.Allows(faults.Crash) }
	hasUnsynced := func(s site, x *setting) bool { return s.WasUnsynced && x.Allows(faults.Crash) }
	hasFiles := func(s site, x *setting) bool { return x.Uses(s.Process, faultspec.Files) && x.Allows(faults.Crash) }
	define(definition{Kind: faults.PowerLoss, Needs: theRuntime, Outage: hasFiles, Counts: powerLossOutcomes, Tries: []try{
		{Position: unanswered, At: leavesUnsynced, Spans: restarting},
		{Position: before, At: in.And(hasUnsynced, waiting), Spans: restarting},
		{Position: before, At: in.And(hasUnsynced, file, in.Acted), Spans: restarting},
		{Position: before, At: in.And(hasUnsynced, in.Point(faultspec.ProcessExit))},
	}}, func(t *task, f faults.Fault) {
		t.process.losePower(f)
		panic(host.Killed{})
	})

	define(definition{Kind: faults.DiskFull, Needs: theRuntime, Tries: []try{
		{Position: before, At: in.Point(simdisk.PointOpen, simdisk.PointWrite), Spans: restarting},
	}}, func(t *task, f faults.Fault) {
		w := t.process.world
		w.config.Kernel.FillDisk(t.process.name, f.Span)
		w.holdWhileAlive(f.Span, func() {})
	})

	// link.File applies it.
	in.Define(definition{
		Kind: faults.IOError, Needs: in.Requirement{What: "an operation on a file", Holds: file},
		Tries: []try{{Position: before, At: file, Priority: in.FirstError}},
	})
}

// powerLossOutcomes returns the typical ones, and a random one that differs from site to site.
func powerLossOutcomes(f faults.Fault) []int {
	return []int{
		int(simdisk.NamesSurvive), int(simdisk.NothingSurvives), int(simdisk.LastWriteTorn),
		int(simdisk.RandomOutcomes) + f.Occurrence,
	}
}

// File runs on the caller's goroutine, and takes a step of the scheduler only for a fault. So files
// cost little, and do not shift the schedule of a plan that has no fault there.
func (l *link) File(op simdisk.Operation, apply func(fail bool) simdisk.Applied) {
	p, w := l.process, l.process.world
	record := func(kind journal.Kind, data journal.Data) {
		w.journal.Append(journal.Event{Step: w.step, Time: max(w.now, w.bubble.Now()), Kind: kind, Process: p.index, Data: data})
	}
	command := w.journal.Command(journal.Command{Point: op.Point, Name: op.Verb, Detail: op.Detail})
	record(journal.Issued, command)
	due := w.countHitOf(p, op.Point)
	planned := func(matches func(faults.Fault) bool) bool {
		return slices.ContainsFunc(due, func(p *faultspec.Planned[faults.Fault]) bool { return matches(p.Fault) })
	}
	inject := func(positions ...faults.Position) {
		if !planned(func(f faults.Fault) bool { return slices.Contains(positions, f.Position) }) {
			return
		}
		// the context is never done
		_ = l.Ask(context.Background(), "", op.Point, func() string { return op.Verb }, func() {
			w.current.point = op.Point
			for _, position := range positions {
				w.inject(w.current, due, position)
			}
		})
	}
	inject(faults.Before)
	applied := apply(planned(func(f faults.Fault) bool { return f.Kind == faults.IOError }))
	record(journal.Answered, w.journal.Reply(journal.Reply{
		Point: op.Point, Documents: int64(applied.Unsynced), Error: errorText(applied.Err),
	}))
	inject(faults.Unanswered, faults.After)
}

// losePower kills the process, and takes back what its host has not synced.
func (p *Process) losePower(fault faults.Fault) {
	inst := p.instance
	if p.dead || !p.finishRemarks(func() { p.losePower(fault) }) || inst.dead {
		return
	}
	p.kill(string(faults.Crash), fault.Span)
	p.loseUnsynced(fault)
}

// exited is called by the task that has ended a successful process.
func (p *Process) exited() {
	w := p.world
	for _, due := range w.countHitOf(p, faultspec.ProcessExit) {
		if due.Fault.Kind == faults.PowerLoss && p.dead {
			due.Done = true
			w.recordFault(w.current, due.Fault)
			p.loseUnsynced(due.Fault)
		}
	}
}

func (p *Process) loseUnsynced(powerLoss faults.Fault) {
	w := p.world
	for _, loss := range w.config.Kernel.LosePower(p.name, powerLoss.Count) {
		remark := &journal.Remark{Text: "✗ on its disk,", Detail: loss}
		w.record(journal.Event{Kind: journal.Remarked, Process: p.index, Data: remark})
	}
}
