// Package rows plans the trials of a crash table, as plain data: each fault at each step of a job,
// the rows, and the further single faults and hazards. Package bench runs them.
package rows

import (
	"cmp"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
)

// Trial is one fault for a service, with the load and the handler that lead to it.
type Trial struct {
	// Name is unique in a table. A row that is also a fault at a step has that name as its Alias.
	Name, Alias string
	IsRow       bool
	// Step is the command or the call that gets the fault. Column names that fault in a few words,
	// if every step gets it.
	Step, Column string
	// Events is the number of events in each topic. Zero means one.
	Events int
	// Faults are alternatives: only the first that is reached is injected.
	Faults     []faults.Fault
	Experiment Experiment
	Script     Script
	// Patience is how long the load is repeated while none of Faults has been injected.
	Patience time.Duration
	// IsOptional says that the workers need not reach the fault, since they send some commands only
	// now and then.
	IsOptional bool

	// Outage has the workers down while the events are published. Skews sets the publisher's clock
	// back. Expires lets the queue's history expire afterwards, and restarts the workers.
	Outage, Skews, Expires bool
	// IsNextDay is an outage that lasts a day, if that time can be skipped.
	IsNextDay bool
	// IsAlone needs only one worker of each command, so that no race can spoil a reference.
	IsAlone bool
	// EndsAtRetry ends the trial once a job has been attempted twice.
	EndsAtRetry bool
	// Probes offers a further job to the worker that has had the fault.
	Probes bool

	// IsComplete, if set, reports whether the data has all that a run without faults leaves.
	IsComplete func(history.Data) bool

	// Absent says why the queue has no window for the fault, and Unfit why the trial cannot reach
	// it. Such a trial does not run.
	Absent, Unfit string
}

// Experiment is a fault at a step of a job. Unlike those of Trial.Faults it never hits the
// background, and lasts until the other workers have reacted. The zero value does nothing.
type Experiment struct {
	// Kind is a crash, a restart, a freeze, a refusal, a lost reply or a conflict. A refusal and a
	// lost reply also hit the retries within one attempt. A freeze lasts until another worker is
	// about to take one of the steps in Later.
	Kind     faults.Kind
	Position faults.Position
	At       string
	Later    []string
	// Skips is the number of such steps that come before the one that gets the fault.
	Skips int
	// AtNextWrite puts a freeze off until the worker has sent its next write, which then arrives
	// late. The worker has then made all its checks.
	AtNextWrite bool
	// EveryTime injects the fault into MaxAttempts attempts of each job.
	EveryTime bool
	// CrashesAfterError kills the worker once it has recorded its handler's error.
	CrashesAfterError bool
	// IsSlow holds the handler for several leases, and puts the restart off until the worker has
	// renewed its lease, if it does.
	IsSlow bool
	// Races delays each worker's first write after the fault, or without one from the start.
	// Workers that read a job before they claim it then all see it as free.
	Races bool
	// RefusesPolls fails each kind of poll of one idle worker once.
	RefusesPolls bool
	// CutsConnections closes those of one idle worker.
	CutsConnections bool
	// OnlyFor names a worker. The others' writes are held until it has taken a job.
	OnlyFor string
}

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

// Fault returns the kind and the position of the trial's fault, as far as it has one.
func (t *Trial) Fault() (faults.Kind, faults.Position) {
	if len(t.Faults) > 0 {
		return t.Faults[0].Kind, t.Faults[0].Position
	}
	return t.Experiment.Kind, t.Experiment.Position
}

// Jobs returns the number of events in each topic.
func (t *Trial) Jobs() int { return max(1, t.Events) }

// Window names the row of a table that shows the trial.
func (t *Trial) Window() string {
	if t.IsRow {
		return t.Name
	}
	return cmp.Or(t.Step, t.Name)
}

// Begins reports whether one of the trial's names has a prefix.
func (t *Trial) Begins(prefix string) bool {
	return strings.HasPrefix(t.Name, prefix) || strings.HasPrefix(t.Alias, prefix)
}

// Drops reports whether the trial's fault drops notifications.
func (t *Trial) Drops() bool { return len(t.Faults) > 0 && t.Faults[0].Kind == faults.Drop }

// IsComparable reports whether the trial must leave the data of a run without faults. A failing
// topic need not, since its events may use up their retries.
func (t *Trial) IsComparable() bool { return !t.Script.FailsTopic }

// Offer returns a trial whose job only one worker can take. It must wait for all that the job does,
// or a late call would count in the next trial.
func Offer(worker string, isComplete func(history.Data) bool) Trial {
	return Trial{Experiment: Experiment{OnlyFor: worker}, IsComplete: isComplete}
}
