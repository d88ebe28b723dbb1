package crashtable

// The course of every run: the workload, a checkup that no fault disturbs, and a shutdown.

import (
	"context"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
)

// Driver plays the workload of a front end, and records it. It gives no verdict.
type Driver interface {
	// Step is called at each tick, and reports whether the workload or the checkup is over.
	Step(now Moment) (done bool)
	// CheckUp makes the next steps those of a new checkup.
	CheckUp()
}

// action is a change of the world, with its line in the timeline.
type action struct {
	text  string
	apply func()
}

// observer takes a run through its stages.
type observer struct {
	*Run
	driver Driver
	// stage is nil once the run is over.
	stage func(Moment)
}

// Watch is the main function of the process that drives and judges a run.
func (r *Run) Watch(ctx context.Context, by Actor, driver Driver) error {
	o := &observer{Run: r, driver: driver}
	o.stage = o.drive
	for done := false; !done; {
		if err := Sleep(ctx, r.Tick()); err != nil {
			return err
		}
		var actions []action
		r.Inspect(func(now Moment) {
			actions = o.step(now)
			done = o.stage == nil
		})
		for _, a := range actions {
			r.Report(by, a.text, func(Moment) { a.apply() }) // invariants are checked after a report
		}
	}
	r.Inspect(func(Moment) {
		r.Finished = true
		r.world.RestartsNoMore = r.Subject.compares() // its outcome has shown that, and may be approved
	})
	return nil
}

func (o *observer) step(now Moment) (actions []action) {
	known := len(o.Harms)
	o.Live = o.liveWorkers()
	o.stage(now)
	for _, harm := range o.Harms[known:] {
		if !harm.ofManners {
			actions = append(actions, action{"▶ " + harm.What, func() {}})
		}
	}
	actions = append(actions, o.next...)
	o.next = nil
	return actions
}

func (o *observer) drive(now Moment) {
	o.Final = o.driver.Step(now)
	o.checkAll()
	if o.Final && !o.HasFaults {
		o.writesBeforeClaim = o.WritesBeforeClaim()
	}
	switch {
	case !o.Final:
	case o.EndsEarly:
		o.finish()
	case o.needsCheckup():
		o.heal()
	default:
		o.shutDown()
	}
	o.Final = false
}

// needsCheckup reports whether the run has yet to have a checkup in which no fault excuses
// anything. One that has stopped for good would only show that again.
func (o *observer) needsCheckup() bool {
	stopped := slices.ContainsFunc(o.Keys, func(k *history.Key) bool { return k.Abandoned == history.Failed })
	if stopped || o.healed > 0 || o.Subject.compares() || o.HangsWithoutTimeout() {
		return false
	}
	return !o.Checkup.IsSet() || !o.IsClearFrom(o.Checkup.Time)
}

func (o *observer) heal() {
	o.CancelCheckup()
	o.next = append(o.next, action{"▶ injects no more faults, to see whether all still works", func() {
		o.world.Heal()
		o.noteHealing()
	}})
	o.stage = o.awaitClearing
}

func (o *observer) awaitClearing(now Moment) {
	o.checkAll()
	ready := !slices.ContainsFunc(o.Faults, func(i history.Interval) bool { return i.Until >= now.Time })
	for _, stop := range o.Stops {
		if o.IsGone(stop.Process) && o.Current(stop.Process) == stop.Actor {
			o.Revive(stop.Process)
			ready = false
		}
	}
	if ready {
		o.BeginCheckup()
		o.driver.CheckUp()
		o.stage = o.drive
	}
}

// shutDown stops the workers while their brokers still run, as a deployment does.
func (o *observer) shutDown() {
	o.Closing = true
	o.checkManners()
	workers := slices.DeleteFunc(o.Subject.workers(), func(w string) bool { return !o.MayStop(w) || !o.IsAlive(o.Current(w)) })
	if len(workers) == 0 || o.HasOwnEnd() {
		o.finish()
		return
	}
	o.Exercise(exits)
	o.closed = o.Now
	o.next = append(o.next, action{"▶ stops the workers", func() {
		for _, worker := range workers {
			o.noteStop(worker)
			o.world.Process(worker).Stop()
		}
	}})
	o.stage = o.awaitExits
}

func (o *observer) awaitExits(now Moment) {
	running := slices.ContainsFunc(o.Stops, func(stop history.Interval) bool { return o.IsAlive(stop.Actor) })
	if !running || now.Time > o.closed+history.ExitTakes+time.Second {
		o.check(history.Exits)
		o.finish()
	}
}

// finish raises the harm that was deferred. An application's outcomes come first, and together.
func (o *observer) finish() {
	if !o.Closing {
		o.checkManners()
	}
	o.Closing = true
	o.stage = nil
	fails := func(h Harm) bool { return h.ending != nil && h.ending.Status == outcome.NotApproved }
	if i := slices.IndexFunc(o.Harms, fails); i >= 0 {
		o.next = append(o.next, action{"▶ not approved: " + o.Harms[i].What, o.raiseEndings})
	}
	for _, harm := range o.Harms {
		if harm.ofManners {
			o.next = append(o.next, action{"▶ " + harm.What, func() { o.raise(harm) }})
		}
	}
}

func (o *observer) raiseEndings() {
	for _, harm := range o.Harms {
		if harm.ending != nil {
			o.raise(harm)
		}
	}
}

// Retire makes the observer stop a worker for good. It reports false if the options forbid that.
func (r *Run) Retire(worker string) bool {
	if !r.MayStop(worker) {
		return false
	}
	r.WorksAlone()
	r.next = append(r.next, action{"▶ stops " + worker + ", to see whether the other works alone", func() {
		r.noteStop(worker)
		r.world.Process(worker).Retire()
	}})
	return true
}

func (r *Run) noteStop(worker string) {
	stop := faults.Fault{Kind: faults.Terminate, Span: GracePeriod}
	r.inject(history.Injection{Fault: stop, Actor: r.Current(worker), At: r.moment(), Origin: history.Staged})
}

// WorksAlone says that no other worker can hide the one that the checkup is for.
func (r *Run) WorksAlone() { r.Exercise(worksAlone) }

// Revive makes the observer start a worker again that it has stopped.
func (r *Run) Revive(worker string) {
	r.next = append(r.next, action{"▶ starts " + worker + " again, as a rival", r.world.Process(worker).Revive})
}
