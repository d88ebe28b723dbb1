package world

// The calls of a store that is a library. Like operations on files, they run on the caller's
// goroutine, and take a step of the scheduler only for a fault.

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// Embedded returns World.Embedded.
func (inst *Instance) Embedded() any { return inst.process.world.Embedded }

// NewSession returns a number that no other connection of the run has.
func (inst *Instance) NewSession() int {
	w := inst.process.world
	w.relayConns++
	return w.relayConns
}

// EmbeddedCall is one call of such a store.
type EmbeddedCall struct {
	inst  *Instance
	point string
	op    *operation.Op
	// task links its events in the journal, although no task runs it.
	task    int
	due     dueFaults
	errText string
	// failsAt is the point of the operation on a file that a fault will make fail, or "". The
	// library meets that error itself, so its answer and the state of its transaction are real.
	failsAt   string
	hasFailed bool
	// FailsAlone says that a fault asks the backend to fail the call, and to keep its transaction.
	FailsAlone bool
	visit      func(simdisk.Operation)
	// readerStays is until when the reader of a fault keeps its lock, on the file busyFile.
	readerStays time.Duration
	busyFile    string
}

// Issue records a call. The backend may complete op later.
func (inst *Instance) Issue(point, text string, op *operation.Op) *EmbeddedCall {
	w := inst.process.world
	by := w.Hooks.caller()
	w.lastTask++
	c := &EmbeddedCall{inst: inst, point: point, op: op, task: w.lastTask, due: w.countHitOf(inst.process, point)}
	w.Hooks.issuing(len(w.journal.Events), by)
	c.record(journal.Issued, w.journal.Command(journal.Command{Point: point, Name: w.config.Kernel.WithoutFolders(text), Op: op}))
	return c
}

// Inject fires the faults of a position, and returns for how long they hold the caller.
func (c *EmbeddedCall) Inject(position faults.Position) (hold time.Duration) {
	isDue := func(p *faultspec.Planned[faults.Fault]) bool { return p.Fault.Position == position }
	if !slices.ContainsFunc(c.due, isDue) {
		return 0
	}
	c.inst.pass(context.Background(), c.point, "", func() {
		w, t := c.inst.begin()
		own := t.id
		defer func() { t.id = own }()
		t.id = c.task
		t.point = c.point
		t.sending = true // a stall then only adds to the delay
		w.Inject(t, c.due, position)
		hold = t.delay
		if _, ok := t.Injected(faults.IOError); ok {
			c.failsAt = simdisk.PointWrite
		}
		if _, ok := t.Injected(faults.ReadError); ok {
			c.failsAt = simdisk.PointRead
		}
		if _, ok := t.Injected(faults.FailStatement); ok {
			c.FailsAlone = true
		}
		if busy, ok := t.Take(faults.SQLiteBusyCommit); ok {
			c.inst.lockedOut = c
			c.readerStays = w.now + busy.Span
			w.HoldRun(busy.Span, func() {})
		}
	})
	return hold
}

// FailsToRead reports whether the call's first read of a file will fail.
func (c *EmbeddedCall) FailsToRead() bool { return c.failsAt == simdisk.PointRead }

// Enter attributes the process's operations on files to the call, until Leave. visit sees each
// before its faults.
func (c *EmbeddedCall) Enter(statement journal.Statement, visit func(simdisk.Operation)) {
	c.visit = visit
	c.inst.process.world.annotate(c.task, statement)
	c.inst.embedded = c
}

// Leave may be called repeatedly.
func (c *EmbeddedCall) Leave() {
	if c.inst.embedded == c {
		c.inst.embedded = nil
	}
}

// Applied records the result.
func (c *EmbeddedCall) Applied(reply backend.Reply) {
	w := c.inst.process.world
	if c.inst.lockedOut == c {
		c.inst.lockedOut = nil
	}
	c.errText = w.config.Kernel.WithoutFolders(reply.Error)
	c.record(journal.Applied, w.journal.Reply(journal.Reply{Point: c.point, Documents: reply.Rows, Error: c.errText}))
	c.record(journal.Remarked, &journal.Remark{Text: cmp.Or(c.errText, reply.Text)})
}

// Answered records that the caller goes on.
func (c *EmbeddedCall) Answered() {
	c.record(journal.Answered, c.inst.process.world.journal.Reply(journal.Reply{Point: c.point, Error: c.errText}))
}

func (c *EmbeddedCall) record(kind journal.Kind, data journal.Data) {
	c.inst.recordFor(c.task, kind, data)
}

// failsOnFile reports whether an operation on a file must fail. c may be nil. The error lasts until
// the call does something else, since older versions of modernc.org/libc try a write five times.
func (c *EmbeddedCall) failsOnFile(point string) bool {
	if c == nil {
		return false
	}
	if c.failsAt == point {
		c.hasFailed = true
		return true
	}
	if c.hasFailed {
		c.failsAt = ""
	}
	return false
}

// meetsReader reports whether a fault refuses a lock that excludes the readers of a file.
func (inst *Instance) meetsReader(file string) bool {
	if inst.embedded != nil {
		inst.embedded.op.Does |= operation.AwaitsReaders
	}
	c := inst.lockedOut
	if c == nil || inst.process.world.bubble.Now() >= c.readerStays {
		return false
	}
	if c.busyFile == "" {
		c.busyFile = file
		c.record(journal.Remarked, &journal.Remark{Text: "✗ another connection goes on reading", Detail: file})
	}
	return file == c.busyFile
}

// visitFile returns the description of a change of a file. It returns nil if c is nil.
func (c *EmbeddedCall) visitFile(change simdisk.Operation) *operation.Op {
	if c == nil {
		return nil
	}
	c.visit(change)
	op := operation.At(change.Point)
	op.Does |= operation.PartOfCall
	return &op
}
