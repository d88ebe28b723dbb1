package rows

// Single faults, as in the simulation: a run without a fault shows which steps a service takes, and
// then each fault is injected once at each of them.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
	"github.com/fencepost-sim/fencepost/internal/core/state"
)

// singleFault is a kind of fault at one position. Its span is in halves of a lease.
type singleFault struct {
	kind       faults.Kind
	position   faults.Position
	halfLeases int
	at         func(history.Visit) bool
}

func atAny(history.Visit) bool { return true }

func atCommand(v history.Visit) bool { return v.IsCommand }

func atWrite(v history.Visit) bool { return v.Writes }

func atChange(v history.Visit) bool { return v.Writes && v.IsEffective }

// singleFaults leaves out what equals another entry: a crash after a read is one before it.
var singleFaults = []singleFault{
	{faults.Crash, faults.Before, 0, atAny},
	{faults.Crash, faults.After, 0, atChange},
	{history.Restart, faults.Before, 0, atAny},
	{faults.Freeze, faults.After, 3, func(v history.Visit) bool { return v.IsEffective }},
	{faults.Stall, faults.Before, 3, atCommand},
	{faults.Partition, faults.Before, 3, atCommand},
	{faults.LoseCall, faults.Before, 0, atCommand},
	{faults.LoseReply, faults.Unanswered, 0, atChange},
	{faults.LateCommand, faults.Before, 1, atWrite},
	{faults.Conflict, faults.Before, 0, func(v history.Visit) bool { return v.InTransaction || v.HasKey }},
	{faults.Refuse, faults.Before, 0, atCommand},
}

// singlePatience lets a fault wait for a command that the worker sends only now and then.
const singlePatience = 4 * time.Second

// oneEvent is the scene in which the data shows best what a fault has done. The protocol's commands
// get their faults in a backlog instead, since the rows have one event already.
const oneEvent = "one event"

func (s singleFault) faultAt(point string, lease time.Duration) faults.Fault {
	span := time.Duration(s.halfLeases) * lease / 2
	if s.kind == faults.Crash {
		span = RestartAfter
	}
	return faults.Fault{Kind: s.kind, Process: faults.AnyProcess, Point: point, Position: s.position, Occurrence: 1, Span: span}
}

// Scenes returns the trials without a fault. Together they lead a worker through its usual steps.
// concurrency is that of one worker, or zero if it is unknown.
func Scenes(q *queue.Description, workers, concurrency int) []Trial {
	// By pigeonhole, some worker is offered more events than it may run at once.
	backlog := workers * (max(1, concurrency) + 1)
	scenes := []Trial{{Name: oneEvent}, {Name: "a backlog", Events: backlog, Script: Script{Hold: BacklogHold}}}
	if !q.Posts && len(q.Starts) == 0 { // no handler follows a script
		return scenes
	}
	return append(scenes,
		Trial{Name: "a failing handler", Script: Script{Fails: true}},
		Trial{Name: "a slow handler", Script: Script{Leases: 2}},
	)
}

// CommonVisits returns the injection points that all runs have reached. A new worker sends some
// commands that no later trial would see again.
func CommonVisits(runs []*history.Run) []history.Visit {
	return slices.DeleteFunc(slices.Clone(runs[0].Visits), func(v history.Visit) bool {
		return slices.ContainsFunc(runs, func(run *history.Run) bool {
			return !slices.ContainsFunc(run.Visits, func(other history.Visit) bool { return other.Point == v.Point })
		})
	})
}

// SingleFaults returns the trials for the scenes, given the run of each. A command gets its faults
// in the first scene that has sent it, and a handler in every scene.
func SingleFaults(q *queue.Description, scenes []Trial, runs []*history.Run) (trials []Trial) {
	lease := cmp.Or(q.Lease, runs[0].Lease) // the run may precede the measurement
	planned := map[faults.Fault]bool{}
	for i, scene := range scenes {
		for _, v := range runs[i].Visits {
			if scene.Name == oneEvent && !v.IsOwn && q.IsProtocol() {
				continue
			}
			for _, single := range singleFaults {
				fault := single.faultAt(v.Point, lease)
				if !single.at(v) || (v.IsCommand && planned[fault]) {
					continue
				}
				planned[fault] = true
				trial := scene
				trial.Name = fmt.Sprintf("%s %s %s, with %s", fault.Kind, fault.Position, fault.Point, scene.Name)
				trial.Faults = []faults.Fault{fault}
				trial.Patience = singlePatience
				trial.SparesVictim = fault.Kind == faults.Crash // the rows show that a new process takes work
				trials = append(trials, trial)
			}
		}
	}
	return trials
}

// IsUsual reports whether each table of a foreign queue has a single fault. Those are the crashes,
// the conflict of a call with its own key, and a freeze after the claim: the row with a stall holds
// a handler that has begun, whose transaction then expires and cannot do harm.
func IsUsual(q *queue.Description, trial Trial) bool {
	fault, _ := trial.Fault()
	isOfKey := fault.Kind == faults.Conflict && state.HostOf(fault.Point) != ""
	return fault.Kind == faults.Crash || isOfKey || (fault.Kind == faults.Freeze && q.IsClaim(fault.Point))
}

// CrashesInBatch returns a crash after each write and call of a run, with several events. A worker
// that takes them together may end one that it has not handled.
func CrashesInBatch(plain *history.Run) (trials []Trial) {
	for _, v := range plain.Visits {
		if atChange(v) && v.IsCommand {
			name := fmt.Sprintf("crash after %s, with three events", v.Point)
			trials = append(trials, Trial{Name: name, Events: 3, Faults: crashAt(faults.After, v.Point)})
		}
	}
	return trials
}

// largeBacklog is the number of events that an outage leaves, in all topics together.
const largeBacklog = 200

// FailingBacklog is the number of events in each topic while one of them fails.
const FailingBacklog = 100

// Hazards returns the trials without an injection point, for a number of topics, which is zero if
// it is unknown. Each is a condition of production that has broken real queues.
func Hazards(topics int) []Trial {
	return []Trial{
		{Name: "a publisher whose clock is behind", Skews: true},
		{Name: "a backlog after an outage", Events: max(1, largeBacklog/max(1, topics)), Outage: true, Script: Script{Hold: BacklogHold / 5}},
		{Name: "history that expires", Expires: true},
		{Name: "a failing topic", Events: FailingBacklog, Outage: true, Script: Script{FailsTopic: true}},
	}
}
