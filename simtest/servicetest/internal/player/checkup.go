package player

// Whether the programs still take work after the faults. A consumer that has stopped for good
// leaves the usual state if no further request comes.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// neglected returns observed.Observation.Neglected. A wrong clock may rightly put off a timer, and
// a program that is gone for good has no duty.
func (p *Player) neglected(o *observed.Observation) (all []observed.Duty) {
	isDisturbed := o.Disturbance.IsRealFault || len(o.Disturbance.Declined) > 0
	if !isDisturbed || !o.IsComplete() || p.Run.Has(history.Corrupts) || p.Run.HangsWithoutTimeout() {
		return nil
	}
	for _, duty := range p.options.Duties {
		replicas := p.Live(p.app.ReplicasOf(duty.Role))
		since, isDue := p.dueFrom(duty, o)
		if isDue && len(replicas) > 0 && !p.Run.HasCalled(replicas, duty.Points, since) {
			all = append(all, duty)
		}
	}
	return all
}

// dueFrom skips the first polls after the faults, since one may be the last: it can meet a
// connection that a fault has broken.
func (p *Player) dueFrom(duty observed.Duty, o *observed.Observation) (_ time.Duration, isDue bool) {
	if !duty.IsReaction {
		return max(o.Disturbance.Over, o.Idle.Time) + p.Recovery/2, !o.IsRestless
	}
	i := slices.IndexFunc(o.Steps, func(s observed.Step) bool { return len(s.Copies) > 1 })
	if i < 0 {
		return 0, false
	}
	again := o.Steps[i].Copies[1]
	return again.Released.Time, again.IsAccepted && again.Released.Time > o.Disturbance.Over
}
