package table

// Which differences of a run its fault has not caused. Each is shown by a control run that has one
// side effect of the fault: it lasts longer, its requests come late, or a program starts again.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/origin"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/rows"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// experiment takes what a long run has by itself out of the judgement, since no fault is needed for
// that. It returns what else the control runs share with the run.
func (r *trial) experiment() (shown origin.Controls) {
	if !r.hasControls() {
		return shown
	}
	usual := r.Library.Usual(rows.InAnyOrder)
	long := history.Timetable{history.Afterwards: r.lingering(usual)}
	r.judgement.End = r.work.WithoutPeriodic(r.judgement.End, r.run.Try(history.Experiment{Timetable: long}))
	for _, at := range r.idleMoments(usual) {
		if restarts := r.restartsAt(at); len(restarts) > 0 {
			shown.OfRestart = append(shown.OfRestart, judge.OfRestart(r.run.Try(history.Experiment{Timetable: long, Faults: restarts}))...)
		}
	}
	if r.entry.References.AnyOf == rows.InAnyOrder && r.seen.Race == nil { // a race has a control for its hold
		shown.OfDelay, shown.IsAheadOfDelay = r.traceDelay(r.library.Usual(rows.InAnyOrder))
	}
	return shown
}

// hasControls does not hold for a control run itself, nor for a deploy, which has its own.
func (r *trial) hasControls() bool {
	return r.run.Timetable == nil && r.Library.Usual(rows.InAnyOrder) != nil && r.entry.References.Mixture == nil
}

// lingering returns for how long a control run goes on after its workload, to outlast this run. It
// has few values, so that many runs share one control.
func (r *trial) lingering(usual *judge.Reference) time.Duration {
	wait := 2 * (player.Patience + 1) * r.run.Recovery
	longer := r.seen.State.Lasted - usual.Plain.State.Lasted
	for wait < longer+(player.Patience+1)*r.run.Recovery {
		wait *= 2
	}
	return wait
}

// idleMoments returns two times at which a plain run has no work under way: before its first
// request, and after the work of its last one.
func (r *trial) idleMoments(usual *judge.Reference) []time.Duration {
	var last, lag time.Duration
	for _, s := range slices.Concat(usual.Plain.Steps, usual.Plain.Reads) {
		if s.IsSent() {
			last = max(last, s.Answered().Time)
		}
	}
	for _, pause := range usual.Plain.Pauses {
		last = max(last, pause.Ends.Sub(pause.RunBegins))
	}
	for _, s := range r.workload.Outline.Steps {
		lag = max(lag, s.Lag)
	}
	return []time.Duration{usual.Plain.Begun.Time - crashtable.HurriedTick, last + lag + traffic.Gap}
}

// restartsAt returns the faults that end the same processes as this run's have, in the same way.
func (r *trial) restartsAt(at time.Duration) (all []faults.Fault) {
	kind := faults.Crash
	if r.endingOf(nil).Cause().Kind == injection.Shutdown {
		kind = faults.Terminate
	}
	point := faultspec.PointTime + at.Round(time.Millisecond).String()
	for _, process := range r.player.Restarted() {
		all = append(all, faults.Fault{Kind: kind, Process: process, Point: point, Position: faults.Before, Occurrence: 1, Span: time.Second})
	}
	return all
}

// traceDelay returns the clauses that the run shares with a control whose requests are as late. It
// adds the delay to the first one, unless the run is ahead of that control.
func (r *trial) traceDelay(usual *judge.Reference) (clauses []string, isAhead bool) {
	if usual == nil {
		return nil, false
	}
	tick := crashtable.Tick(r.run.Recovery)
	timetable := r.seen.Timetable(usual.Plain, tick)
	request, delay := r.seen.LongestDelay(usual.Plain, timetable)
	if delay < tick {
		return nil, false
	}
	end := r.judgement.End
	control := r.run.Try(history.Experiment{Timetable: timetable})
	clauses = judge.OfDelay(end, control)
	isAhead = judge.IsAheadOfDelay(end, control)
	if len(clauses) > 0 && !isAhead {
		first := slices.Index(end.Clauses(), clauses[0])
		const why = "also without any fault, if the requests are as late; %s is %v later than usual"
		end[first] = end[first].Because(fmt.Sprintf(why, request, delay.Round(100*time.Millisecond)))
	}
	return clauses, isAhead
}
