package outline

// The calls by which a program shows that it still takes work.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// Polls has a duty for each periodic call that has found the work of a step.
func (o Outline) Polls(recovery time.Duration) (all []observed.Duty) {
	for _, s := range o.Steps {
		for _, c := range s.Background {
			isKnown := func(d observed.Duty) bool { return d.Role == c.Process && d.Points[0] == c.Point }
			if isPoll(c, recovery) && !slices.ContainsFunc(all, isKnown) {
				all = append(all, observed.Duty{Role: c.Process, Points: []string{c.Point}})
			}
		}
	}
	return all
}

// isPoll needs tables or keys. The client of a broker goes on fetching although nobody reads.
func isPoll(c observed.Call, recovery time.Duration) bool {
	return 0 < c.Period && c.Period <= recovery && c.Backend != faultspec.Files && len(c.Uses) > 0
}

// Reactions takes a run that sends the step twice. It has a duty for each program that does not
// poll, and that makes one of its writes in the background for the second copy too.
func (s Step) Reactions(twice *observed.Observation, recovery time.Duration) (all []observed.Duty) {
	if s.Place.Step >= len(twice.Steps) || len(twice.Steps[s.Place.Step].Copies) < 2 {
		return nil
	}
	again, next := twice.Steps[s.Place.Step], observed.Step{}
	again.Copies = again.Copies[1:]
	if s.Place.Step+1 < len(twice.Steps) {
		next = twice.Steps[s.Place.Step+1]
	}
	for _, c := range StepIn(twice, again, next, recovery).Background {
		isUsual := slices.ContainsFunc(s.Background, func(usual observed.Call) bool { return usual.Process == c.Process && usual.Point == c.Point })
		polls := slices.ContainsFunc(s.Background, func(usual observed.Call) bool { return usual.Process == c.Process && isPoll(usual, recovery) })
		if !isUsual || polls || c.Period > 0 || !(c.Writes || c.MayWrite) || c.Backend == faultspec.Files {
			continue
		}
		i := slices.IndexFunc(all, func(d observed.Duty) bool { return d.Role == c.Process })
		if i < 0 {
			i = len(all)
			all = append(all, observed.Duty{Role: c.Process, IsReaction: true})
		}
		all[i].Points = append(all[i].Points, c.Point)
	}
	return all
}
