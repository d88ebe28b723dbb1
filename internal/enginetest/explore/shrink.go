package explore

import (
	"iter"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/scenarios"
)

// Simpler is a subject that can be simplified during shrinking.
type Simpler interface {
	Subject
	// Simpler yields subjects that do less, the most promising first.
	Simpler() iter.Seq[Subject]
}

// Shrink returns a minimal failure of the same invariant. It first simplifies the workload and
// drops faults under the original kind of schedule, trying a few seeds. Then it makes the
// scheduling decisions explicit and drops those. In the result, removing any one fault or decision
// makes the run pass, unless shrinking reached its limit.
//
// A failure of package simtest keeps its seed, its injection points and the text of its violation
// except for numbers, so that it still shows the same bug. Its spans are shortened.
func (f *Failure) Shrink() *Failure { return FailureOf(f.reduceFleet().Core().Shrink()) }

// ShrinkEach shrinks the first failure of each invariant, on all cores.
func ShrinkEach(failures []Failure) []*Failure {
	first := PerProperty(failures)
	smallest := make([]*Failure, len(first))
	_ = Each(len(first), func(i int) error { // it returns no error
		smallest[i] = first[i].Shrink()
		return nil
	})
	return smallest
}

// Simpler implements Simpler: fewer calls, topics, events and processes, and simpler handlers.
func (l Load) Simpler() iter.Seq[Subject] {
	return func(yield func(Subject) bool) {
		if len(l.Workload.Fleet) > 0 { // see reduceFleet
			return
		}
		for script := range simplerScripts(l.Workload.Calls) {
			w := l.Workload
			if w.Calls = script; !yield(Load{w, l.Bug}) {
				return
			}
		}
		for _, change := range simplifications {
			w := l.Workload
			w.Topics = slices.Clone(w.Topics)
			if change(&w) && !yield(Load{w, l.Bug}) {
				return
			}
		}
	}
}

// simplerScripts yields a script of calls without some of its lines, and then without an argument,
// which gets its default. The first line opens the engine, and stays.
func simplerScripts(lines []string) iter.Seq[[]string] {
	return func(yield func([]string) bool) {
		for size := len(lines) / 2; size > 0; size /= 2 {
			for end := len(lines); end > size; end -= size {
				if !yield(slices.Delete(slices.Clone(lines), end-size, end)) {
					return
				}
			}
		}
		for i, line := range lines {
			words := strings.Fields(line)
			for w := 1; w < len(words); w++ {
				shorter := strings.Join(slices.Delete(slices.Clone(words), w, w+1), " ")
				if !yield(slices.Replace(slices.Clone(lines), i, i+1, shorter)) {
					return
				}
			}
		}
	}
}

// simplifications each simplify a workload in one way, and report whether that changed it.
var simplifications = []func(*scenarios.Workload) bool{
	func(w *scenarios.Workload) bool { return dropTopic(&w.Topics, 0) },
	func(w *scenarios.Workload) bool { return dropTopic(&w.Topics, 1) },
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
	func(w *scenarios.Workload) bool { return decrement(&w.Replicas) },
	func(w *scenarios.Workload) bool { return decrement(&w.Workers) },
	func(w *scenarios.Workload) bool { return lower(&w.RollAt, 0) },
	func(w *scenarios.Workload) bool { return lower(&w.StayFor, 0) },
	func(w *scenarios.Workload) bool { return lower(&w.RollBackFor, 0) },
	func(w *scenarios.Workload) bool { was := w.ReplaceTwice; w.ReplaceTwice = false; return was },
	func(w *scenarios.Workload) bool { return lower(&w.ReplaceAt, 0) },
	func(w *scenarios.Workload) bool { return lower(&w.OperateAt, 0) },
	func(w *scenarios.Workload) bool { was := w.Codec; w.Codec = ""; return was != "" },
	func(w *scenarios.Workload) bool { return lower(&w.ClientTimeout, 0) },
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Delay, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Do.SnoozeUntil, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Options.Timeout, 0) }),
	func(w *scenarios.Workload) bool { was := w.MongoDB; w.MongoDB = ""; return was != "" },
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Do.Time, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Do.FailFirst, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Together, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return lower(&t.Pause, 0) }),
	eachTopic(func(t *scenarios.TopicLoad) bool { return decrement(&t.Events) }),
}

func dropTopic(topics *[]scenarios.TopicLoad, without int) bool {
	if len(*topics) < 2 {
		return false
	}
	*topics = slices.Delete(*topics, without, without+1)
	return true
}

func lower[N ~int | ~int64](value *N, floor N) bool {
	if *value <= floor {
		return false
	}
	*value = floor
	return true
}

func decrement(value *int) bool {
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
