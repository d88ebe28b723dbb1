package player

// A service's calls to outside services. Each is an injection point, like a command, and what it
// has done is a part of the data.

import (
	"context"
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
)

// callResults words a call's match for the timeline.
var callResults = map[outbound.Match]string{
	outbound.New:          "● SIDE EFFECT",
	outbound.FreshKey:     "● SIDE EFFECT, with a new idempotency key",
	outbound.ExpiredKey:   "● SIDE EFFECT: its idempotency key has expired",
	outbound.OtherContent: "● SIDE EFFECT, with other content than before",
	outbound.Reverts:      "● SIDE EFFECT: it sets its resource back to an earlier state",
	outbound.SameKey:      "no effect: its idempotency key is known",
	outbound.SameResource: "no effect: it repeats an idempotent request",
	outbound.ReusedKey:    "since its idempotency key was used with another path or body",
}

// Call implements rig.Observer.
func (p *Process) Call(ctx context.Context, call *provider.Call) (answers bool) {
	r := p.run
	if p.IsDead() {
		return false
	}
	mayCount := !p.IsPublisher() && !call.IsRead && !r.options.Service.Ignored.Has(call.Name)
	if mayCount {
		r.noteWritten(call.Name)
	}
	step := &history.Step{Kind: history.Call, Name: call.Name, HasKey: call.MayConflict()}
	if !r.director.Compares(p, step, call, mayCount) {
		step.Result = fmt.Sprintf("%d, not compared", call.Answer().Status)
		p.record(*step)
		return true
	}
	r.busy.RLock()
	defer r.busy.RUnlock()
	defer r.Disturb()() // a round must not end during a call
	step.Writes = true
	perform := func() (isEffective bool) {
		performed := call.Perform()
		step.IsRejected = performed.IsRejected()
		step.ReusesKey = performed.Match == outbound.ReusedKey
		step.Changes = !step.IsRejected && performed.Match.HasEffect()
		step.Result = fmt.Sprint(performed.Status)
		if !step.IsRejected || step.ReusesKey {
			step.Result += ", " + callResults[performed.Match]
		}
		p.record(*step)
		p.noteVisit(history.Visit{Point: call.Name, IsCommand: true, IsEffective: true, Writes: true, IsOwn: true, HasKey: step.HasKey})
		return true
	}
	outcome := r.director.Around(ctx, &Op{Process: p, Step: step}, func() Outcome {
		return p.withFaults(call.Name, 0, perform, func() {})
	})
	r.Journal.NoteOwnCommand(call.Name, outcome != Answered)
	switch outcome {
	case Refused:
		call.Decline()
	case conflicted: // as when a proxy or an SDK has sent the request again after a timeout
		perform()
		call.Conflict()
		p.Remark("gets the status 409, since a request with that key is still running")
	}
	return outcome == Answered || outcome == Refused || outcome == conflicted
}
