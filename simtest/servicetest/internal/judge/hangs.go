package judge

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/scene"
)

// A request that never gets an answer is harm, whatever the references do.

// Hangs has, for each scene, the first of its runs without faults that was stuck. The table may
// have no run with that order or schedule, so the scene's own run reports the hang.
type Hangs map[scene.ID]outcome.Outcome

// Add takes any run without faults. how completes the words "in a run without faults".
func (h Hangs) Add(id scene.ID, run *observed.Observation, how string) {
	if run.IsStuck() && h[id] == nil {
		h[id] = explained(unanswered(run), append([]string{"in a run without faults " + how}, run.Hang.Waits...))
	}
}

func unanswered(run *observed.Observation) (o outcome.Outcome) {
	for _, request := range run.Hang.Requests {
		o = append(o, outcome.NoAnswer.Of(request))
	}
	return outcome.Of(o...)
}

// explained puts the reason for a hang before the values of an outcome.
func explained(o outcome.Outcome, lines []string) outcome.Outcome {
	var why outcome.Difference
	for _, line := range lines {
		why = why.Because(line)
	}
	o[0].Diff = append(why.Diff, o[0].Diff...)
	o[0].IsOfHang = true
	return o
}

// addHang says who waits for what. If the run's End has the missing answer already, it keeps those
// words, which the user's lines may have.
func (l *Library) addHang(j *Judgement, got *observed.Observation, want scene.References) {
	tellsIt := func(d outcome.Difference) bool {
		return (d.Kind == outcome.OtherAnswer || d.Kind == outcome.FlowFails) && d.Anomaly != outcome.PlainOverlap && d.Tolerated == ""
	}
	standsForScene := !got.Disturbance.HasFault && (want.Schedules != "" || got.Race != nil)
	switch {
	case got.IsStuck() && slices.ContainsFunc(j.End, tellsIt):
		j.End = explained(j.End, got.Hang.Waits)
	case got.IsStuck() && !got.Disturbance.IsRealFault:
		j.Course = append(j.Course, explained(unanswered(got), got.Hang.Waits))
	case standsForScene && l.Hangs[want.AnyOf] != nil:
		j.Course = append(j.Course, l.Hangs[want.AnyOf])
	}
}
