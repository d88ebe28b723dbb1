package judge

// A key in Service.Caches may vanish at any time, so a read must get the same answer without it.
// The row with a cold cache shows that for a run without faults. After a fault or a race, a replay
// of that very run shows it, in which the caches are emptied just before the read.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// AgainstUsualRead compares the answer to a read with the nearest that the reference gets on its
// route after as many steps. StandsFor has the fields that differ, and may be empty. It returns nil
// if either run lacks an answer.
func (l *Library) AgainstUsualRead(s observed.Step, usual *Reference) outcome.Outcome {
	var all []outcome.Difference
	told := l.replyOf(s, Control{})
	for _, other := range usual.Plain.Reads {
		if other.Route != s.Route || other.Place.Step != s.Place.Step || other.Reply.Status == 0 || s.Reply.Status == 0 {
			continue
		}
		want := l.replyOf(other, Control{})
		d := outcome.NeedsCache.Of(s.Route)
		d.StandsFor = told.differsFrom(want)
		for _, path := range d.StandsFor {
			d.Diff = append(d.Diff, told.beside(want, path)...)
		}
		if other.Place == s.Place && other.Request.Target == s.Request.Target {
			return outcome.Of(d)
		}
		all = append(all, d)
	}
	if len(all) == 0 {
		return nil
	}
	return outcome.Of(slices.MinFunc(all, func(a, b outcome.Difference) int { return len(a.StandsFor) - len(b.StandsFor) }))
}

// StaleRead takes the result of AgainstUsualRead for a run, and for its replay without the caches.
// It returns a difference if the replay gets the usual value in some field, and the run does not.
func StaleRead(own, ofReplay outcome.Outcome) outcome.Outcome {
	if len(ofReplay) == 0 || containsAll(ofReplay[0].StandsFor, own[0].StandsFor) {
		return nil
	}
	d := outcome.NeedsCache.Of(own[0].Subject)
	d.Diff = own[0].Diff
	return outcome.Of(d.Because("the same run gets the usual answer if the caches are emptied before that read"))
}
