package crashtable

// Why a run of an application has ended as it has.

import (
	"cmp"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// EndingOf gives an outcome its causes. workload has those that need no fault. No fault is to blame
// for an outcome that the run has without it too.
func (r *Run) EndingOf(o outcome.Outcome, workload []outcome.Cause) outcome.Ending {
	ending := outcome.Ending{Outcome: o, Causes: append(r.causesOfFaults(), r.longHolds()...)}
	if len(ending.Causes) == 0 {
		ending.Causes = workload
		return ending
	}
	if r.NeedsNoRival(o) && r.IsUndisturbed() { // an approval may still name no fault
		ending.Causes = append(r.longHolds(), outcome.NoFault)
	}
	for _, usual := range r.Usual.Endings {
		if usual.Outcome.Line() == o.Line() {
			return outcome.Ending{Outcome: o, Causes: usual.Causes}
		}
		ending.Usual = append(ending.Usual, usual.Outcome.Clauses()...)
		ending.UsualCauses = append(ending.UsualCauses, usual.Causes...)
	}
	return ending
}

func (r *Run) outlastsLease() bool {
	return r.MaxHold > 0 && len(r.Faults) > 0 && r.Faults[0].Span > r.MaxHold
}

// LastPoint returns the injection point of the latest fault of the plan, or "".
func (r *Run) LastPoint() (point string) {
	for _, in := range r.injections {
		if in.Origin == history.Planned {
			point = in.Fault.Point
		}
	}
	return point
}

// IsUndisturbed reports whether the faults so far have only chosen an order.
func (r *Run) IsUndisturbed() bool {
	return !slices.ContainsFunc(r.causesOfFaults(), func(c outcome.Cause) bool { return c != outcome.NoFault })
}

// causesOfFaults returns those of the faults that have fired, the gravest first.
func (r *Run) causesOfFaults() (causes []outcome.Cause) {
	j := r.world.Journal()
	for i := range j.Events {
		fault, fired := search.FaultOf(&j.Events[i])
		if !fired {
			continue
		}
		if definition, _ := injection.Lookup(fault.Kind); !definition.Harmless {
			causes = append(causes, r.causeOf(fault, definition.Cause, i))
		}
	}
	slices.SortFunc(causes, func(a, b outcome.Cause) int { return b.Compare(a) })
	return slices.Compact(causes)
}

// longHolds returns a slow call for each hold of a race that may have outlasted a lease. If such a
// call alone has an outcome, the race needs no line of its own, which would cover far more.
func (r *Run) longHolds() (causes []outcome.Cause) {
	j := r.world.Journal()
	for i := range j.Events {
		if fault, fired := search.FaultOf(&j.Events[i]); fired && r.Staging == ForRival && fault.Span >= operation.MinLease {
			op, _ := callAt(j, i, fault.Point)
			causes = append(causes, outcome.CauseOf(injection.SlowCall, r.Subject.ReplicasOf(cmp.Or(op.Peer, "network"))[0]))
		}
	}
	return causes
}

// causeOf narrows the cause in a fault's definition by what has become of its call. at is the index
// of the fault's event.
func (r *Run) causeOf(fault faults.Fault, kind injection.Cause, at int) outcome.Cause {
	j := r.world.Journal()
	op, failed := callAt(j, at, fault.Point)
	process := j.ProcessName(j.Events[at].Process)
	peer := op.Peer
	isPacket := op.Backend == faultspec.Network
	switch {
	case op.Backend == faultspec.Files:
		peer = "disk"
	case peer == "":
		peer = "network"
	case isPacket && op.Verb == "send" && hasDialed(j, peer, process) && !hasDialed(j, process, peer):
		peer = process // the packet is its answer, so the call is the other's
		if kind == injection.FailedCall {
			kind = injection.UnknownResult
		}
	}
	// The journal does not show whether anyone still waits for a packet.
	gaveUp := failed || (isPacket && fault.Span >= r.Recovery)
	switch {
	case kind == injection.FailedCall && (fault.Kind == faults.Refuse || fault.Count > 1 || fault.Count == faults.All):
		kind = injection.Outage
	case kind != injection.SlowCall:
	case r.Staging == ForHangUp: // the client cannot know what has become of its request
		kind = injection.UnknownResult
		peer = process
	case gaveUp:
		kind = injection.UnknownResult
	case r.outlastsLease():
	case r.Staging == ForRival, fault.Span <= history.BriefStall: // it only lets a rival overtake
		kind = injection.NoFault
	}
	return outcome.CauseOf(kind, r.Subject.ReplicasOf(peer)[0])
}

// callAt returns the call that a fault has hit, and whether its caller has got no result.
func callAt(j *journal.Journal, at int, point string) (op operation.Op, failed bool) {
	task := j.Events[at].Task
	op = operation.At(point)
	isCall := false
	for _, event := range slices.Backward(j.Events[:at]) {
		if command, ok := event.Data.(*journal.Command); ok && event.Task == task && command.Point == point {
			op = command.Operation()
			isCall = true
			break
		}
	}
	for _, event := range j.Events[at:] {
		if event.Kind == journal.Answered && event.Task == task {
			return op, event.Data.(*journal.Reply).Error != "" || slices.Contains(j.Unawaited, task)
		}
	}
	return op, isCall && j.Events[at].Data.(*journal.Fault).Fault.Position != faults.After
}

func hasDialed(j *journal.Journal, process, peer string) bool {
	return slices.ContainsFunc(j.Events, func(event journal.Event) bool {
		command, ok := event.Data.(*journal.Command)
		if !ok || j.ProcessName(event.Process) != process {
			return false
		}
		op := command.Operation()
		return op.Verb == "dial" && op.Peer == peer
	})
}
