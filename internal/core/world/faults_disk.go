package world

// The faults of storage, and their injection points.

import (
	"context"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// file selects the changes of files.
var file = in.And(in.Of(faultspec.Files), in.Not(in.Point(simdisk.PointRead, simdisk.PointClose, simdisk.PointLock)))

// diskLatency is that of a busy disk.
const diskLatency = 50 * time.Millisecond

func init() {
	// A power loss differs from a crash only while something is unsynced. A test that leaves out
	// crashes does not expect one either.
	leavesUnsynced := func(s site, x *setting) bool { return s.Call && s.Unsynced && x.Allows(faults.Crash) }
	hasUnsynced := func(s site, x *setting) bool { return s.WasUnsynced && x.Allows(faults.Crash) }
	hasFiles := func(s site, x *setting) bool { return x.Uses(s.Process, faultspec.Files) && x.Allows(faults.Crash) }
	losePower := func(t *Task, f faults.Fault) {
		t.process.losePower(f)
		panic(t.process.world.config.Killed)
	}
	define(definition{
		Kind: faults.PowerLoss, Cause: in.Crash, Traits: kills,
		Needs: theRuntime, Outage: hasFiles, Counts: powerLossOutcomes,
		Tries: []try{
			{Position: unanswered, At: leavesUnsynced, Spans: restarting},
			{Position: before, At: in.And(hasUnsynced, waiting), Spans: restarting},
			{Position: before, At: in.And(hasUnsynced, file, in.Acted), Spans: restarting},
			{Position: before, At: in.And(hasUnsynced, in.Point(faultspec.ProcessExit))},
		},
	}, losePower)
	writesFiles := func(s site, x *setting) bool { return underRuntime(s, x) && x.Uses(s.Process, faultspec.Files) }
	aWriter := in.Requirement{What: "a process that writes files, under " + runtimeAdvice, Holds: writesFiles}
	mayLosePower := func(_ site, x *setting) bool { return x.Allows(faults.PowerLoss) }
	define(definition{Kind: faults.TornFirstWrite, Cause: in.Crash, Needs: aWriter, OptIn: true, Tries: []try{
		{Position: unanswered, At: in.And(leavesUnsynced, mayLosePower, in.Point(simdisk.PointWrite)), Spans: restarting},
	}}, losePower)

	mayBeSlow := func(_ site, x *setting) bool { return x.Allows(faults.Latency) }
	define(definition{Kind: faults.SlowDisk, Cause: in.SlowCall, Needs: aWriter, Lasts: in.UntilHealed, Tries: []try{
		{Position: before, At: in.And(processStart, mayBeSlow), Spans: in.Lasting(diskLatency)},
		{Position: before, At: in.And(processStart, mayBeSlow), Spans: in.Lasting(diskLatency), Priority: in.Noise},
	}}, func(t *Task, f faults.Fault) { t.process.setDiskLatency(f.Span) })

	define(definition{Kind: faults.DiskFull, Cause: in.FailedCall, Needs: theRuntime, Lasts: in.UntilRestart, Tries: []try{
		{Position: before, At: in.Point(simdisk.PointOpen, simdisk.PointWrite), Spans: restarting},
	}}, func(t *Task, f faults.Fault) {
		w := t.process.world
		w.config.Kernel.FillDisk(t.process.name, f.Span)
		w.HoldWhileAlive(f.Span, func() {})
	})

	// link.File applies it.
	in.Define(definition{
		Kind: faults.IOError, Cause: in.FailedCall, Needs: in.Requirement{What: "an operation on a file", Holds: in.Or(file, in.Embedded)},
		Tries: []try{{Position: before, At: file}}, Lasts: in.UntilRestart,
		// Until a power loss, reads still show the writes that a failed sync has dropped.
		FollowUps: []in.FollowUp{{
			At: in.LaterInLife, After: func(f faults.Fault) bool { return f.Point == simdisk.PointSync },
			Faults: in.Tried(faults.PowerLoss, func(f faults.Fault) bool { return f.Count == int(simdisk.NamesSurvive) }),
		}},
	})

	// link.FileFails applies these. A test that leaves out a failing disk does not expect them.
	mayFail := []try{{
		Position: before, At: func(s site, x *setting) bool { return x.Allows(faults.IOError) && !s.IsEmbedded() },
	}}
	aRead := in.AtPoint(simdisk.PointRead)
	aRead.Holds = in.Or(aRead.Holds, in.Embedded)
	in.Define(definition{Kind: faults.ReadError, Cause: in.FailedCall, Needs: aRead, Tries: mayFail, Lasts: in.UntilRestart})
	in.Define(definition{Kind: faults.CloseError, Cause: in.FailedCall, Needs: in.AtPoint(simdisk.PointClose), Tries: mayFail, Lasts: in.UntilRestart})

	// link.lockFails applies these. Only the table of an application injects them.
	in.Define(definition{Kind: faults.SQLiteBusy, Cause: in.FailedCall, Traits: oneCall, Needs: in.AtPoint(simdisk.PointLock)})
	in.Define(definition{
		Kind: faults.SQLiteBusyCommit, Cause: in.FailedCall, Traits: in.Local, FixedSpan: true,
		Needs: in.Requirement{What: "a commit of SQLite with a rollback journal", Holds: in.Doing(operation.AwaitsReaders)},
	})
	in.Define(definition{
		Kind: faults.FailStatement, Cause: in.FailedCall, Traits: in.Local | in.OneCall,
		Needs: in.Requirement{What: "a write whose failure leaves its transaction open", Holds: in.Doing(operation.FailsAlone)},
	})
}

// powerLossOutcomes returns the typical ones, and a random one that differs from site to site.
func powerLossOutcomes(f faults.Fault) []int {
	at, _ := faultspec.TimeOf(f.Point) // a point in time has only one occurrence
	return []int{
		int(simdisk.NamesSurvive), int(simdisk.NothingSurvives), int(simdisk.LastWriteTorn),
		int(simdisk.RandomOutcomes) + f.Occurrence + int(at.Milliseconds()%997),
	}
}

// File runs on the caller's goroutine, and takes a step of the scheduler only for a fault. So files
// cost little, and do not shift the schedule of a plan that has no fault there.
func (l *link) File(op simdisk.Operation, apply func(fail bool) simdisk.Applied) {
	p, w := l.process, l.process.world
	if p.maxDiskLatency > 0 {
		time.Sleep(p.diskLatencies.latency(p.maxDiskLatency))
	}
	command := w.journal.Command(journal.Command{Point: op.Point, Name: op.Verb, Detail: op.Detail, Op: l.embedded.visitFile(op)})
	w.Hooks.callingFile(len(w.journal.Events))
	l.recordNow(journal.Issued, command)
	due := w.countHitOf(p, op.Point)
	planned := func(matches func(faults.Fault) bool) bool {
		return slices.ContainsFunc(due, func(p *faultspec.Planned[faults.Fault]) bool { return matches(p.Fault) })
	}
	inject := func(positions ...faults.Position) {
		if !planned(func(f faults.Fault) bool { return slices.Contains(positions, f.Position) }) {
			return
		}
		l.pass(context.Background(), op.Point, op.Verb, func() {
			w.current.point = op.Point
			for _, position := range positions {
				w.Inject(w.current, due, position)
			}
		})
	}
	inject(faults.Before)
	applied := apply(l.embedded.failsOnFile(op.Point) || planned(func(f faults.Fault) bool { return f.Kind == faults.IOError }))
	l.recordNow(journal.Answered, w.journal.Reply(journal.Reply{
		Point: op.Point, Documents: int64(applied.Unsynced), Error: ErrorText(applied.Err),
	}))
	inject(faults.Unanswered, faults.After)
}

// FileFails leaves no trace in the journal unless it fails: reads are many, and change nothing.
func (l *link) FileFails(op simdisk.Operation, callSite func() string) bool {
	if op.Point == simdisk.PointLock {
		return l.lockFails(op)
	}
	p, w := l.process, l.process.world
	if w.Hooks.Accessing != nil {
		resume := simos.SuspendCount()
		w.Hooks.Accessing(p.name, p.incarnation, w.bubble.Now(), op.Point, callSite())
		resume()
	}
	kind := faults.ReadError
	if op.Point == simdisk.PointClose {
		kind = faults.CloseError
	}
	fails := l.firesAt(op.Point, kind) || l.embedded.failsOnFile(op.Point)
	if fails {
		if site := callSite(); site != "" {
			op.Verb += " at " + site
		}
		l.recordNow(journal.Remarked, &journal.Remark{Text: "✗ input/output error in the " + op.Verb + " of", Detail: op.Detail})
	}
	return fails
}

func (l *link) lockFails(op simdisk.Operation) bool {
	j := l.process.world.journal
	next := len(j.Events)
	j.Locks = append(j.Locks, journal.Lock{Process: l.process.index, Before: next})
	fails := l.firesAt(op.Point, faults.SQLiteBusy)
	if fails {
		l.process.world.Hooks.callingFile(next)
		l.recordNow(journal.Remarked, &journal.Remark{Text: "✗ another connection holds a lock on", Detail: op.Detail})
	}
	return fails || (op.Verb == simdisk.ExcludeReaders && l.meetsReader(op.Detail))
}

// firesAt counts a visit that the journal does not list, and fires the due faults of a kind.
func (l *link) firesAt(point string, kind faults.Kind) (fires bool) {
	w := l.process.world
	for _, due := range w.countHitOf(l.process, point) {
		if due.Fault.Kind == kind {
			due.Done = true
			fires = true
			l.recordNow(journal.FaultStruck, &journal.Fault{Fault: due.Fault})
		}
	}
	return fires
}

// recordNow records an event that no task carries. It takes no step.
func (l *link) recordNow(kind journal.Kind, data journal.Data) { l.recordFor(0, kind, data) }

func (inst *Instance) recordFor(task int, kind journal.Kind, data journal.Data) {
	w := inst.process.world
	w.journal.Append(journal.Event{Step: w.step, Time: max(w.now, w.bubble.Now()), Kind: kind, Process: inst.process.index, Task: task, Data: data})
}

// losePower kills the process, and takes back what its host has not synced.
func (p *Process) losePower(fault faults.Fault) {
	inst := p.instance
	if p.dead || !p.finishRemarks(func() { p.losePower(fault) }) || inst.dead {
		return
	}
	p.Kill(string(faults.Crash), fault.Span)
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
	w, outcome, tearsFirst := p.world, powerLoss.Count, powerLoss.Kind == faults.TornFirstWrite
	if tearsFirst {
		outcome = int(simdisk.LastWriteTorn)
	}
	for _, loss := range w.config.Kernel.CutPower(p.name, outcome, tearsFirst) {
		remark := &journal.Remark{Text: "✗ on its disk,", Detail: loss}
		w.Record(journal.Event{Kind: journal.Remarked, Process: p.index, Data: remark})
	}
}
