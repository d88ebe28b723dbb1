package faults

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/text/textfile"
)

// Schedule is the policy that picks the next task to run.
type Schedule string

const (
	// Listed runs tasks in the order in which they became ready, except where the plan lists a
	// Choice. The default.
	Listed Schedule = "listed"
	// Seeded deviates at random, by the run's seed. Its choices are recorded, so that the run can
	// be replayed as a Listed plan.
	Seeded Schedule = "seeded"
	// Slow is like Seeded, but sometimes advances the clock while tasks are ready, as if all of
	// them were slow.
	Slow Schedule = "slow"
	// Priorities gives every task a random priority and runs the highest that is ready; at
	// Plan.Depth−1 random steps the task whose turn it is becomes the lowest. A bug that needs d
	// ordering constraints is found by a run of depth d with a probability of at least 1/(n·kᵈ⁻¹),
	// for n tasks and k steps (Burckhardt, Kothari, Musuvathi and Nagarakatte, "A Randomized
	// Scheduler with Probabilistic Guarantees of Finding Bugs", ASPLOS 2010). As with Seeded, its
	// choices are recorded.
	Priorities Schedule = "priorities"
)

// Schedules lists all schedules.
var Schedules = []Schedule{Listed, Seeded, Slow, Priorities}

// Choice is one scheduling decision that deviates from the default order.
type Choice struct {
	Step int // of the scheduler
	// Take is the index of the ready task to run (0 is the default). The number of ready tasks
	// means that the clock advances instead, as if all of them were slow.
	Take int
}

// Plan is the faults and the schedule of a run. The zero value is a run without faults in the
// default order.
type Plan struct {
	Faults   []Fault
	Schedule Schedule
	// Depth and Steps are for Priorities: how many ordering constraints a bug may need, and how
	// long the run is expected to be.
	Depth, Steps int
	Choices      []Choice
	// Workload chooses the operations of a test that generates them. nil is its default workload.
	Workload *Workload `json:",omitempty"`
	// Goroutines says where the goroutines of processes switch. With nil they do so at random.
	Goroutines *Interleaving `json:",omitempty"`
	// Machine describes the machine of an ordinary test. With nil it is an ideal one.
	Machine *Machine `json:",omitempty"`
	// Scene names the short workload of a crash table that the run plays, such as "backlog".
	// Without one, the run plays the workload of the general search.
	Scene string `json:",omitempty"`
}

// Size returns the number of faults and choices, which shrinking minimizes.
func (p Plan) Size() int { return len(p.Faults) + len(p.Choices) }

// Validate checks every fault and choice.
func (p Plan) Validate() error {
	if p.Schedule != "" && !slices.Contains(Schedules, p.Schedule) {
		return fmt.Errorf("%w: schedule %.100q must be one of %s", ErrInvalid, p.Schedule, scheduleNames())
	}
	if p.Schedule == Priorities && (p.Depth < 1 || p.Depth > maxDepth || p.Steps < 1) {
		return fmt.Errorf("%w: schedule priorities depth=%d steps=%d: depth must be from 1 to %d, and steps positive",
			ErrInvalid, p.Depth, p.Steps, maxDepth)
	}
	if p.Schedule != Priorities && (p.Depth != 0 || p.Steps != 0) {
		return fmt.Errorf("%w: schedule %.100q depth=%d steps=%d: only the schedule priorities takes depth and steps",
			ErrInvalid, p.Schedule, p.Depth, p.Steps)
	}
	for _, fault := range p.Faults {
		if err := fault.Validate(); err != nil {
			return err
		}
	}
	for _, choice := range p.Choices {
		if choice.Step < 1 || choice.Take < 1 {
			return fmt.Errorf("%w: choice step=%d take=%d: both must be positive", ErrInvalid, choice.Step, choice.Take)
		}
	}
	return cmp.Or(p.Workload.validate(), p.Goroutines.validate(), p.Machine.validate())
}

// maxDepth bounds Plan.Depth. Bugs rarely need more than three constraints.
const maxDepth = 100

func scheduleNames() string {
	names := make([]string, len(Schedules))
	for i, schedule := range Schedules {
		names[i] = string(schedule)
	}
	return strings.Join(names, ", ")
}

// String formats the fault as in a plan, without the leading word "fault".
func (f Fault) String() string {
	var b strings.Builder
	b.WriteString(string(f.Kind))
	field := func(key, value string) { b.WriteString(" " + key + "=" + textfile.Quote(value)) }
	field("process", f.Process)
	if f.Point != "" {
		field("point", f.Point)
	}
	if f.Position != "" {
		field("position", string(f.Position))
	}
	field("occurrence", strconv.Itoa(f.Occurrence))
	if f.Count == All {
		field("count", "all")
	} else if f.Count > 0 {
		field("count", strconv.Itoa(f.Count))
	}
	if f.Peers != "" {
		field("peers", f.Peers)
	}
	if f.Span != 0 {
		field("span", faultspec.FormatSpan(f.Span))
	}
	if f.Scene != "" {
		field("scene", f.Scene)
	}
	return b.String()
}

// String formats the plan as text that [Parse] accepts.
func (p Plan) String() string {
	var b strings.Builder
	switch p.Schedule {
	case "", Listed:
	case Priorities:
		fmt.Fprintf(&b, "schedule %s depth=%d steps=%d\n", p.Schedule, p.Depth, p.Steps)
	default:
		fmt.Fprintf(&b, "schedule %s\n", p.Schedule)
	}
	for _, fault := range p.Faults {
		fmt.Fprintf(&b, "fault %s\n", fault)
	}
	for _, choice := range p.Choices {
		fmt.Fprintf(&b, "choose step=%d take=%d\n", choice.Step, choice.Take)
	}
	b.WriteString(p.Machine.String() + p.Goroutines.String() + p.Workload.String())
	if p.Scene != "" {
		fmt.Fprintf(&b, "scene %s\n", textfile.Quote(p.Scene))
	}
	return b.String()
}
