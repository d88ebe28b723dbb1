// Package sweep is the aimed search of "go test ./properties -whole". A random fault seldom hits a
// rare path at the moment that matters, so a sweep aims its faults by what earlier runs did. It
// finds other bugs than package swarm, which combines more features.
//
// It works in rounds. The first runs small workloads, each with its own subset of the engine's
// features (loads.go). The second calls the API at each of their steps (actions.go). Each later
// round adds a fault to runs of the round before, at a step that is new in them, or ends their
// delay just after another write (aims.go). Of the many runs that could try one fault at one step,
// it takes the few that differ most (choice.go). Half of the workloads have the smallest limits,
// and their faults repeat (extremes.go). Some runs get several faults close together (bursts.go).
// Some workloads last until the engine's periodic work is due (lasting.go), some have tiny
// pages, batches and queues (small.go), some a timer of several leases (timers.go), and some an
// event that becomes visible late (visibility.go).
package sweep

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Usual is the seed of "go test ./properties -whole".
const Usual = 1

// Sweep is the state of a sweep between two rounds. The same seed gives the same cases.
type Sweep struct {
	next  []*node
	tried map[aim]*coverage
	// waiting has the faults in the loads, which compete with those in the runs with an action.
	waiting []*node
	// small has the small loads until the others have ended. Mutants are tried on a sample of each
	// round, so in a shared round a change of either kind of load would shift the other's sample.
	small []*node
	// crossed has each size once for each run that has crossed it.
	crossed []sizes.Name
}

// A node is one run of a sweep: a load, or another node with one more fault.
type node struct {
	load   *load
	parent *finished // nil for a load

	fault streak
	visit *visit // in the parent's run
	aim   aim
	// expected has the landings in the parent's run, which a late command's will resemble.
	expected []landing
	// crossed lists the sizes that the node's run has crossed, once that has ended.
	crossed []sizes.Name
}

// finished is a node with what its run has shown.
type finished struct {
	*node
	visited map[site]bool
	steps   int
}

func (n *node) asCase() explore.Case {
	if n.parent == nil {
		return n.load.Case
	}
	return n.parent.asCase().With(n.fault.faults()...)
}

// New returns a sweep before its first round.
func New(seed uint64) *Sweep {
	usual, small := loadsOf(seed), smallLoads(seed)
	return &Sweep{tried: map[aim]*coverage{}, next: nodesOf(usual), small: nodesOf(small)}
}

// NewSmall returns only the last rounds of a sweep, which have small sizes.
func NewSmall(seed uint64) *Sweep {
	return &Sweep{tried: map[aim]*coverage{}, next: nodesOf(smallLoads(seed))}
}

// NewTimed returns only the runs of a sweep whose timers span several leases.
func NewTimed(seed uint64) *Sweep {
	return &Sweep{tried: map[aim]*coverage{}, next: nodesOf(timedLoads(seed))}
}

func nodesOf(loads []*load) (all []*node) {
	for _, l := range loads {
		all = append(all, &node{load: l})
	}
	return all
}

// Cases returns those of the next round, and none after the last.
func (s *Sweep) Cases() []explore.Case {
	cases := make([]explore.Case, len(s.next))
	for i, n := range s.next {
		cases[i] = n.asCase()
	}
	return cases
}

// Rounds implements explore.Strategy. It chooses each round from the journals of the one before.
func (s *Sweep) Rounds(yield func([]explore.Trial) bool) {
	for len(s.next) > 0 {
		round := explore.TrialsOf(s.Cases()...)
		candidates := make([][]*node, len(round))
		if !yield(explore.Watching(round, func(i int, o *explore.Outcome) {
			writes := writesIn(o.Journal)
			visits := s.next[i].visits(o.Journal, writes)
			candidates[i] = s.next[i].successors(visits, writes, o.Journal.Steps())
		})) {
			return
		}
		for _, n := range s.next {
			s.crossed = append(s.crossed, n.crossed...)
		}
		if s.next = s.choose(s.due(slices.Concat(candidates...))); len(s.next) == 0 {
			s.next, s.small = s.small, nil
		}
	}
}

// All returns the cases of the whole sweep. It has to run them, since each round follows from the
// one before.
func (s *Sweep) All() (cases []explore.Case, err error) {
	_, err = explore.Search(func(yield func([]explore.Trial) bool) {
		for round := range s.Rounds {
			if cases = append(cases, s.Cases()...); !yield(round) {
				return
			}
		}
	}, scenarios.Bug{}, explore.Limits{})
	return cases, err
}

// due holds the other candidates back while there are actions to aim.
func (s *Sweep) due(candidates []*node) []*node {
	all := slices.Concat(s.waiting, candidates)
	s.waiting = nil
	if !slices.ContainsFunc(all, (*node).isRoot) {
		return all
	}
	s.waiting = slices.DeleteFunc(slices.Clone(all), (*node).isRoot)
	return slices.DeleteFunc(all, func(n *node) bool { return !n.isRoot() })
}
