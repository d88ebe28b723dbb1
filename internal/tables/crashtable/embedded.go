package crashtable

// The faults at the calls of a store that is a library. No network lies in between, so a call loses
// no reply, and fails only if its disk does.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
)

// Embed sets world.World.Embedded.
func (r *Run) Embed(backend any) { r.world.Embedded = backend }

func withoutEmbedded(calls []call) []call {
	return slices.DeleteFunc(slices.Clone(calls), call.IsEmbedded)
}

// includeEndsOfTransactions takes both ends of a transaction for work if any of its calls is. They
// may look like those of an idle poll, but only there can it be held.
func includeEndsOfTransactions(deeds []Deed, statements map[int]journal.Statement) {
	begins := map[int]*Deed{} // by session
	for i := range deeds {
		d := &deeds[i]
		if !d.Has(operation.LockedBefore | operation.LockedAfter) {
			continue
		}
		session := statements[d.Task].Session
		if !d.Has(operation.LockedBefore) || begins[session] == nil {
			begins[session] = d
		}
		begin := begins[session]
		begin.IsIdle = begin.IsIdle && d.IsIdle
		if !d.Has(operation.LockedAfter) {
			d.IsIdle = begin.IsIdle
		}
	}
}

// atEmbedded crashes the process only after a commit. Any other call leaves the same data behind as
// the commit before it.
func (p *Planner) atEmbedded(c call) {
	isRepeat := p.span.Repeats && p.faulted[c.key]
	p.faulted[c.key] = true
	if p.span.Effort == Racing {
		p.holdEmbedded(c, faults.Unanswered, history.BriefStall)
	}
	switch {
	case isRepeat:
	case c.MayChange():
		p.add(crash, c.Site, faults.Crash, faults.Unanswered, restartDelay)
		p.add(lostRequest, c.Site, faults.IOError, faults.Before, 0)
	case c.Has(operation.Reads|operation.Writes) && p.Permits(c.Fault(faults.IOError, faults.Before), c.Site):
		// A test that leaves out a failing disk does not expect this either.
		p.add(lostRequest, c.Site, faults.ReadError, faults.Before, 0)
	}
}

// holdEmbedded holds no goroutine that has a lock. The store would keep a rival out, whose timeout
// would then be the hold's doing.
func (p *Planner) holdEmbedded(c call, position faults.Position, length time.Duration) {
	locked := operation.LockedAfter
	if position == faults.Before {
		locked = operation.LockedBefore
	}
	switch {
	case c.Has(locked):
	case c.Has(operation.BlocksOthers):
		p.Table.note("not checked: races at the statements of " + c.Backend.Store().Title +
			" that a program runs while it has another query or transaction open, or has reserved its only connection")
	default:
		p.add(stall, c.Site, faults.Stall, position, length)
	}
}
