package rows

// The further faults of --single-faults, as in the simulation: a run without a fault shows which
// commands a service sends, also its reads and polls, and each fault is injected once at each.

import (
	"cmp"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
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
	if len(q.Starts) == 0 { // no handler follows a script
		return scenes
	}
	return append(scenes,
		Trial{Name: "a failing handler", Script: Script{Fails: true}},
		Trial{Name: "a slow handler", Script: Script{Leases: 2}},
	)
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
				trial.Name = nameOf(fault.Kind, fault.Position, fault.Point, scene.Name)
				trial.Step = fault.Point
				trial.Faults = []faults.Fault{fault}
				trial.Patience = singlePatience
				trial.IsOptional = true
				trial.Probes = fault.Kind != faults.Crash && !q.IsProtocol() // the rows show that a new process takes work
				trials = append(trials, trial)
			}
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
	all := []Trial{
		{Name: "a publisher whose clock is behind", Skews: true},
		{Name: "a backlog after an outage", Events: max(1, largeBacklog/max(1, topics)), Outage: true, Script: Script{Hold: BacklogHold / 5}},
		{Name: "history that expires", Expires: true},
		{Name: "a failing topic", Events: FailingBacklog, Outage: true, Script: Script{FailsTopic: true}},
	}
	for i := range all {
		all[i].IsOptional = true
	}
	return all
}
