package crashtable

// The harm of an application that leaves no record.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// Deadlock returns the first call that a store has cancelled to end a deadlock, or nil.
func (r *Run) Deadlock() *history.Call {
	j := r.world.Journal()
	for i := range j.Events {
		event := &j.Events[i]
		command, ok := event.Data.(*journal.Command)
		if ok && command.Op != nil && command.Op.Access != nil && command.Op.Access.IsDeadlock {
			return &history.Call{Actor: r.actorOf(event), Point: command.Point, At: Moment{Event: i, Time: event.Time}}
		}
	}
	return nil
}

// listManners names such harm if no claim forbids it. A cell shows only its worst harm, and most
// tests do not print their table.
func (t *Table) listManners(verdicts []Verdict, seed uint64) {
	if i := slices.IndexFunc(verdicts, func(v Verdict) bool { return v.remark != "" }); i >= 0 {
		t.Remarks = append(t.Remarks, verdicts[i].remark, "  for its timeline, add "+flagsOf(verdicts[i].Trial, seed))
	}
	for _, v := range verdicts {
		for _, harm := range v.harms {
			isListed := slices.Contains([]string{history.Spins, history.Deadlocks, history.Errs}, harm.Outcome)
			line := "would fail with Service.WellBehaved: " + harm.What
			if isListed && harm.Invariant == "" && !slices.Contains(t.Remarks, line) {
				t.Remarks = append(t.Remarks, line, "  for its timeline, add "+flagsOf(v.Trial, seed))
			}
		}
	}
}
