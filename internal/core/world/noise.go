package world

// Noisy time. Without it calls take no time and timers are exact, so a schedule can reorder only
// what happens at the same instant.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// noise is the timing noise of a process.
type noise struct {
	maxLatency time.Duration // of each request and each reply
	latencies  Random
	paused     int // goroutines

	maxDiskLatency time.Duration // of each change of a file
	diskLatencies  Random
	variesMapOrder bool
	priorities     *int // the variant of faults.Prioritize
}

// setLatency applies faults.Latency. It affects the machine, so it survives a restart.
func (p *Process) setLatency(most time.Duration) {
	const stream = 1 << 40 // apart from the streams of IDs
	p.maxLatency, p.latencies = most, NewRandom(p.world.config.Seed, stream|uint64(p.index))
}

// setDiskLatency applies faults.SlowDisk, which survives a restart too.
func (p *Process) setDiskLatency(most time.Duration) {
	const stream = 1 << 41
	p.maxDiskLatency, p.diskLatencies = most, NewRandom(p.world.config.Seed, stream|uint64(p.index))
}

// latency is mostly far below the maximum, so that a retry with a short timeout gets through.
func (r *Random) latency(most time.Duration) time.Duration {
	return time.Duration(r.Next()%uint64(most)) >> r.below(5)
}

// addLatency delays the request or reply of a task's call. It is lost if the caller gives up.
func (t *Task) addLatency() {
	p := t.process
	if p.maxLatency == 0 || !faultspec.IsCall(t.point) {
		return
	}
	t.lost = p.world.stallCall(t, p.latencies.latency(p.maxLatency), p.world.holdForLatency)
}

// watchOperations makes the lock, channel and atomic operations of an incarnation injection points.
// That slows them down, so it is done only while the plan or Hooks.Synchronizing asks for it.
func (p *Process) watchOperations(inst *Instance) {
	w := p.world
	wanted := func(prefix string) bool {
		return w.Hooks.Synchronizing != nil || slices.ContainsFunc(w.faults, func(f *faultspec.Planned[faults.Fault]) bool {
			return !f.Done && strings.HasPrefix(f.Fault.Point, prefix) && w.targets(&f.Fault, p)
		})
	}
	if !wanted(faultspec.PointSync) {
		return
	}
	reach := func(at simos.Operation) {
		if w.Hooks.Synchronizing != nil {
			w.Hooks.Synchronizing(p.name, w.bubble.Now(), at)
		}
		due := w.countHitOf(p, at.Point)
		if len(due) == 0 {
			return
		}
		by := w.Hooks.caller()
		// the context is never done
		_ = p.RunAsTask(context.Background(), inst, "", at.Point, nil, func() {
			t := w.current
			where := fmt.Sprintf("%s:%d", at.File, at.Line)
			w.RecordTask(journal.Remarked, t, &journal.Remark{Text: "a goroutine reaches " + where + ", in " + at.Function})
			if w.Hooks.Calling != nil {
				w.Hooks.Calling(len(w.journal.Events), by)
			}
			w.Inject(t, due, faults.Before)
			w.RecordTask(journal.Remarked, t, &journal.Remark{Text: "the goroutine goes on at " + where})
		})
		if i := slices.IndexFunc(due, func(f *faultspec.Planned[faults.Fault]) bool { return f.Fault.Kind == faults.Pause }); i >= 0 {
			inst.os.Paused(due[i].Fault.Span)
		}
		if !wanted(faultspec.PointSync) {
			inst.os.WatchOperations(nil)
		}
	}
	inst.os.WatchOperations(func(at simos.Operation) func() {
		if !wanted(at.Point) {
			return nil
		}
		return func() { reach(at) }
	})
}

// interleave applies the plan's switches. The function that it returns records how the goroutines
// were scheduled.
func (w *World) interleave() (record func()) {
	k := w.config.Kernel
	if k == nil {
		return func() {}
	}
	in := k.Interleave(w.config.Plan.Goroutines, w.Hooks.Visiting)
	k.Choices.Change = w.Hooks.Choosing
	if w.Hooks.Turns != nil {
		k.TraceTurns()
	}
	return func() {
		w.journal.Goroutines = journal.Scheduling{Checksum: k.Checksum(), Spawned: k.Spawned(), BoundFixedAddress: k.BoundFixedAddress}
		w.journal.Goroutines.Chose = k.Choices.Made
		w.journal.Goroutines.ClockReadings = k.Choices.ClockReadings
		w.journal.Goroutines.SlowestInitializer = k.SlowestInitializer.Site
		w.journal.Goroutines.InitializerTook = k.SlowestInitializer.Took
		if in != nil {
			w.journal.Goroutines.Concurrent = in.Concurrent
			w.journal.Goroutines.Switches, w.journal.Goroutines.Missed = in.Fired(), in.Missed
			w.journal.Goroutines.Visits = in.Visits
		}
		if w.Hooks.Turns != nil {
			w.Hooks.Turns(k.Turns())
		}
	}
}

// pauseGoroutine applies faults.Pause to the goroutine that a task serves.
func (w *World) pauseGoroutine(t *Task, span time.Duration) {
	p := t.process
	p.paused++
	defer func() { p.paused, p.thawed = p.paused-1, w.now }()
	w.Stall(t, span)
}
