package rows

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
)

// The names of the rows. The first seven are those of the simulation's scenarios.
const (
	CrashBeforeHandler   = "crash-before-handler"
	CrashDuringHandler   = "crash-during-handler"
	CrashAfterSideEffect = "crash-after-side-effect"
	CrashAfterSuccess    = "crash-after-history-success"
	CrashAfterError      = "crash-after-history-error"
	HeartbeatStall       = "heartbeat-stall"
	DroppedNotification  = "dropped-notification"

	SigtermInHandler = "sigterm-in-handler"
	CrashEveryTime   = "crash-every-time"
	HandlerError     = "handler-error"
	ErrorEveryTime   = "error-every-time"
	DatabaseError    = "database-error"
)

// Simulated names the rows that the simulation's table has too.
var Simulated = []string{
	CrashBeforeHandler, CrashDuringHandler, CrashAfterSideEffect, CrashAfterSuccess, CrashAfterError, HeartbeatStall,
	DroppedNotification,
}

// CheckScenario returns an error unless a scenario is one of those.
func CheckScenario(name string) error {
	if slices.Contains(Simulated, name) {
		return nil
	}
	return fmt.Errorf("%s cannot run on a service; use one of: %s", name, strings.Join(Simulated, ", "))
}

// UnseenHandler says why no experiment can reach a handler.
const UnseenHandler = "no handler shows itself by a call, or by a write outside the queue; let it post to " + history.HandlerVariable

const noClaim = "the workers claim no job"

// Of returns the rows for a number of workers of a queue. A fault is tied to a step if the
// description names one. Otherwise it is an experiment, which finds its place during the run.
func Of(q *queue.Description, workers int) []Trial {
	// The invariants judge the claims of every run, and cover a handler that only fails.
	needsRaces := !q.IsProtocol()
	all := []Trial{
		crashBeforeHandler(q),
		crashDuringHandler(q, needsRaces),
		crashAfterSideEffect(q),
		crashAfterSuccess(q),
		crashAfterError(q),
		heartbeatStall(q, workers),
		droppedNotification(q),
		{Name: SigtermInHandler, Experiment: Experiment{AtStart: TerminatesHolder}},
		{Name: CrashEveryTime, Experiment: Experiment{AtStart: KillsHolder, EveryTime: true}},
	}
	if needsRaces {
		all = append(all,
			Trial{Name: HandlerError, Experiment: Experiment{AtStart: FailsStep, Races: true}},
			Trial{Name: ErrorEveryTime, Experiment: Experiment{AtStart: FailsStep, EveryTime: true}},
		)
	}
	all = append(all, databaseError(q))
	for i, row := range all {
		switch {
		case row.Experiment.AtStart == 0:
		case len(q.Claims) == 0:
			all[i].Absent = noClaim
		case len(q.Starts) == 0:
			all[i].Unfit = UnseenHandler
		}
	}
	return all
}

// Named returns the row with a name, which must exist.
func Named(all []Trial, name string) Trial {
	return all[slices.IndexFunc(all, func(row Trial) bool { return row.Name == name })]
}

// crashAt returns a crash at each of some points.
func crashAt(position faults.Position, points ...string) (all []faults.Fault) {
	for _, point := range points {
		all = append(all, faults.Fault{
			Kind: faults.Crash, Process: faults.AnyProcess, Point: point, Position: position, Occurrence: 1, Span: RestartAfter,
		})
	}
	return all
}

func crashBeforeHandler(q *queue.Description) Trial {
	if len(q.Claims) == 0 {
		return Trial{Name: CrashBeforeHandler, Absent: noClaim}
	}
	return Trial{Name: CrashBeforeHandler, Faults: crashAt(faults.After, q.Claims...)}
}

func crashDuringHandler(q *queue.Description, races bool) Trial {
	if q.Begin != "" && (q.Posts || len(q.Starts) == 0) { // only a handler that posts reaches that step
		return Trial{Name: CrashDuringHandler, Faults: crashAt(faults.After, q.Begin)}
	}
	return Trial{Name: CrashDuringHandler, Experiment: Experiment{AtStart: KillsHolder, Races: races}}
}

func crashAfterSideEffect(q *queue.Description) Trial {
	switch {
	case len(q.Ends) > 0:
		return Trial{Name: CrashAfterSideEffect, Faults: crashAt(faults.Before, q.Ends[0])}
	case len(q.Claims) == 0 && q.LastEffect == "":
		return Trial{Name: CrashAfterSideEffect, Absent: noClaim}
	}
	return Trial{Name: CrashAfterSideEffect, Faults: crashAt(faults.After, q.LastEffect)}
}

func crashAfterSuccess(q *queue.Description) Trial {
	switch len(q.Ends) {
	case 0:
		return Trial{Name: CrashAfterSuccess, Absent: "no write ends a job after its handler"}
	case 1:
		return Trial{Name: CrashAfterSuccess, Absent: "one write records the success and ends the job"}
	}
	return Trial{Name: CrashAfterSuccess, Faults: crashAt(faults.After, q.Ends[0])}
}

func crashAfterError(q *queue.Description) Trial {
	if q.Failure != "" {
		return Trial{Name: CrashAfterError, Script: Script{Fails: true}, Faults: crashAt(faults.After, q.Failure)}
	}
	return Trial{Name: CrashAfterError, Experiment: Experiment{AtStart: FailsStep, CrashesAfterError: true, Races: true}}
}

func heartbeatStall(q *queue.Description, workers int) Trial {
	if q.Heartbeat != "" { // every one stalls, since a worker may time one out and send another
		return Trial{Name: HeartbeatStall, Script: Script{UntilLost: true}, Faults: []faults.Fault{{
			Kind: faults.Stall, Process: faults.AnyProcess, Point: q.Heartbeat, Position: faults.Before, Occurrence: 1, Count: faults.All,
		}}}
	}
	row := Trial{Name: HeartbeatStall, Experiment: Experiment{AtStart: OutlivesLease}}
	if workers < 2 {
		row.Unfit = "it needs a second worker"
	}
	return row
}

func droppedNotification(q *queue.Description) Trial {
	row := Trial{Name: DroppedNotification, Faults: []faults.Fault{
		{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All},
	}}
	switch {
	case q.IsProtocol():
	case !q.Watches:
		row.Absent = "the workers open no change stream"
	case q.OnlyWatches() && len(q.Claims) == 0:
		row.Absent = "the change stream is the workers' queue, and MongoDB drops nothing from it"
	}
	return row
}

func databaseError(q *queue.Description) Trial {
	row := Trial{Name: DatabaseError, Experiment: Experiment{RefusesPolls: true}}
	if q.OnlyWatches() && len(q.Polls()) == 0 {
		row.Absent = "idle workers only wait on a change stream"
	}
	return row
}
