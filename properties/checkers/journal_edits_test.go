package checkers_test

import (
	"slices"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// An edit changes a copy of a recorded journal, to place a cause or a misbehaviour exactly.
type edit func(*journal.Journal)

func edited(j *journal.Journal, edits ...edit) *journal.Journal {
	j = &journal.Journal{Processes: j.Processes, Events: slices.Clone(j.Events)}
	all(edits...)(j)
	return j
}

func all(edits ...edit) edit {
	return func(j *journal.Journal) {
		for _, apply := range edits {
			apply(j)
		}
	}
}

func unedited(*journal.Journal) {}

// add inserts an event before all others of its time, and returns its step.
func add(j *journal.Journal, added journal.Event) int {
	at := slices.IndexFunc(j.Events, func(e journal.Event) bool { return e.Time >= added.Time })
	added.Step = j.Events[at].Step
	j.Events = slices.Insert(j.Events, at, added)
	return added.Step
}

func event(kind journal.Kind, process int, at time.Duration, data journal.Data) edit {
	return copied(journal.Event{Kind: kind, Process: process, Data: data}, at)
}

func copied(e journal.Event, at time.Duration) edit {
	e.Time = at
	return func(j *journal.Journal) { add(j, e) }
}

// retimed changes the time of a recorded event, and leaves it in its place.
func retimed(e journal.Event, at time.Duration) edit {
	return func(j *journal.Journal) { j.Events[slices.Index(j.Events, e)].Time = at }
}

func without(kind journal.Kind) edit {
	return func(j *journal.Journal) {
		j.Events = slices.DeleteFunc(j.Events, func(e journal.Event) bool { return e.Kind == kind })
	}
}

// stall ends at the given time. Without processes, the journal names none.
func stall(end time.Duration, processes ...int) edit { return longStall(end-tick, end, processes...) }

func longStall(from, to time.Duration, processes ...int) edit {
	return func(j *journal.Journal) {
		advance := &journal.Advance{Span: to - from, Ready: 1}
		for _, process := range processes {
			advance.Stalled = append(advance.Stalled, j.ProcessName(process))
		}
		add(j, journal.Event{Kind: journal.Advanced, Time: to, Data: advance})
	}
}

func fault(process int, at time.Duration, f faults.Fault) edit {
	return event(journal.FaultStruck, process, at, &journal.Fault{Fault: f})
}

// partition is a fault that ends at the given time.
func partition(end time.Duration, process int) edit {
	return fault(process, end, faults.Fault{Kind: faults.Partition})
}

// inexact makes the journal that of a chaos run.
func inexact(j *journal.Journal) {
	i := slices.IndexFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.RunStarted })
	j.Events[i].Data = &journal.Start{Clock: j.Events[i].Data.(*journal.Start).Clock, Slack: slack}
}

// eventsOf returns the events of a kind, and fails if there are none.
func eventsOf(t *testing.T, j *journal.Journal, kind journal.Kind) []journal.Event {
	t.Helper()
	found := slices.DeleteFunc(slices.Clone(j.Events), func(e journal.Event) bool { return e.Kind != kind })
	if len(found) == 0 {
		t.Fatalf("the journal has no event %q", kind)
	}
	return found
}

func recorded(t *testing.T, w scenarios.Workload, bug scenarios.Bug, injected ...faults.Fault) *journal.Journal {
	t.Helper()
	run, err := w.Run(faults.Plan{Faults: injected}, 1, bug)
	if err != nil {
		t.Fatal(err)
	}
	return run.Journal
}

// mutantRun runs a mutant with its faults, late enough for a cause to precede it.
func mutantRun(t *testing.T, name string) *journal.Journal {
	t.Helper()
	m := mutants.All[slices.Index(mutants.Names(), name)]
	m.Workload.PublishAt, m.Workload.LockTimeout, m.Workload.CloseAt = 2*time.Minute, lease, 10*time.Minute
	return recorded(t, m.Workload, m.Bug(), m.Faults...)
}
