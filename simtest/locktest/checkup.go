package locktest

// The end of every run: once the faults are over, each process that lives has to get the lock.
// One that has had its turn stops asking, so that it can hide no other. An election need not be
// fair, though: if the run without a fault shows that it is not, any holder will do.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// CheckUp implements crashtable.Driver.
func (d *driver) CheckUp() { d.checks = true }

// beginCheckup waits until no fault excuses anything.
func (d *driver) beginCheckup(now crashtable.Moment) {
	recent := func(i history.Interval) bool { return now.Time <= i.Until }
	switch {
	case slices.ContainsFunc(d.run.Faults, recent):
		d.run.CancelCheckup() // the fault may have hit the scene's last turn
	case !d.run.Checkup.IsSet() && len(d.turns) >= d.scene.turns:
		d.run.BeginCheckup()
	}
}

func (d *driver) isCheckedUp() bool {
	if d.run.Usual.Unfair {
		return d.run.Checkup.IsSet() && len(d.run.HoldsSince(d.run.Checkup.Time)) >= 2
	}
	return d.run.AwaitsTheRest() && len(d.run.Owed()) == 0 && len(d.run.Running()) == 0
}

// abstains reports whether a process stops asking. A long hold needs its rivals.
func (d *driver) abstains(process string) bool {
	if d.scene.alone && len(d.turns) < d.scene.turns && len(d.run.Faults) == 0 {
		return process != contenders[0]
	}
	// The turn of a rival could wake a waiter that has missed a release.
	if d.awaitsGoroutines() {
		return slices.ContainsFunc(d.asks, func(t *turn) bool { return !t.returned.IsSet() && t.hold == nil && d.run.IsAlive(t.Actor) })
	}
	holdsLong := func(t *turn) bool { return t.hold.Result == history.Open && t.takes > shortHold }
	return d.run.AwaitsTheRest() && d.run.HasPassed(process) && !slices.ContainsFunc(d.turns, holdsLong)
}

// holdInScene returns how long a new holder stays. In the checkup, a process that a fault has hit
// shows that it still renews its lease.
func (d *driver) holdInScene(t *turn) time.Duration {
	if d.run.Checkup.IsSet() && !d.run.HasPassed(t.Process) && d.run.WasHit(t.Process) {
		return d.longestHold()
	}
	takes := shortHold
	for _, i := range d.run.Faults {
		// The sender of a late request must get the lock again while that is on its way.
		if !i.Is(history.Straggles) {
			takes = max(takes, i.To+d.Recovery/2-d.run.Now)
		}
	}
	return takes
}
