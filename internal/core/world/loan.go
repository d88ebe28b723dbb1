package world

// Calls that one process makes through a client of another.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// loan is a call in flight that uses what belongs to another incarnation.
type loan struct {
	borrower *Instance
	what     string
}

// Lend marks a call that uses what belongs to the incarnation, until end is called. If the caller
// is of another incarnation and outlives this one, the call would block for the rest of the run and
// the program would be blamed. So that is reported as a misuse.
func (inst *Instance) Lend(what string) (end func()) {
	caller := InstanceOf(simos.Current())
	if caller == nil || caller == inst || inst.IsTurn() {
		return func() {}
	}
	call := &loan{caller, what}
	inst.loans.Store(call, nil)
	if inst.dead {
		inst.refuseLoans()
	}
	return func() { inst.loans.Delete(call) }
}

// refuseLoans reports the calls of living borrowers, once the incarnation has ended. It names the
// first in the order of their texts, so that a replay names the same.
func (inst *Instance) refuseLoans() {
	var misuses []string
	for key := range inst.loans.Range {
		if call := key.(*loan); !call.borrower.dead {
			misuses = append(misuses, fmt.Sprintf("process %s uses %s that was made by an incarnation of %s which has ended",
				call.borrower.process.name, call.what, inst.process.name))
		}
	}
	if len(misuses) > 0 {
		inst.process.world.Kernel().Misuse(slices.Min(misuses))
	}
}
