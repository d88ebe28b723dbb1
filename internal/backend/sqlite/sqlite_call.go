package sqlite

// One statement, from its faults to its account in the journal.

import (
	"cmp"
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// call implements watchedCall.
type call struct {
	*world.EmbeddedCall
	ctx        context.Context
	query      string
	args       []any
	statement  *statement
	op         operation.Op
	blocksPool bool
	// session is nil until Start.
	session *session
	// program is nil until it is known.
	program *program
	// hold is how long Wait blocks.
	hold time.Duration
	rows int64
	err  error

	// These are about its operations on files.
	walWrites                   int
	hasWritten, hasEndedJournal bool
}

func (s *session) Issue(ctx context.Context, query string, args []any, isSole, isReserved bool) watchedCall {
	blocksPool := isSole && isReserved
	if world.InstanceOf(simos.Current()) != s.inst { // a check has borrowed the pool
		return nil
	}
	c := &call{ctx: ctx, query: query, args: args, statement: statementOf(query)}
	c.op = c.statement.Op()
	if c.statement.isScript { // its first words say nothing of the rest
		c.op.Does &= operation.Configures
		c.op.Access = &operation.Access{Subject: c.op.Access.Subject, Defines: c.op.Access.Defines}
	}
	c.op.Access.IsComplete = c.op.Access.Boundary != 0
	if s.transaction != nil {
		c.op.Does |= operation.LockedBefore
		blocksPool = s.transaction.blocksPool
		if c.statement.isPlain && c.statement.mayChangeRows {
			c.op.Does |= operation.FailsAlone
			c.op.Access.KeepSent(fmt.Appendf([]byte(query), " %s", args))
		}
	}
	c.blocksPool = blocksPool
	if blocksPool || s.hasOtherWork() {
		c.op.Does |= operation.BlocksOthers
	}
	if !isSole || s.hasRival {
		c.op.Does |= operation.HasRivals
	}
	c.EmbeddedCall = s.inst.Issue(c.statement.Point, c.statement.Text, &c.op)
	c.hold = c.Inject(faults.Before)
	return c
}

func (*session) Boundaries() (begin, commit, rollback string) { return "begin", "commit", "rollback" }

func (c *call) IsHeld() bool { return c.hold > 0 }

// Wait leaves the caller half of its time. A hold only lets a rival overtake, which a real one does
// within any deadline.
func (c *call) Wait() {
	if !c.IsHeld() {
		return
	}
	if deadline, ok := c.ctx.Deadline(); ok {
		c.hold = min(c.hold, time.Until(deadline)/2)
	}
	time.Sleep(c.hold)
}

func (c *call) Start(watched any) {
	s, ok := watched.(*session)
	if !ok {
		return
	}
	c.session = s
	owesGaps := s.owesGaps() && !c.statement.readsChanges && !c.statement.readsRowID // the gaps are writes too
	s.running++
	s.noteLocks()
	if owesGaps {
		s.leaveGaps()
	}
	if c.statement.mayChangeRows {
		c.program = s.programOfWrite(c.statement, c.query, c.args)
	}
	if c.FailsToRead() {
		s.dropCache()
	}
	if c.FailsAlone {
		s.refuseWrites(true)
	}
	c.Enter(journal.Statement{Session: s.number, Values: c.statement.parameters(c.args)}, c.visitFile)
}

// visitFile notes a commit before its statement returns, since the process may die in between. With
// a WAL, a commit is complete before its frames are synced. Otherwise it ends the journal.
func (c *call) visitFile(op simdisk.Operation) {
	isOfWAL := strings.Contains(op.Detail, "-wal")
	hasFrames := c.walWrites > 1 // the header alone takes one write
	if c.hasEndedJournal || (isOfWAL && hasFrames && op.Point == simdisk.PointSync) {
		c.op.Does |= operation.Commits
	}
	switch op.Point {
	case simdisk.PointWrite:
		c.hasWritten = true
		if c.session.writes(op.Detail) {
			c.op.Does |= operation.HasRivals
		}
		if isOfWAL {
			c.walWrites++
		}
	case simdisk.PointRemove:
		c.hasEndedJournal = strings.Contains(op.Detail, "-journal")
	}
}

func (c *call) Row(err error) {
	if !c.op.Has(operation.Writes) { // between two rows, the program may use files of its own
		c.Leave()
	}
	if err == nil {
		c.rows++
	} else if err != io.EOF {
		c.err = err
	}
}

func (c *call) Finish(err error) {
	c.Leave()
	c.op.Does &^= operation.Commits                   // the result now tells
	if c.statement.isPlain || c.op.Verb == "pragma" { // a busy error would leave no transaction open
		c.op.Does &^= operation.AwaitsReaders
	}
	// database/sql discards some connections after their rollback.
	if c.op.Access.Boundary != operation.Rollback || err != driver.ErrBadConn {
		c.err = cmp.Or(c.err, err)
	}
	if s := c.session; s != nil {
		s.running--
		if c.FailsAlone {
			s.refuseWrites(false)
		}
		c.followTransaction(c.describeAccess())
		s.noteLocks()
	}
	c.Applied(c.reply())
}

func (c *call) Return() {
	c.hold = c.Inject(faults.Unanswered)
	c.Wait()
	c.Answered()
	c.hold = c.Inject(faults.After)
	c.Wait()
}

func (c *call) reply() backend.Reply {
	switch {
	case c.err != nil:
		return backend.Reply{Error: c.statement.errorText(c.err)}
	case !c.statement.isPlain:
		return backend.Reply{Rows: c.rows, Text: "ok"}
	case c.rows == 1:
		return backend.Reply{Rows: 1, Text: "1 row"}
	}
	return backend.Reply{Rows: c.rows, Text: fmt.Sprint(c.rows, " rows")}
}

// describeAccess completes the operation, and reports whether it has changed something.
func (c *call) describeAccess() (hasChanged bool) {
	s, access := c.session, c.op.Access
	if !c.statement.isPlain && access.Boundary != operation.Begin && access.Boundary != operation.Commit {
		// A rollback can undo a change of the schema, and a pragma can turn on cascades.
		s.backend.generation++
	}
	if c.err != nil || access.Boundary != 0 {
		return false
	}
	if !c.statement.isPlain {
		c.rows = s.changedRows()
		access.IsComplete = c.op.Verb == "release" && !c.statement.isScript
		return c.rows > 0 || c.hasWritten
	}
	p := c.program
	if p == nil {
		p = s.programOf(c.query, c.args)
	}
	if s.addTables(access, p) {
		access.Complete()
		access.Target = state.Safe(access.Subject)
	}
	if !p.writes || c.op.Has(operation.Reads) {
		c.op.Does |= operation.Reads
		return false
	}
	c.op.Does |= operation.Writes
	c.rows = s.changedRows()
	return c.rows > 0
}

// followTransaction says whether the statement has committed, and whether it leaves a lock.
func (c *call) followTransaction(hasChanged bool) {
	s, access := c.session, c.op.Access
	isOpen := c.leavesTransactionOpen()
	if isOpen && s.transaction == nil {
		s.transaction = &transaction{begin: access, blocksPool: c.blocksPool}
	}
	t := s.transaction
	if t != nil {
		addUses(t.begin, access)
		t.hasChanged = t.hasChanged || hasChanged
	}
	commits := hasChanged
	switch {
	case isOpen:
		c.op.Does |= operation.LockedAfter
		commits = c.statement.isScript && c.hasWritten
	case t != nil:
		s.transaction = nil
		addUses(access, t.begin)
		if c.op.Verb == "release" { // of the savepoint that has begun the transaction
			access.Boundary = operation.Commit
		}
		commits = access.Boundary != operation.Rollback && (t.hasChanged || c.hasWritten)
	}
	if commits && c.err == nil {
		c.op.Does |= operation.Commits
	}
}

func (c *call) leavesTransactionOpen() bool {
	s, boundary := c.session, c.op.Access.Boundary
	// A further statement would keep the driver from noticing that it has interrupted this one.
	isInterrupted := errors.Is(c.err, context.Canceled) || errors.Is(c.err, context.DeadlineExceeded)
	switch {
	case boundary == operation.Rollback, boundary == operation.Commit && c.err == nil:
		return false
	case boundary != 0 && c.err == nil:
		return true
	case c.statement.isPlain && c.err == nil, isInterrupted, s.running > 0:
		return s.transaction != nil
	}
	return s.isInTransaction()
}

func addUses(to, from *operation.Access) {
	for _, use := range from.Uses {
		to.Add(use.Object, use.Writes)
	}
	to.IsComplete = to.IsComplete && from.IsComplete
}
