package search

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
)

// ChoicePoint is a step at which several tasks are ready.
type ChoicePoint struct {
	Step  int
	Tasks []int
}

// Deviations returns the schedule deviations after a step, except those that only swap commuting
// steps. total includes the omitted ones.
func Deviations(j *journal.Journal, points []ChoicePoint, after int) (deviations []faults.Choice, total int) {
	steps := footprints(j)
	for _, point := range points {
		if point.Step <= after {
			continue
		}
		for take := 1; take < len(point.Tasks); take++ {
			total++
			if steps.overtakesDependent(point.Step, point.Tasks[take]) {
				deviations = append(deviations, faults.Choice{Step: point.Step, Take: take})
			}
		}
	}
	return deviations, total
}

// footprint is what a step of a run touched.
type footprint struct {
	task, process int
	reads, writes []string // collections
	global        bool     // depends on all other steps: a clock advance, fault, or process or stream change
}

type footprintList []footprint // by step, from 1

func footprints(j *journal.Journal) footprintList {
	steps := make(footprintList, j.Steps()+2)
	collection := map[int]string{} // by task: the collection of its command in flight
	for _, event := range j.Events {
		f := &steps[event.Step]
		switch event.Kind {
		case journal.Resumed:
			f.task, f.process = event.Task, event.Process
		case journal.Wrote, journal.Deleted, journal.Expired:
			f.writes = append(f.writes, event.Data.(journal.Changer).Change().Collection)
		case journal.Applied:
			f.reads = append(f.reads, collection[event.Task])
		case journal.Issued:
			collection[event.Task] = event.Data.(*journal.Command).Collection
		case journal.Advanced, journal.FaultStruck,
			journal.ProcessStarted, journal.ProcessDied, journal.ProcessFrozen, journal.ProcessThawed,
			journal.ProcessClosing, journal.ProcessClosed, journal.StreamOpened, journal.StreamFailed:
			f.global = true
		}
	}
	return steps
}

// overtakesDependent reports whether running the task's next step at the given step would overtake
// a step that it depends on.
func (l footprintList) overtakesDependent(step int, task int) bool {
	at := step
	for at < len(l) && l[at].task != task {
		at++
	}
	if at == len(l) {
		return true // the task never ran again, so assume that it does
	}
	for _, overtaken := range l[step:at] {
		if overtaken.depends(&l[at]) {
			return true
		}
	}
	return false
}

func (f *footprint) depends(other *footprint) bool {
	return f.global || other.global || f.process == other.process ||
		overlap(f.writes, other.writes) || overlap(f.writes, other.reads) || overlap(f.reads, other.writes)
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(collection string) bool { return slices.Contains(b, collection) })
}
