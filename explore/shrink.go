package explore

import (
	"iter"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/search"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Simpler is a subject that knows simpler ones.
type Simpler interface {
	Subject
	// Simpler yields subjects that do less, the most promising first.
	Simpler() iter.Seq[Subject]
}

// Shrink returns a small failure of the same property. First the load becomes simpler and faults
// are dropped, while orders are drawn as before, from a few seeds; then the scheduling decisions
// are spelled out and dropped. In the end removing any one fault or scheduling decision makes the
// run hold, unless shrinking took too many steps.
func (f *Failure) Shrink() *Failure {
	smallest := f.Outcome
	s := search.Shrinker[Subject]{
		Subject: f.Subject, Trial: search.Trial{Plan: smallest.Plan, Seed: smallest.Seed},
		Listed: smallest.Listed(), Simpler: simpler,
	}
	s.Run = func(subject Subject, trial search.Trial) search.Verdict {
		outcome, err := subject.Run(trial.Plan, trial.Seed, nil)
		if err != nil {
			return search.Verdict{}
		}
		steps := outcome.Journal.Steps()
		if !outcome.Violates(f.Violation.Property) {
			outcome.Journal.Recycle()
			return search.Verdict{Steps: steps}
		}
		smallest = outcome
		return search.Verdict{Fails: true, Steps: steps, Listed: outcome.Listed()}
	}
	if smallest.Journal == nil {
		s.Run(s.Subject, s.Trial)
	}
	s.Shrink()
	same := func(v properties.Violation) bool { return v.Property == f.Violation.Property }
	violation := smallest.Violations[slices.IndexFunc(smallest.Violations, same)]
	return &Failure{f.Name, s.Subject, smallest, violation}
}

func simpler(subject Subject) iter.Seq[Subject] {
	if s, is := subject.(Simpler); is {
		return s.Simpler()
	}
	return func(func(Subject) bool) {}
}

// ShrinkEach shrinks the first failure of each property, on all cores.
func ShrinkEach(failures []Failure) []*Failure {
	first := PerProperty(failures)
	smallest := make([]*Failure, len(first))
	_ = Each(len(first), func(i int) error {
		smallest[i] = first[i].Shrink()
		return nil
	})
	return smallest
}

// Simpler implements Simpler: fewer topics, events, processes, and less that handlers do.
func (l Load) Simpler() iter.Seq[Subject] {
	return func(yield func(Subject) bool) {
		for _, change := range simplifications {
			w := l.Workload
			w.Topics = slices.Clone(w.Topics)
			if change(&w) && !yield(Load{w, l.Bug}) {
				return
			}
		}
	}
}

// simplifications each make a load simpler, or return false where it is so simple already.
var simplifications = []func(*scenarios.Workload) bool{
	func(w *scenarios.Workload) bool { return shorter(&w.Topics, 0) },
	func(w *scenarios.Workload) bool { return shorter(&w.Topics, 1) },
	func(w *scenarios.Workload) bool { return lower(&w.Publishers, 1) },
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Do.Publish, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Events, 1) }),
	func(w *scenarios.Workload) bool { return lower(&w.Groups, 1) },
	func(w *scenarios.Workload) bool {
		was := w.Guard
		w.Guard = ""
		return was != "" && was != scenarios.Unguarded
	},
	func(w *scenarios.Workload) bool { return lower(&w.SweepEvery, 0) },
	func(w *scenarios.Workload) bool { was := w.Partial; w.Partial = false; return was },
	func(w *scenarios.Workload) bool { return lower(&w.LeaveAt, 0) },
	func(w *scenarios.Workload) bool {
		was := w.Guard
		w.Guard = scenarios.Unguarded
		return was != w.Guard && was != ""
	},
	func(w *scenarios.Workload) bool { return lower(&w.SweepEvery, 0) },
	func(w *scenarios.Workload) bool { return fewer(&w.Replicas) },
	func(w *scenarios.Workload) bool { return fewer(&w.Workers) },
	func(w *scenarios.Workload) bool { return lower(&w.RollAt, 0) },
	func(w *scenarios.Workload) bool { return lower(&w.StayFor, 0) },
	func(w *scenarios.Workload) bool { was := w.MongoDB; w.MongoDB = ""; return was != "" },
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Do.Time, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Do.FailFirst, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Together, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Pause, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return fewer(&t.Events) }),
}

func shorter(topics *[]scenarios.TopicLoad, without int) bool {
	if len(*topics) < 2 {
		return false
	}
	*topics = slices.Delete(*topics, without, without+1)
	return true
}

func lower[N ~int | ~int64](value *N, least N) bool {
	if *value <= least {
		return false
	}
	*value = least
	return true
}

func fewer(value *int) bool {
	if *value <= 1 {
		return false
	}
	*value--
	return true
}

func eachTopic(change func(*scenarios.TopicLoad) bool) func(*scenarios.Workload) bool {
	return func(w *scenarios.Workload) (changed bool) {
		for i := range w.Topics {
			changed = change(&w.Topics[i]) || changed
		}
		return changed
	}
}
