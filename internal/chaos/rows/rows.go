package rows

import (
	"cmp"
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

	NoFault          = "no fault"
	SigtermInHandler = "sigterm-in-handler"
	SigtermWhileSlow = "sigterm-in-slow-handler"
	CrashEveryTime   = "crash-every-time"
	HandlerError     = "handler-error"
	ErrorEveryTime   = "error-every-time"
	DatabaseError    = "database-error"
	ConnectionsCut   = "connections-cut"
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

// Plan returns the trials that every table has: its rows, and then the other faults at the steps of
// a job.
func Plan(q *queue.Description, workers int) []Trial {
	var all, others []Trial
	if q.IsProtocol() {
		all, others = protocolRows(q), atSteps(q, false)
	} else {
		all, others = foreignRows(q, workers)
	}
	for i := range all {
		all[i].IsRow = true
	}
	return append(all, others...)
}

// Named returns the trial with a name, which must exist.
func Named(all []Trial, name string) Trial {
	return all[slices.IndexFunc(all, func(row Trial) bool { return row.Name == name })]
}

// protocolRows are the scenarios of the simulation, at the protocol's steps. Its invariants judge
// the races for a claim in every run.
func protocolRows(q *queue.Description) []Trial {
	during := Trial{Name: CrashDuringHandler, Faults: crashAt(faults.After, q.Begin)}
	if !q.Posts && len(q.Starts) > 0 { // only a handler that posts reaches that step
		during = atStart(q, CrashDuringHandler, Experiment{Kind: faults.Crash, Position: faults.Before})
	}
	stall := faults.Fault{ // every heartbeat stalls, since a worker may time one out and send another
		Kind: faults.Stall, Process: faults.AnyProcess, Point: q.Heartbeat, Position: faults.Before, Occurrence: 1, Count: faults.All,
	}
	return []Trial{
		{Name: CrashBeforeHandler, Faults: crashAt(faults.After, q.Claims...)},
		during,
		{Name: CrashAfterSideEffect, Faults: crashAt(faults.Before, q.Ends[0])},
		{Name: CrashAfterSuccess, Faults: crashAt(faults.After, q.Ends[0])},
		{Name: CrashAfterError, Script: Script{Fails: true}, Faults: crashAt(faults.After, q.Failure)},
		{Name: HeartbeatStall, Script: Script{UntilLost: true}, Faults: []faults.Fault{stall}},
		droppedNotification(),
		atStart(q, SigtermInHandler, Experiment{Kind: history.Restart, Position: faults.After}),
		atStart(q, SigtermWhileSlow, Experiment{Kind: history.Restart, Position: faults.After, IsSlow: true}),
		atStart(q, CrashEveryTime, Experiment{Kind: faults.Crash, Position: faults.Before, EveryTime: true}),
		{Name: DatabaseError, Experiment: Experiment{RefusesPolls: true}, Probes: true},
	}
}

// atStart returns a row with a fault at the handler's first effect.
func atStart(q *queue.Description, name string, e Experiment) Trial {
	if len(q.Starts) == 0 {
		return Trial{Name: name, Unfit: UnseenHandler}
	}
	e.At = q.Starts[0]
	return Trial{Name: name, Experiment: e}
}

// foreignRows gives some of the faults at the steps the names of rows, and returns the others too.
func foreignRows(q *queue.Description, workers int) (all, others []Trial) {
	others = atSteps(q, workers > 1)
	name := func(row, column, step, whyAbsent string) Trial {
		i := slices.IndexFunc(others, func(t Trial) bool { return t.Column == column && t.Step == step })
		if i < 0 {
			return Trial{Name: row, Absent: whyAbsent}
		}
		named := others[i]
		others = slices.Delete(others, i, i+1)
		named.Alias = named.Name
		named.Name = row
		named.Probes = slices.Contains([]string{CrashBeforeHandler, HeartbeatStall, HandlerError}, row)
		return named
	}
	const noClaim, noEffect = "the workers claim no job", "the handler has no effect that shows"
	claim, start, secondEnd := first(q.Claims), first(q.Starts), ""
	if len(q.Ends) > 1 {
		secondEnd = q.Ends[0]
	}
	race := Trial{Name: NoFault, Experiment: Experiment{Races: true}}
	whyNoStall := "no step precedes the job's end"
	if workers < 2 {
		whyNoStall = "only one worker runs"
		race.Absent = whyNoStall
	}
	// Without an effect, the handler runs before the write that ends its job.
	inHandler := func(row string, e Experiment) Trial {
		if e.At == "" {
			return Trial{Name: row, Absent: noEffect}
		}
		e.Position = cmp.Or(e.Position, faults.Before)
		return Trial{Name: row, Experiment: e}
	}
	slow := Experiment{Kind: history.Restart, Position: faults.After, At: cmp.Or(claim, start), IsSlow: true}
	all = []Trial{
		race,
		name(CrashBeforeHandler, CrashColumn, claim, noClaim),
		inHandler(CrashDuringHandler, Experiment{Kind: faults.Crash, At: cmp.Or(start, q.Finish), Races: true}),
		name(CrashAfterSideEffect, CrashColumn, q.LastEffect, noEffect),
		name(CrashAfterSuccess, CrashColumn, secondEnd, "one write records the success and ends the job"),
		inHandler(CrashAfterError, Experiment{Kind: faults.Refuse, At: start, CrashesAfterError: true, Races: true}),
		name(HeartbeatStall, FreezeColumn, stepBefore(q, q.Finish), whyNoStall),
		droppedNotification(),
		name(SigtermInHandler, SigtermColumn, cmp.Or(start, claim), noEffect),
		inHandler(SigtermWhileSlow, slow),
		inHandler(CrashEveryTime, Experiment{Kind: faults.Crash, At: cmp.Or(start, q.Finish), EveryTime: true}),
		name(HandlerError, ErrorColumn, start, noEffect),
		inHandler(ErrorEveryTime, Experiment{Kind: faults.Refuse, At: start, EveryTime: true}),
		{Name: DatabaseError, Experiment: Experiment{RefusesPolls: true}, Probes: true},
	}
	if q.IsRelayed {
		all = append(all, Trial{Name: ConnectionsCut, Experiment: Experiment{CutsConnections: true}, Probes: true})
	}
	for i := range all {
		switch row := &all[i]; {
		case row.Name == DroppedNotification && !q.Watches:
			row.Absent = NoStream
		case row.Name == DroppedNotification && q.OnlyWatches() && claim == "":
			row.Absent = "the change stream is the workers' queue, and MongoDB drops nothing from it"
		case row.Name == DatabaseError && q.OnlyWatches():
			row.Absent = "idle workers only wait on a change stream"
		}
	}
	return all, others
}

// NoStream says why no notification can be dropped.
const NoStream = "the workers open no change stream"

func first(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// stepBefore returns the last new step of a job before one with a name, or "".
func stepBefore(q *queue.Description, name string) (before string) {
	for i, step := range q.Life {
		if step.Name == name {
			break
		}
		if q.Life[:i].CountOf(step.Name) == 0 {
			before = step.Name
		}
	}
	return before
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

func droppedNotification() Trial {
	return Trial{Name: DroppedNotification, Faults: []faults.Fault{
		{Kind: faults.Drop, Process: faults.AnyProcess, Occurrence: 1, Count: faults.All},
	}}
}
