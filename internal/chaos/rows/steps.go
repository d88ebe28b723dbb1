package rows

// Every step of a job gets every fault. A step is a call, or a command that has changed something.
// No fault is planned at a read, since a crash before or after one equals a crash after the step
// before it.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/queue"
)

// The faults at a step.
const (
	CrashColumn      = "crash"
	FreezeColumn     = "freeze"
	SigtermColumn    = "SIGTERM"
	ErrorColumn      = "error"
	LostAnswerColumn = "no answer"
	ConflictColumn   = "409"
	BatchColumn      = "3 jobs"
)

// Columns lists them as a table shows them.
var Columns = []string{CrashColumn, FreezeColumn, SigtermColumn, ErrorColumn, LostAnswerColumn, ConflictColumn, BatchColumn}

// Batch is the number of jobs in BatchColumn. A worker that takes them together may end one that it
// has not handled, and they may share an idempotency key.
const Batch = 3

// OneJob says why that column is empty.
const OneJob = "the publisher ignores FENCEPOST_EVENTS"

func nameOf(kind faults.Kind, position faults.Position, point, scene string) string {
	return fmt.Sprintf("%s %s %s, with %s", kind, position, point, scene)
}

// atSteps returns the faults at each step. A call that a job repeats gets them twice, since the
// second may have another key than the first.
func atSteps(q *queue.Description, freezes bool) (all []Trial) {
	isForeign := !q.IsProtocol()
	for i, step := range q.Life {
		isCall, earlier := step.Kind == history.Call, q.Life[:i].CountOf(step.Name)
		if earlier > 1 || (earlier == 1 && !isCall) || (step.Name == history.HandlerCall && !isForeign) {
			continue
		}
		add := func(column string, e Experiment) {
			e.At = step.Name
			e.Skips = earlier
			trial := Trial{Step: step.Name, Column: column, Experiment: e}
			scene := oneEvent
			if column == BatchColumn {
				scene = "three events"
				trial.Events = Batch
			}
			if earlier > 0 {
				scene += ", at its second call"
			}
			trial.Name = nameOf(e.Kind, e.Position, step.Name, scene)
			all = append(all, trial)
		}
		add(CrashColumn, Experiment{Kind: faults.Crash, Position: faults.After, Races: isForeign})
		if freezes && i+1 < len(q.Life) {
			add(FreezeColumn, freezeBefore(q, q.Life[i+1:]))
		}
		add(SigtermColumn, Experiment{Kind: history.Restart, Position: faults.After})
		if !q.IsPoll(step.Name) { // the row database-error refuses those
			add(ErrorColumn, Experiment{Kind: faults.Refuse, Position: faults.Before, Races: isForeign})
		}
		if isCall { // a driver repeats a write whose answer is lost
			add(LostAnswerColumn, Experiment{Kind: faults.LoseReply, Position: faults.Unanswered})
		}
		if step.HasKey {
			add(ConflictColumn, Experiment{Kind: faults.Conflict, Position: faults.Before})
		}
		if isForeign && earlier == 0 {
			add(BatchColumn, Experiment{Kind: faults.Crash, Position: faults.After})
		}
	}
	return all
}

// freezeBefore returns a freeze before the later steps of a job. The client of a call that is held
// would give up, and a transaction would expire, so only a plain write is let out first. On
// PostgreSQL that is the request that begins the transaction.
func freezeBefore(q *queue.Description, later history.Trace) Experiment {
	next := later[0]
	e := Experiment{Kind: faults.Freeze, Position: faults.After}
	e.AtNextWrite = next.Kind == history.Command && !next.InTransaction && !q.IsPoll(next.Name)
	for _, step := range later {
		if !q.IsPoll(step.Name) {
			e.Later = append(e.Later, step.Name)
		}
	}
	return e
}

// Risk is lower for a trial that fails more often, and then for one that is slow. The race without
// a fault comes early, since it explains all other failures.
func Risk(t Trial) int {
	order := []string{NoFault, CrashAfterSideEffect, HeartbeatStall, HandlerError, LostAnswerColumn, CrashEveryTime, ErrorEveryTime, CrashColumn}
	for _, name := range []string{t.Name, t.Column} {
		if i := slices.Index(order, name); i >= 0 {
			return i
		}
	}
	return len(order)
}
