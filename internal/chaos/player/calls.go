package player

// A service's calls to outside services. Each is an injection point, like a command, and what it
// has done is a part of the data.

import (
	"context"
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/chaos/provider"
	"github.com/fencepost-sim/fencepost/internal/core/outbound"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// callResults words a call's match for the timeline.
var callResults = map[outbound.Match]string{
	outbound.New:          "● SIDE EFFECT",
	outbound.FreshKey:     "● SIDE EFFECT, with a new idempotency key",
	outbound.ExpiredKey:   "● SIDE EFFECT: its idempotency key has expired",
	outbound.OtherContent: "● SIDE EFFECT, with other content than before",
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
			step.ReusesKey = performed.Match == outbound.ReusedKey
			step.Changes = !step.IsRejected && performed.Match.HasEffect()
			step.Result = fmt.Sprint(performed.Status)
			if !step.IsRejected || step.ReusesKey {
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

// noteRead names the kind of a read whose URL can take writes too.
func (p *Profile) noteRead(call *provider.Call) {
	name := call.Name
	switch {
	case call.IsGraphQLQuery():
		name = "GraphQL queries by " + name
	case call.AsksForToken():
		name = "requests for a token by " + name
	}
	p.noteCall(&p.reads, name)
	if call.RefreshesToken() {
		p.noteCall(&p.refreshes, state.HostOf(call.Name))
	}
}

// isCallCompared reports whether a call is a side effect of a job. It remembers the call's name.
func (l *incarnation) isCallCompared(call *provider.Call) bool {
	r := l.run
	profile := r.record.profile
	switch {
	case l.name == publisher || r.options.Service.Ignored.Has(call.Name):
		return false
	case call.IsRead:
		profile.noteRead(call)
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
