package locktest

// The end of every scene: once the faults are over, each process that lives has to get the lock.
// One that has had its turn stops asking, so that it can hide no other. An election need not be
// fair, though: if the run without a fault shows that it is not, any holder will do.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
)

// beginCheckup waits for Recovery after a fault has fired, however short that was. Until then a run
// must not depend on the length of its fault; see crashtable.Run.Succeeded.
func (j *judge) beginCheckup(now crashtable.Moment) {
	recent := func(h crashtable.Hit) bool { return now.Time <= max(h.End, h.At+j.Recovery) }
	switch {
	case slices.ContainsFunc(j.run.Hits(), recent):
		j.run.Checkup = crashtable.Moment{} // the fault may have hit the scene's last turn
	case j.run.Checkup.Time == 0 && len(j.turns) >= j.scene.turns:
		j.run.Checkup = now
	}
}

// hasRecovered reports whether the lock has had two holders after the faults. The first may have
// got it before them.
func (j *judge) hasRecovered() bool { return j.turnsSince(j.run.Calm()) >= 2 }

// awaitsTheRest reports whether the lock works, and only some processes have yet to get it.
func (j *judge) awaitsTheRest() bool {
	return !j.run.Unfair && j.hasRecovered() && slices.ContainsFunc(contenders, j.hasPassed)
}

func (j *judge) isCheckedUp() bool {
	if j.run.Unfair {
		return j.run.Checkup.Time > 0 && j.turnsSince(j.run.Checkup.Time) >= 2
	}
	return j.awaitsTheRest() && len(j.owed()) == 0 && len(j.holders()) == 0
}

// isHalted is for a lock that has no holder. Recovery covers any holder. That a certain process is
// slow breaks only the claim SharedClient, so otherwise it gets as long as a patient run would.
func (j *judge) isHalted(now time.Duration) bool {
	mayBeSlow := j.awaitsTheRest() && !j.SharedClient && len(j.run.Hits()) > 0 && !j.run.HangsWithoutTimeout()
	if mayBeSlow {
		now -= j.run.Patience()
	}
	return j.run.IsOverdue(j.free, now)
}

// owed lists the processes that have yet to get the lock in the checkup.
func (j *judge) owed() []string { return slices.DeleteFunc(j.run.LiveWorkers(), j.hasPassed) }

func (j *judge) hasPassed(process string) bool {
	return j.run.Checkup.Time > 0 && slices.ContainsFunc(j.turns, func(t *turn) bool { return t.Process == process && t.entered.Time > j.run.Checkup.Time })
}

// abstains reports whether a process stops asking. A long hold needs its rivals.
func (j *judge) abstains(process string) bool {
	if j.scene.alone && len(j.turns) < j.scene.turns && len(j.run.Hits()) == 0 {
		return process != contenders[0]
	}
	return j.awaitsTheRest() && j.hasPassed(process) && !slices.ContainsFunc(j.holders(), func(t *turn) bool { return t.takes > shortHold })
}

// holdInScene returns how long a new holder stays. In the checkup, a process that a fault has hit
// shows that it still renews its lease.
func (j *judge) holdInScene(t *turn) time.Duration {
	if j.run.Checkup.Time > 0 && !j.hasPassed(t.Process) && j.run.Disturbed(t.Actor, j.run.Checkup.Time) {
		return j.longestHold()
	}
	takes := shortHold
	for _, hit := range j.run.Hits() {
		// The sender of a late request must get the lock again while that is on its way.
		if !j.run.IsStraggler(hit) {
			takes = max(takes, hit.End+j.Recovery/2-t.entered.Time)
		}
	}
	return takes
}
