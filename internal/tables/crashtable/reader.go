package crashtable

// What the journal adds to a history: the faults that have fired, and the vital signs of processes.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// journalReader is what a run has learned from the events so far.
type journalReader struct {
	read  int            // events
	lives map[string]int // by process
	// startedAt has when each process has last started.
	startedAt  map[string]time.Duration
	injections []history.Injection
	// healed is when the observer has ended all faults, or 0.
	healed time.Duration
	// calling has the processes that have made a call, and calledAt the last of each incarnation.
	calling  map[string]bool
	calledAt map[Actor]time.Duration
	// streaks counts the calls of an incarnation since its last pause, by their points.
	streaks map[Actor]map[string]int
	// staleWrites is how many of each incarnation have been turned into doubt.
	staleWrites map[Actor]int
	// inFlight has the calls that have not ended, oldest first.
	inFlight []*pendingCall
	// written has the calls that may have changed something since Causes was last called.
	written []*pendingCall
}

func newJournalReader() journalReader {
	return journalReader{
		lives: map[string]int{}, startedAt: map[string]time.Duration{}, calling: map[string]bool{}, calledAt: map[Actor]time.Duration{},
		streaks: map[Actor]map[string]int{}, staleWrites: map[Actor]int{},
	}
}

// follow reads the events that are new.
func (r *Run) follow() {
	j := r.world.Journal()
	for ; r.read < len(j.Events); r.read++ {
		event := &j.Events[r.read]
		at := Moment{Event: r.read, Time: event.Time}
		switch event.Kind {
		case journal.ProcessStarted:
			r.restarted(j.ProcessName(event.Process), event.Time)
		case journal.ProcessDied:
			actor := r.actorOf(event)
			r.History.Add(history.Entry{Kind: history.Exit, At: at, Actor: actor, Span: at.Time - r.calledAt[actor]})
		case journal.Issued, journal.Applied, journal.Answered:
			r.followCall(event, at)
		}
		if fault, ok := search.FaultOf(event); ok {
			r.fired(fault, r.actorOf(event), at)
		}
	}
	r.followStaleWrites()
}

func (r *Run) actorOf(event *journal.Event) Actor {
	process := r.world.Journal().ProcessName(event.Process)
	return Actor{Process: process, Life: r.lives[process]}
}

func (r *Run) restarted(process string, now time.Duration) {
	r.lives[process]++
	r.startedAt[process] = now
	for i := range r.injections {
		if in := &r.injections[i]; in.Actor.Process == process && in.Ended == 0 {
			in.Ended = now
		}
	}
	r.Mark(history.DoubtOf(r.injections, r.Rules))
}

func (r *Run) noteHealing() {
	r.healed = r.Now
	for i := range r.injections {
		r.injections[i].Healed = r.Now
	}
	r.Mark(history.DoubtOf(r.injections, r.Rules))
}

func (r *Run) inject(in history.Injection) {
	r.injections = append(r.injections, in)
	r.Mark(history.DoubtOf(r.injections, r.Rules))
}

func (r *Run) fired(fault faults.Fault, at Actor, now Moment) {
	definition, _ := injection.Lookup(fault.Kind)
	if definition.Harmless {
		return
	}
	// One fault drops several notifications, and counts at the last.
	if definition.Traits.Has(injection.Drops) {
		r.injections = slices.DeleteFunc(r.injections, func(in history.Injection) bool { return in.Fault.Kind == fault.Kind })
	}
	r.inject(history.Injection{Fault: fault, Actor: at, At: now, AtServer: r.Subject.isServer(at.Process)})
	if r.Has(history.Hangs) {
		r.Exercise(timesOut)
	}
	if r.Has(history.Tolerated) {
		r.Exercise(toleratesLatency)
	}
}

// followStaleWrites notices a fault that shows only now, in a connection that was idle in a pool.
func (r *Run) followStaleWrites() {
	if len(r.Faults) == 0 {
		return
	}
	for _, group := range r.Subject.Workers {
		for _, worker := range group {
			actor := r.Current(worker)
			count := r.world.Process(worker).Instance().OS().StaleWrites()
			if count > r.staleWrites[actor] && r.HasTouched(actor, 0) {
				r.inject(history.Injection{Fault: faults.Fault{Kind: faults.LoseCall}, Actor: actor, At: r.moment(), Origin: history.Latent})
			}
			r.staleWrites[actor] = count
		}
	}
}

// countStreak is called for each call. The world slows a busy loop down, so a short gap in which it
// has done so is no pause.
func (r *Run) countStreak(by Actor, point string, at Moment) {
	const pause, throttledPause = 500 * time.Microsecond, 50 * time.Millisecond
	last := r.calledAt[by]
	if gap := at.Time - last; gap > throttledPause || (gap > pause && !r.hasThrottled(last, at)) {
		clear(r.streaks[by])
		return
	}
	if point == simdisk.PointWrite { // a large file takes many
		return
	}
	if r.streaks[by] == nil {
		r.streaks[by] = map[string]int{}
	}
	r.streaks[by][point]++
	if count := r.streaks[by][point]; count%history.SpinCalls == 0 && r.Subject.isWorker(by.Process) {
		r.History.Add(history.Entry{Kind: history.Streak, At: at, Actor: by, Number: int64(count), Text: point})
	}
}

func (r *Run) hasThrottled(since time.Duration, until Moment) bool {
	j := r.world.Journal()
	n, _ := slices.BinarySearch(j.Throttled, until.Event+1)
	return n > 0 && j.Events[j.Throttled[n-1]-1].Time >= since
}

func (r *Run) countConnections() {
	for _, worker := range r.Subject.workers() {
		count := r.world.Process(worker).Instance().OS().Connections()
		r.Record(history.Entry{Kind: history.Connections, Actor: r.Current(worker), Number: int64(count)})
	}
}
