package player

import (
	"cmp"
	"slices"
	"sync"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// FaultQueue holds the faults that wait for their injection points.
type FaultQueue struct {
	mu      sync.Mutex
	planned faultspec.Matcher[faults.Fault]
	spared  *rig.Program
	// eligible is set by AllowAnyPoint.
	eligible func(faults.Kind) []string
	// See ExpectOne.
	onlyOne, waitsForEvent bool
}

// Plan adds faults to the queue of their kind.
func (r *Run) Plan(planned ...faults.Fault) {
	for _, fault := range planned {
		if fault.Kind == faults.Drop {
			r.Drops.add(fault)
		} else {
			r.Faults.add(fault)
		}
	}
}

// ClearFaults removes those that have not fired.
func (r *Run) ClearFaults() {
	r.Faults.Clear()
	r.Drops.Clear()
}

func (q *FaultQueue) add(fault faults.Fault) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.eligible = nil
	q.planned.Add(fault, fault.Occurrence, cmp.Or(fault.Count, 1))
}

// Spare exempts a program from crashes and restarts.
func (q *FaultQueue) Spare(program *rig.Program) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.spared = program
}

// ExpectOne makes the next faults alternatives for the workers: the first that fires removes the
// others. Unless armed is set, none fires before Arm, since it would only hit an idle poll.
func (q *FaultQueue) ExpectOne(armed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.onlyOne = true
	q.waitsForEvent = !armed
}

// Arm lets the faults of ExpectOne fire, since the publisher has begun to write.
func (q *FaultQueue) Arm() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waitsForEvent = false
}

// AllowAnyPoint lets the pending faults fire at the next eligible point of any worker, until
// another fault is added.
func (q *FaultQueue) AllowAnyPoint(eligible func(faults.Kind) []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.eligible = eligible
}

// Clear removes all faults.
func (q *FaultQueue) Clear() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.planned = nil
}

// Remaining returns the faults that have not fired.
func (q *FaultQueue) Remaining() []faults.Fault {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.planned.Pending()
}

func isBefore(position faults.Position) bool { return position == faults.Before }
func isAfter(position faults.Position) bool  { return position != faults.Before }
func anyPosition(faults.Position) bool       { return true }

// due counts a program's visit to a point, and returns the faults that fire there at the positions.
func (q *FaultQueue) due(program *rig.Program, point string, at func(faults.Position) bool) (due []faults.Fault) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waitsForEvent || (q.onlyOne && program.IsPublisher()) {
		return nil
	}
	matches := func(f *faults.Fault) bool {
		if !at(f.Position) {
			return false
		}
		if q.eligible != nil && !program.IsPublisher() && slices.Contains(q.eligible(f.Kind), point) {
			f.Point = point
		}
		isSpared := program == q.spared && (f.Kind == faults.Crash || f.Kind == history.Restart)
		return f.Point == point && (f.Process == faults.AnyProcess || f.Process == program.Name) && !isSpared
	}
	fired := q.planned.Due(matches)
	for _, planned := range fired {
		planned.Done = true
		due = append(due, planned.Fault)
	}
	if q.onlyOne && len(fired) > 0 {
		q.planned = fired
	}
	return due
}
