package player

// The rows of a service's crash table. Those of the protocol are tied to its steps, and those of
// any other queue to the life of a job.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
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

var dropAll = faults.Fault{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All}

// rows are the scenarios of the crash table, for a worker of the protocol. Most crashes are tied to
// commands, so they do not need a visible handler.
var rows = []Trial{
	{Name: CrashBeforeHandler, faults: []faults.Fault{
		crashAt(faults.After, protocol.AttemptClaim), crashAt(faults.After, protocol.OrderClaim),
	}},
	{Name: CrashDuringHandler, faults: []faults.Fault{crashAt(faults.After, protocol.HandlerStart)}},
	{Name: CrashAfterSideEffect, faults: []faults.Fault{crashAt(faults.Before, protocol.AttemptSucceed)}},
	{Name: CrashAfterSuccess, faults: []faults.Fault{crashAt(faults.After, protocol.AttemptSucceed)}},
	{Name: CrashAfterError, script: script{fails: true}, faults: []faults.Fault{crashAt(faults.After, protocol.AttemptFail)}},
	// Every heartbeat stalls, since a worker may time one out and send another.
	{Name: HeartbeatStall, script: script{untilLost: true}, faults: []faults.Fault{{
		Kind: faults.Stall, Process: faults.AnyProcess, Point: string(protocol.AttemptHeartbeat),
		Position: faults.Before, Occurrence: 1, Count: faults.All,
	}}},
	{Name: DroppedNotification, faults: []faults.Fault{dropAll}},
}

// Rows returns the trials of the simulation's crash table. Each has the name of its scenario.
func Rows() []Trial { return slices.Clone(rows) }

// Row returns the trial of a scenario.
func Row(scenario string) (Trial, error) {
	var known []string
	for _, row := range rows {
		if row.Name == scenario {
			return row, nil
		}
		known = append(known, row.Name)
	}
	return Trial{}, fmt.Errorf("%w: %s cannot run on a service; use one of: %s", ErrUnfit, scenario, strings.Join(known, ", "))
}

var (
	sigtermInHandler = Trial{Name: SigtermInHandler, experiment: experiment{atStart: terminatesHolder}}
	crashEveryTime   = Trial{Name: CrashEveryTime, experiment: experiment{atStart: killsHolder, everyTime: true}}
	databaseError    = Trial{Name: DatabaseError, experiment: experiment{refusesPolls: true}}
)

// ProtocolRows returns the rows for a worker of the protocol. Its invariants cover the two rows in
// which a handler only fails.
func (l *Life) ProtocolRows() []Trial {
	all := append(Rows(), sigtermInHandler, crashEveryTime, databaseError)
	if !l.Posts && len(l.Starts) > 0 {
		all[1] = Trial{Name: CrashDuringHandler, experiment: experiment{atStart: killsHolder}}
	}
	return l.withReasons(all)
}

// ForeignRows returns the rows for a worker of any other queue. The first measures the lease.
func (l *Life) ForeignRows(workers int) []Trial {
	afterEffect := Trial{Name: CrashAfterSideEffect, faults: []faults.Fault{crashAt(faults.After, l.LastEffect)}}
	afterSuccess := Trial{Name: CrashAfterSuccess, Absent: "no write ends a job after its handler"}
	if len(l.Ends) > 0 {
		afterEffect.faults = []faults.Fault{crashAt(faults.Before, l.Ends[0])}
		afterSuccess.Absent = "one write records the success and ends the job"
	}
	if len(l.Ends) > 1 {
		afterSuccess = Trial{Name: CrashAfterSuccess, faults: []faults.Fault{crashAt(faults.After, l.Ends[0])}}
	}
	stall := Trial{Name: HeartbeatStall, experiment: experiment{atStart: outlivesLease}}
	if workers < 2 {
		stall.unfit = "it needs a second worker"
	}
	dropped := Trial{Name: DroppedNotification, faults: []faults.Fault{dropAll}}
	if !l.Watches {
		dropped.Absent = "the workers open no change stream"
	}
	all := []Trial{
		{Name: CrashBeforeHandler, faults: []faults.Fault{crashAt(faults.After, l.Claim)}},
		{Name: CrashDuringHandler, experiment: experiment{atStart: killsHolder, races: true}},
		afterEffect,
		afterSuccess,
		{Name: CrashAfterError, experiment: experiment{atStart: failsStep, crashesAfterError: true, races: true}},
		stall,
		dropped,
		sigtermInHandler,
		crashEveryTime,
		{Name: HandlerError, experiment: experiment{atStart: failsStep, races: true}},
		{Name: ErrorEveryTime, experiment: experiment{atStart: failsStep, everyTime: true}},
		databaseError,
	}
	for i, row := range all {
		needsClaim := row.Name == CrashBeforeHandler || row.experiment.atStart != 0
		if l.Claim == "" && (needsClaim || (row.Name == CrashAfterSideEffect && l.LastEffect == "")) {
			all[i].Absent = "the workers claim no job"
		}
	}
	return l.withReasons(all)
}

// StoppedAttempt returns a control run, in which a worker dies at its handler's first effect.
func StoppedAttempt(isComplete func(Data) bool) Trial {
	return Trial{Name: "a stopped attempt", IsComplete: isComplete, skipsProbe: true, experiment: experiment{atStart: killsHolder}}
}

// UnseenHandler says why no experiment can reach a handler.
const UnseenHandler = "no handler shows itself by a call, or by a write outside the queue; let it post to " + HandlerVariable

// withReasons marks the rows that need a handler, if none shows itself.
func (l *Life) withReasons(trials []Trial) []Trial {
	for i := range trials {
		if trials[i].experiment.atStart != 0 && len(l.Starts) == 0 {
			trials[i].unfit = UnseenHandler
		}
	}
	return trials
}
