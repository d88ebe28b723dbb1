package trials

import (
	"math/bits"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// signature distinguishes a run from others: which steps failed and how, and which faults fired.
func signature(j *journal.Journal) (found []string) {
	seen := map[string]bool{}
	add := func(parts ...string) {
		if sign := strings.Join(parts, " "); !seen[sign] {
			seen[sign] = true
			found = append(found, sign)
		}
	}
	for i := range j.Events {
		switch data := j.Events[i].Data.(type) {
		case *journal.Reply:
			if data.Error != "" && j.Events[i].Kind == journal.Answered {
				problem, _, _ := strings.Cut(data.Error, ")") // "(Code) message"
				add(data.Point, problem)
			}
		case *journal.Fault:
			add(string(data.Kind), data.Point, string(data.Position))
		}
	}
	return found
}

type bitset []uint64

func (s bitset) with(n int) bitset {
	for len(s) <= n/64 {
		s = append(s, 0)
	}
	s[n/64] |= 1 << (n % 64)
	return s
}

func (s bitset) countNotIn(other bitset) (count int) {
	for i, word := range s {
		if i < len(other) {
			word &^= other[i]
		}
		count += bits.OnesCount64(word)
	}
	return count
}

func (s bitset) union(other bitset) bitset {
	for len(s) < len(other) {
		s = append(s, 0)
	}
	for i, word := range other {
		s[i] |= word
	}
	return s
}

// maxRanked is how many trials are ranked. The budget of most mutants ends before that.
const maxRanked = 300

// beforeKnownBugs is how many ranked trials run before those of known bugs. A run that exposed one
// bug often exposes another.
const beforeKnownBugs = 20

// prioritize returns the trials in the order in which they run.
func prioritize(trials []baseline) []baseline {
	ordered := byNewCoverage(trials)
	at := min(beforeKnownBugs, len(ordered))
	isKnownBug := func(one baseline) bool { return one.Trial.Mutant != "" || one.Trial.Regression != "" }
	rest := slices.Clone(ordered[at:])
	chosen := slices.DeleteFunc(slices.Clone(rest), func(one baseline) bool { return !isKnownBug(one) })
	return slices.Concat(ordered[:at], chosen, slices.DeleteFunc(rest, isKnownBug))
}

// byNewCoverage ranks trials greedily by new features per step. When all features are covered it
// starts over with the remaining trials. Most mutants get only a few trials, so those must differ.
func byNewCoverage(trials []baseline) []baseline {
	rest := slices.Clone(trials)
	ordered := make([]baseline, 0, len(rest))
	for covered := (bitset)(nil); len(ordered) < maxRanked && len(rest) > 0; {
		best, bestValue := -1, 0.0
		for i := range rest {
			if value := float64(rest[i].features.countNotIn(covered)) / float64(rest[i].Steps+1000); value > bestValue {
				best, bestValue = i, value
			}
		}
		if best < 0 {
			if covered == nil {
				break // the rest have no features
			}
			covered = nil
			continue
		}
		covered = covered.union(rest[best].features)
		ordered = append(ordered, rest[best])
		rest = slices.Delete(rest, best, best+1)
	}
	return append(ordered, rest...)
}
