package world

// Calls that one process makes through a client of another.

import (
	"fmt"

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
	inst.loans.Add(call)
	if inst.dead {
		inst.refuseLoans()
	}
	return func() { inst.loans.Remove(call) }
}

// refuseLoans reports the calls of living borrowers, once the incarnation has ended.
func (inst *Instance) refuseLoans() {
	for _, call := range inst.loans.List() {
		if !call.borrower.dead {
			inst.process.world.Kernel().Misuse(fmt.Sprintf("process %s uses %s that was made by an incarnation of %s which has ended",
				call.borrower.process.name, call.what, inst.process.name))
		}
	}
}
