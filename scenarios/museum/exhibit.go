package museum

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/sim/journal"
	"github.com/fencepost-sim/fencepost/simtest"
)

// Exhibit is one bug.
type Exhibit struct {
	Name string
	// Source is where the bug was reported.
	Source string
	Story  string
	// Promise is what the faulty twin breaks.
	Promise string
	// Strikes says what goes wrong around the twins; Faults is the same as a plan.
	Strikes string
	Faults  []faults.Fault

	build func(w *simtest.World, fixed bool)
}

// Exhibits is the museum, in the order of a visit.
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
	return nil, fmt.Errorf("%w: name %q; allowed: %s", ErrUnknown, name, strings.Join(names, ", "))
}

// Options says how an exhibit is run. The zero value is the faulty twin, with the exhibit's faults,
// in the order in which tasks became ready.
type Options struct {
	Fixed bool
	Seed  uint64
	// Shuffled lets the seed choose the order of tasks.
	Shuffled bool
}

// Result is what a run has shown.
type Result struct {
	Broken   *Broken // nil if the promise was kept
	Finished int     // jobs that are done, or given up as promised
	Struck   int     // faults
	Journal  *journal.Journal
}

// Broken is a broken promise: when it showed, and what.
type Broken struct {
	Step int
	Time time.Duration
	What string
}

// visit is how long a run lasts, in virtual time: longer than any of the timeouts of any twin
// together.
const visit = 4 * time.Minute

// Run runs one twin of the exhibit in a world of its own. The error says what is wrong with the
// exhibit's plan.
func (e *Exhibit) Run(o Options) (*Result, error) {
	plan := faults.Plan{Schedule: faults.Listed, Faults: e.Faults}
	if o.Shuffled {
		plan.Schedule = faults.Seeded
	}
	options := simtest.Options{Seed: o.Seed, Plan: "# " + e.Name + "\n" + plan.String(), Limit: visit}
	report, err := simtest.Explore(options, func(w *simtest.World) {
		e.build(w, o.Fixed)
		w.Until(func() bool { return undone(w) == nil }) // sooner than the visit ends
	})
	if err != nil {
		return nil, fmt.Errorf("museum: %s: %w", e.Name, err)
	}
	result := &Result{Finished: finished(report.Journal), Struck: len(e.Faults) - len(report.Unstruck), Journal: report.Journal}
	for _, failure := range report.Failures {
		// that jobs are left over is for the exhibit's promises to judge
		if v := failure.Violation; v.Property != "done" {
			result.Broken = &Broken{v.Step, v.Time, v.What}
			break
		}
	}
	return result, nil
}

// finished counts the jobs that are done with at the end.
func finished(j *journal.Journal) (count int) {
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
