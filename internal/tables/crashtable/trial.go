package crashtable

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
)

// Trial is a workload with its faults. The last of those names the column. Any before it are the
// crash whose recovery it hits, or the same fault of the other workers.
type Trial struct {
	Scene    string
	Workload *faults.Workload
	Faults   []faults.Fault
}

// Plan returns the plan of the trial's run.
func (t Trial) Plan() faults.Plan {
	return faults.Plan{Scene: t.Scene, Workload: t.Workload, Faults: t.Faults}
}

// TrialOf is the inverse of Trial.Plan.
func TrialOf(plan faults.Plan) Trial { return Trial{plan.Scene, plan.Workload, plan.Faults} }

// Key identifies the trial.
func (t Trial) Key() string { return t.Plan().String() }

// WithoutFaults returns the trial of the workload alone.
func (t Trial) WithoutFaults() Trial { return Trial{Scene: t.Scene, Workload: t.Workload} }

func (t Trial) with(more ...faults.Fault) Trial {
	t.Faults = slices.Concat(t.Faults, more)
	return t
}

// line returns the trial as the text of one fault, or "" if that cannot say all.
func (t Trial) line() string {
	if len(t.Faults) != 1 || t.Workload != nil {
		return ""
	}
	fault := t.Faults[0]
	fault.Scene = t.Scene
	return fault.String()
}

// Plan is a trial, with the index of its cell. Several cells may share a trial.
type Plan struct {
	Trial
	Cell int
	// IsLikely says that it is of a kind that finds most bugs of applications.
	IsLikely bool
	// Steps has the routes of the application's steps that are under way when its fault fires.
	Steps []string

	// call is the one that its fault hits, if that is a call of a scene to a store or to a host.
	call callKey
}
