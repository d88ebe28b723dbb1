package museum

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Exhibit is one bug.
type Exhibit struct {
	Name string
	// Source is where the bug was reported.
	Source string
	Story  string
	// Promise is the invariant that the faulty twin violates.
	Promise string
	// Strikes describes Faults in words.
	Strikes string
	Faults  []faults.Fault

	build func(w *simtest.World, fixed bool)
}

// Exhibits lists all exhibits, in reading order.
var Exhibits = []Exhibit{
	river, asynq, bull, agenda, obanReopened, obanPoison, sidekiq, temporal, watermill, solidQueue,
}

// ErrUnknown is wrapped by the error for an exhibit that does not exist.
var ErrUnknown = errors.New("museum: unknown exhibit")

// Lookup returns the exhibit with the name.
func Lookup(name string) (*Exhibit, error) {
	names := make([]string, len(Exhibits))
	for i := range Exhibits {
		if names[i] = Exhibits[i].Name; names[i] == name {
			return &Exhibits[i], nil
		}
	}
	return nil, fmt.Errorf("%w: name %q must be one of %s", ErrUnknown, name, strings.Join(names, ", "))
}

// Options configures a run of an exhibit. The zero value runs the faulty twin with the exhibit's
// faults and a FIFO schedule.
type Options struct {
	Fixed bool
	Seed  uint64
	// Shuffled lets the seed choose the order of tasks.
	Shuffled bool
}

// Result is the outcome of a run.
type Result struct {
	Broken   *Broken // nil if the invariant held
	Finished int     // jobs in a terminal state
	Struck   int     // number of faults injected
	Journal  *journal.Journal
}

// Broken is a violation of the exhibit's invariant.
type Broken struct {
	Step int
	Time time.Duration
	What string
}

// runLimit is the longest run, in virtual time. It exceeds the sum of any twin's timeouts.
const runLimit = 4 * time.Minute

// Run runs one twin of the exhibit in a new world. It returns an error if the plan is invalid.
func (e *Exhibit) Run(o Options) (*Result, error) {
	plan := faults.Plan{Schedule: faults.Listed, Faults: e.Faults}
	if o.Shuffled {
		plan.Schedule = faults.Seeded
	}
	options := simtest.Options{Seed: o.Seed, Plan: "# " + e.Name + "\n" + plan.String(), Limit: runLimit}
	report, err := simtest.Explore(options, func(w *simtest.World) {
		e.build(w, o.Fixed)
		w.Until(func() bool { return checkAllEnded(w) == nil }) // stop early once all jobs have ended
	})
	if err != nil {
		return nil, fmt.Errorf("museum: %s: %w", e.Name, err)
	}
	result := &Result{Finished: finished(report.Journal), Struck: len(e.Faults) - len(report.NotTriggered), Journal: (*journal.Journal)(report.Journal)}
	for _, failure := range report.Failures {
		// Unfinished jobs count only if the exhibit has an invariant about them.
		if v := failure.Violation; v.Property != "done" {
			result.Broken = &Broken{v.Step, v.Time, v.What}
			break
		}
	}
	return result, nil
}

// finished counts the jobs that end in a terminal state.
func finished(j *simtest.Journal) (count int) {
	last := map[string]bool{} // by job
	for i := range j.Events {
		if write, is := j.Events[i].Data.(*journal.Write); is && write.Collection == "jobs" {
			last[write.Key] = slices.Contains(final, document.Text(write.Document, "state"))
		}
	}
	for _, done := range last {
		if done {
			count++
		}
	}
	return count
}
