package explore

import (
	"fmt"
	"sync"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/runtime/digest"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// futures lets the runs of a load end where another has been: in the same state of the world, with
// the same in the memory of the properties. The other comes to the verdict on what follows.
//
// What is told of a run does not depend on which of them was first: settle adds what the other came
// to. So shards, each with futures of its own, find together what one search does.
//
// One run in a hundred goes on all the same. What follows must be what followed for the other.
type futures struct {
	mutex sync.Mutex
	taken map[digest.Sum]bool
	seen  map[digest.Sum]followed
	// proofs is one in how many runs goes on although its future is known.
	proofs digest.Sum
	// state joins what a run's future depends on; tests forget something.
	state func(world uint64, remembered digest.Sum) digest.Sum
}

// followed is what a run came to after a state, events and verdict.
type followed struct {
	plan             faults.Plan
	what             digest.Sum
	steps, undecided int
	fails            bool
}

// endedEarly is a run that ended in a state where another has been.
type endedEarly struct {
	plan  faults.Plan
	state digest.Sum
	after int // how many failures of its unit come before
	over  int // steps of the run after the state
}

func newFutures() *futures {
	return &futures{
		taken: map[digest.Sum]bool{}, seen: map[digest.Sum]followed{}, proofs: 100, state: wholeState,
	}
}

func wholeState(world uint64, remembered digest.Sum) digest.Sum {
	return remembered.Numbers(int64(world))
}

// run is Load.Run for a run of which nobody needs the whole journal. Besides what is wrong with the
// plan, the error says that two runs went on differently from what was taken for the same state.
func (f *futures) run(load Load, plan faults.Plan, seed uint64) (*Outcome, *endedEarly, error) {
	world, err := load.Workload.World(plan, seed, load.Bug, nil)
	if err != nil {
		return nil, nil, err
	}
	proves := digest.Sum(0).Text(plan.String())%f.proofs == 0
	var begun *properties.Prefix
	var state digest.Sum
	from, steps := 0, 0
	world.EndIf(func(future uint64) bool {
		begun, from, steps = properties.CheckPrefix(world.Journal()), len(world.Journal().Events), world.Journal().Steps()
		state = f.state(future, begun.Remembered)
		return !proves && !f.take(state)
	})
	run := load.Workload.Finished(world, plan, seed)
	if world.EndedEarly() {
		if len(begun.Violations) > 0 { // somebody will want to see it whole
			outcome, err := load.Run(plan, seed, nil)
			return outcome, nil, err
		}
		return &Outcome{Run: run}, &endedEarly{plan: plan, state: state, over: run.Journal.Steps() - steps}, nil
	}
	if begun == nil {
		return Judge(run), nil, nil
	}
	outcome := judged(run, begun.Check())
	return outcome, nil, f.compare(state, followed{
		plan, whatFollowed(outcome, from), outcome.Journal.Steps() - steps, outcome.Undecided, len(outcome.Violations) > 0,
	})
}

// settle adds to a unit what would have followed in its runs that ended early. Those that would
// have failed are made again.
func (f *futures) settle(u *Unit, base Base, x Exhaustive) error {
	failures, from := u.failures, 0
	u.failures = nil
	for _, run := range u.ended {
		known := f.seen[run.state]
		u.Steps, u.Undecided = u.Steps+known.steps-run.over, u.Undecided+known.undecided
		if !known.fails {
			continue
		}
		subject := base.Subject(x.Bug)
		outcome, err := subject.Run(run.plan, x.Seed, nil)
		if err != nil {
			return err
		}
		outcome.Journal = nil // there may be thousands; Shrink writes it again
		u.failures = append(u.failures, failures[from:run.after]...)
		u.failures = append(u.failures, failuresOf(base.Name, subject, outcome)...)
		from = run.after
	}
	u.failures = append(u.failures, failures[from:]...)
	return nil
}

// take reports whether the run is the first to come to the state, and so has to go on.
func (f *futures) take(state digest.Sum) (first bool) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	first = !f.taken[state]
	f.taken[state] = true
	return first
}

func (f *futures) compare(state digest.Sum, now followed) error {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	before, known := f.seen[state]
	if !known {
		f.seen[state] = now
		return nil
	}
	if before.what != now.what || before.steps != now.steps {
		return fmt.Errorf("explore: the digest of states forgets something: from one state, "+
			"two runs went on differently\n%s\nand\n%s", before.plan, now.plan)
	}
	return nil
}

// whatFollowed is a digest of the events from the given one on, and of the verdict. Steps and tasks
// are numbered from the beginning of the run, and differ.
func whatFollowed(outcome *Outcome, from int) (sum digest.Sum) {
	var (
		line  []byte
		event journal.Event // one for all
	)
	for _, event = range outcome.Journal.Events[from:] {
		if event.Kind == journal.Resumed {
			continue
		}
		event.Step, event.Task, event.Data = 0, 0, withoutDocument(event.Data)
		line = outcome.Journal.AppendLine(line[:0], &event)
		sum = sum.Text(string(line))
	}
	for _, violation := range outcome.Violations {
		sum = sum.Text(violation.Property)
	}
	return sum.Numbers(int64(outcome.Undecided))
}

// withoutDocument leaves out what is large and follows from the rest.
func withoutDocument(data journal.Data) journal.Data {
	switch d := data.(type) {
	case *journal.Write:
		return &journal.Write{Point: d.Point, Collection: d.Collection, Key: d.Key}
	case *journal.Answer:
		return &journal.Answer{Point: d.Point, Result: d.Result, Documents: d.Documents}
	}
	return data
}
