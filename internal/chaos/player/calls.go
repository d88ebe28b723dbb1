package player

// A service's calls to outside services. Each is an injection point, like a command, and what it
// has done is a part of the data.

import (
	"context"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
)

// callResults words a call's match for the timeline.
var callResults = map[outbound.Match]string{
	outbound.New:          "● SIDE EFFECT",
	outbound.FreshKey:     "● SIDE EFFECT, with a new idempotency key",
	outbound.SameKey:      "no effect: its idempotency key is known",
	outbound.SameResource: "no effect: it repeats an idempotent request",
	outbound.ReusedKey:    "since its idempotency key was used with another path or body",
}

// serveCall injects the faults that are due at a call, and reports whether it gets its answer.
func (l *incarnation) serveCall(ctx context.Context, call *provider.Call) bool {
	r := l.run
	if l.isDead() {
		return false
	}
	step := &Step{Kind: Call, Name: call.Name}
	if !l.isCallCompared(call) {
		step.Result = fmt.Sprintf("%d, not compared", call.Answer().Status)
		step.isRoutine = r.record.profile.isRoutineCall(call.Name, r.stage.Load() == nil)
		l.trace(*step)
		return true
	}
	r.busy.RLock()
	defer r.busy.RUnlock()
	r.activeFaults.Add(1) // a round must not end during a call
	defer r.activeFaults.Add(-1)
	defer r.record.noteActivity()
	step.Writes = true
	result := l.inExperiment(ctx, step, func() effect {
		return l.withFaults(call.Name, 0, func() (effective bool) {
			performed := call.Perform()
			step.IsRejected = performed.IsRejected()
			step.Changes = !step.IsRejected && performed.Match.HasEffect()
			step.Result = fmt.Sprint(performed.Status)
			if !step.IsRejected || performed.Match == outbound.ReusedKey {
				step.Result += ", " + callResults[performed.Match]
			}
			l.trace(*step)
			r.record.noteVisit(l, visit{point: call.Name, command: true, effective: true, writes: true, own: true})
			return true
		}, func() {})
	})
	r.record.noteOwnCommand(call.Name, result != answered)
	if result == refused {
		call.Decline()
	}
	return result == answered || result == refused
}

// isCallCompared reports whether a call is a side effect of a job. It remembers the call's name.
func (l *incarnation) isCallCompared(call *provider.Call) bool {
	r := l.run
	profile := r.record.profile
	switch {
	case l.name == publisher || r.options.Service.Ignored.Has(call.Name):
		return false
	case call.IsRead:
		profile.noteCall(&profile.reads, call.Name)
		return false
	case r.trial.Load() != nil && r.stage.Load() == nil:
		profile.noteCall(&profile.idleCalls, call.Name)
	}
	if slices.Contains(profile.callsWithoutJob(), call.Name) {
		return false
	}
	r.record.mu.Lock()
	defer r.record.mu.Unlock()
	r.record.written[call.Name] = false
	return r.trial.Load() != nil
}
