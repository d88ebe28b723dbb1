package sweep

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
)

// Most runs of a sweep reach only what others reach too. The quick set is a cheap subset that still
// reaches every command in each of its situations, and crashes after every write. A whole sweep
// chooses it, and a file keeps it: a line for each run, with the number of its load and the faults
// that the sweep has added.

// A situation is a command with its task, the previous command, its result and the topic's order.
type situation struct {
	site             site
	unordered, byKey bool
	crashes          bool // the process dies after it
}

// reach is what one run has reached, and its cost.
type reach struct {
	node       *node
	situations []uint64 // their hashes, each once
	cost       int
}

var situationSeed = maphash.MakeSeed()

func (n *node) reach(visits []visit, steps int) reach {
	r := reach{node: n, cost: steps + runOverhead}
	add := func(s situation) {
		s.unordered, s.byKey = n.load.unordered(), n.load.byKey()
		r.situations = append(r.situations, maphash.Comparable(situationSeed, s))
	}
	for _, v := range visits {
		add(situation{site: v.site})
	}
	if n.fault.Kind == faults.Crash {
		add(situation{site: site{step: n.visit.site.step}, crashes: true})
	}
	slices.Sort(r.situations)
	r.situations = slices.Compact(r.situations)
	return r
}

// cover takes the run that adds most for its cost, until every situation is reached. What a run
// adds only falls, so it is counted again only when the run comes first.
func cover(runs []reach) (chosen []reach) {
	type candidate struct {
		reach
		worth float64
	}
	covered := map[uint64]bool{}
	count := func(r reach) candidate {
		r.situations = slices.DeleteFunc(slices.Clone(r.situations), func(s uint64) bool { return covered[s] })
		return candidate{r, float64(len(r.situations)) / float64(r.cost)}
	}
	byWorth := func(a, b candidate) int { return cmp.Compare(a.worth, b.worth) }
	var queue []candidate // the best is last
	for _, r := range runs {
		queue = append(queue, count(r))
	}
	slices.SortStableFunc(queue, byWorth)
	for len(queue) > 0 {
		best := count(queue[len(queue)-1].reach)
		queue = queue[:len(queue)-1]
		switch {
		case best.worth == 0:
		case len(queue) > 0 && best.worth < queue[len(queue)-1].worth:
			i, _ := slices.BinarySearchFunc(queue, best, byWorth)
			queue = slices.Insert(queue, i, best)
		default:
			chosen = append(chosen, best.reach)
			for _, s := range best.situations {
				covered[s] = true
			}
		}
	}
	return chosen
}

// QuickSet returns the text of the quick set's file, once the sweep has ended.
func (s *Sweep) QuickSet() string {
	chosen := cover(s.reached)
	slices.SortStableFunc(chosen, func(a, b reach) int { return a.cost - b.cost })
	lines := []string{headerOf(s.loads)}
	for _, r := range chosen {
		line := []string{strconv.Itoa(slices.Index(s.loads, r.node.load))}
		for _, fault := range r.node.asCase().Plan.Faults[len(r.node.load.Plan.Faults):] {
			line = append(line, fault.String())
		}
		lines = append(lines, strings.Join(line, "; "))
	}
	return strings.Join(lines, "\n") + "\n"
}

// headerOf is the file's first line. It has a checksum of the loads, to which the numbers refer.
func headerOf(loads []*load) string {
	sum := fnv.New64()
	for _, l := range loads {
		fmt.Fprintln(sum, l.Workload, l.Plan, l.Seed)
	}
	return fmt.Sprintf("# The quick set of the sweep, shortest first; generated for the loads %x", sum.Sum64())
}

// ParseQuickSet returns the cases of the file that QuickSet has written at the seed Usual.
func ParseQuickSet(text string) (cases []explore.Case, err error) {
	loads := New(Usual).loads
	header, body, _ := strings.Cut(text, "\n")
	if strings.TrimSpace(header) != headerOf(loads) {
		return nil, fmt.Errorf("the sweep's workloads have changed since the quick set was chosen")
	}
	for line := range strings.Lines(body) {
		first, added, _ := strings.Cut(strings.TrimSpace(line), "; ")
		number, err := strconv.Atoi(first)
		if err != nil || number < 0 || number >= len(loads) {
			return nil, fmt.Errorf("the quick set's line %q names no workload", line)
		}
		plan, err := faults.Parse(strings.ReplaceAll(added, "; ", "\n"))
		if err != nil {
			return nil, err
		}
		c := loads[number].Case
		c.Plan.Faults = slices.Concat(c.Plan.Faults, plan.Faults)
		cases = append(cases, c)
	}
	return cases, nil
}
