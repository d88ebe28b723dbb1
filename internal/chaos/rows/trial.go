// Package rows plans the trials of a crash table, as plain data: its rows, the single faults and
// the hazards. A queue's description places them, and package bench runs them.
package rows

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// Trial is one fault for a service, with the load and the handler that lead to it.
type Trial struct {
	Name string
	// Events is the number of events in each topic. Zero means one.
	Events int
	// Faults are alternatives: only the first that is reached is injected.
	Faults     []faults.Fault
	Experiment Experiment
	Script     Script
	// Patience is how long the load is repeated while none of Faults has been injected.
	Patience time.Duration

	// Outage has the workers down while the events are published. Skews sets the publisher's clock
	// back. Expires lets the queue's history expire afterwards, and restarts the workers.
	Outage, Skews, Expires bool
	// Lingers is how long the workers idle after their job.
	Lingers time.Duration

	// IsComplete, if set, reports whether the data has all that a run without faults leaves. Only a
	// foreign queue needs it.
	IsComplete func(history.Data) bool
	// OnTakeover, if set, makes the trial wait until another worker has the job, and gets the time
	// since the fault.
	OnTakeover func(time.Duration)
	// Patient makes a job that fails every time wait as long as any other for its next attempt.
	Patient bool
	// SparesVictim offers no further job to the worker that has had the fault, unless it has
	// stopped polling.
	SparesVictim bool

	// Absent says why the queue has no window for the fault, and Unfit why the trial cannot reach
	// it. Such a trial does not run.
	Absent, Unfit string
}

// Experiment is a fault that is tied to the life of a job, and not to the name of a command. It
// holds, fails or kills a handler at its first call or write, which works in any queue. The zero
// value does nothing.
type Experiment struct {
	// AtStart is what happens to the first handler, or with EveryTime to MaxAttempts of each job.
	AtStart   HandlerFault
	EveryTime bool
	// CrashesAfterError kills the worker once it has recorded its handler's error.
	CrashesAfterError bool
	// Races delays each worker's first write to the queue after the fault. Workers that read a job
	// before they claim it then all see it as free.
	Races bool
	// RefusesPolls fails each kind of poll of one idle worker once.
	RefusesPolls bool
	// OnlyFor names a worker. The others' writes to the queue are held until it has taken a job.
	OnlyFor string
}

// HandlerFault is what an experiment does at a handler's first step.
type HandlerFault int

// The faults of a handler.
const (
	KillsHolder      HandlerFault = iota + 1 // before the step has its effect
	FailsStep                                // without an effect
	TerminatesHolder                         // with SIGTERM, after the effect
	OutlivesLease                            // after the effect, until another worker has the job
)

// MaxAttempts is how often a job kills its worker, or fails, before it may succeed.
const MaxAttempts = 6

// Script says what a handler does in the first attempt of an event. Later attempts succeed at once.
// The zero value does so too.
type Script struct {
	Fails bool
	// The handler is held after its side effect, for Hold and then for a number of leases.
	Hold   time.Duration
	Leases int
	// UntilLost holds the handler until an attempt has been reaped.
	UntilLost bool
	// FailsTopic fails every attempt in one topic, until the others have had all their events.
	FailsTopic bool
}

// BacklogHold is long enough for handlers to overlap if their worker allows that.
const BacklogHold = 150 * time.Millisecond

// RestartAfter is how long a crashed worker of a service stays down.
const RestartAfter = 300 * time.Millisecond

// Fault returns the fault of a single fault's trial. ok is false for a trial without any.
func (t *Trial) Fault() (fault faults.Fault, ok bool) {
	if len(t.Faults) == 0 {
		return fault, false
	}
	return t.Faults[0], true
}

// Drops reports whether the trial's fault drops notifications.
func (t *Trial) Drops() bool { return len(t.Faults) > 0 && t.Faults[0].Kind == faults.Drop }

// IsComparable reports whether the trial must leave the data of a run without faults. A failing
// topic need not, since its events may use up their retries.
func (t *Trial) IsComparable() bool { return !t.Script.FailsTopic }

// NoFault is the name of a sample.
const NoFault = "no fault"

// Sample returns a trial without faults. With restart it has new processes, so that a process ID in
// the data does not look like a constant.
func Sample(events int, restart bool) Trial {
	return Trial{Name: NoFault, Events: events, Outage: restart}
}

// Offer returns a trial whose job only one worker can take. It must wait for all that the job does,
// or a late call would count in the next trial.
func Offer(worker string, isComplete func(history.Data) bool) Trial {
	return Trial{Experiment: Experiment{OnlyFor: worker}, IsComplete: isComplete}
}

// StoppedAttempt is a control run, in which a worker dies at its handler's first effect.
var StoppedAttempt = Trial{Name: "a stopped attempt", SparesVictim: true, Experiment: Experiment{AtStart: KillsHolder}}

// FurtherControls are runs in which the handler works only once, although it fails or is slow.
var FurtherControls = []Trial{
	{Name: "a failed attempt", SparesVictim: true, Experiment: Experiment{AtStart: FailsStep}},
	{Name: "a slow attempt", Script: Script{Leases: 2}},
}
