package locktest

// The driver says who asks for the lock, and for how long each holds it. Package history judges
// what comes of that.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// turn is one call of Lock.Hold.
type turn struct {
	crashtable.Actor
	op *history.Op
	// hold is nil until it has got the lock.
	hold             *history.Hold
	returned, gaveUp crashtable.Moment
	takes            time.Duration
}

// driver is the state of one run. See crashtable.Run for who may touch it.
type driver struct {
	Claims
	run   *crashtable.Run
	scene *scene
	asks  []*turn
	turns []*turn // those that have got the lock, in order
	// checks says that the workload leads into a checkup.
	checks bool
	// returns counts the goroutines of the scene that are done, by their process.
	returns map[string]int
}

func (d *driver) asked(t *turn) {
	t.op = d.run.Offer(history.Entry{Key: history.Lock})
	d.run.Record(history.Entry{Kind: history.Submit, Op: t.op.ID, Actor: t.Actor})
	d.asks = append(d.asks, t)
}

// entered records a new holder, and returns how long it holds the lock.
func (d *driver) entered(t *turn, token int64) time.Duration {
	if d.run.Closing {
		return 0
	}
	t.takes = d.holdOf(t)
	t.hold = d.run.Begin(history.Entry{Key: history.Lock, Op: t.op.ID, Actor: t.Actor, Number: token})
	d.run.Succeeded(t.Process)
	if slices.ContainsFunc(d.turns, d.isOvertaken) {
		d.run.Exercise(Cancels)
	}
	d.turns = append(d.turns, t)
	return t.takes
}

// holdOf returns how long a new holder stays. That is until a fault's victim is back, since only
// then can that one do harm.
func (d *driver) holdOf(t *turn) time.Duration {
	if index := len(d.turns); index < len(d.scene.holds) && d.scene.holds[index] > 0 {
		return d.scene.holds[index]
	}
	if d.checks {
		return min(d.longestHold(), d.holdInScene(t))
	}
	return min(d.longestHold(), max(shortHold, d.run.Over()+d.Recovery/2-d.run.Now))
}

// isOvertaken reports whether a turn that was cut off would still be working, had nothing told it.
func (d *driver) isOvertaken(t *turn) bool {
	early := t.hold.Result == history.Open || t.hold.End.Time < t.hold.Begin.Time+t.takes
	return early && d.run.IsAlive(t.Actor) && d.run.MayHaveExpired(t.hold, d.run.Now)
}

func (d *driver) left(t *turn, how history.Result) {
	if t.hold != nil {
		d.run.End(t.hold, how)
	}
}

// Step implements crashtable.Driver.
func (d *driver) Step(now crashtable.Moment) (done bool) {
	switch {
	case d.run.Key(history.Lock).Abandoned != history.Open:
		done = true
	case d.checks:
		d.beginCheckup(now)
		done = d.isCheckedUp()
	default:
		done = len(d.turns) >= d.scene.turns && d.run.HasRecovered() && !d.awaitsGoroutines()
	}
	if done && len(d.run.Handovers()) > 0 {
		d.run.Exercise(handsOn)
	}
	return done
}

// awaitsGoroutines reports whether a goroutine of a generated workload still asks, or has yet to.
func (d *driver) awaitsGoroutines() bool {
	if d.checks {
		return false
	}
	planned := map[string]int{}
	for _, asker := range d.scene.impatient {
		planned[asker.process]++
	}
	return slices.ContainsFunc(contenders, func(process string) bool {
		return d.returns[process] < planned[process] && d.run.IsAlive(crashtable.Actor{Process: process, Life: 1})
	})
}
