// Package swarm is the generator of the engine's tests. One seed gives everything about a run: its
// groups and their options, what is published, what handlers and operators do, and the faults. It
// is the harness's own; users want [simtest].
//
// It uses swarm testing (Groce, Zhang, Eide, Chen and Regehr, ISSTA 2012). A run first draws which
// features are on, and then uses those often, so rare ones meet. Some runs have none, and so set no
// option. All times are multiples of one unit, so a run of hours has no more polls than one of
// minutes.
//
// If a bug escapes, add the dimension that it needs, and not a run: options.go has the options,
// groups.go the lives of groups, traffic.go the events and their handlers, operators.go the
// actions, and faults.go the faults.
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package swarm

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Aim puts a guarantee at stake in every run. The zero value adds nothing to the draw.
type Aim struct {
	// Features are always on, and each of Likely is on in a further third of the runs.
	Features, Likely []string
	// Each run gets some further faults of these Kinds, at early visits to these Points.
	Kinds  []faults.Kind
	Points []string
}

// Random returns the strategy that draws that many cases from a seed.
func Random(seed uint64, runs int) explore.Random {
	return explore.Random{Draw: Aim{}.Draw, Seed: seed, Runs: runs}
}

// Draw returns a case. A source that returns smaller numbers gets one with fewer features, and for
// each zero without one of its processes, steps or faults. That is how rapid shrinks it.
func (a Aim) Draw(s explore.Source) explore.Case {
	c, _ := a.DrawWithFeatures(s)
	return c
}

// DrawWithFeatures is Draw, and also names the features that the case uses.
func (a Aim) DrawWithFeatures(s explore.Source) (explore.Case, []string) {
	seed := (search.Seed(s) ^ hashOf(fmt.Sprint(a))) % (1 << 32) // so two aims share no run
	d := &draw{aim: a, source: s, seed: seed, random: rand.New(rand.NewPCG(seed, 0)), used: map[string]bool{}}
	d.percent = []uint64{0, 8, 15, 15, 25, 25, 40, 60}[s.Below(8, "features")]
	d.drawSetting()
	d.drawGroups()
	d.drawTraffic()
	d.drawOperators()
	plan := d.drawPlan()
	return explore.Case{Workload: d.workload, Plan: plan, Seed: seed}, slices.Sorted(maps.Keys(d.used))
}

// draw is a case in the making.
type draw struct {
	aim     Aim
	source  explore.Source
	seed    uint64
	random  *rand.Rand
	percent uint64          // of the features are on
	used    map[string]bool // features

	unit     time.Duration
	poll     time.Duration
	lease    time.Duration
	topics   []string
	scopes   []scope
	numbers  int // of the events so far
	keyed    []keyedMessage
	workload scenarios.Workload
}

// Processes take their steps within busy units, and the run ends after lasts units at the latest.
const (
	busy  = 30
	lasts = 150
)

// isOn reports whether the run has a feature. That depends on nothing else that is drawn.
func (d *draw) isOn(feature string) bool {
	percent := d.percent
	if slices.Contains(d.aim.Likely, feature) {
		percent += 33
	}
	return rand.NewPCG(d.seed, hashOf(feature)).Uint64()%100 < percent || slices.Contains(d.aim.Features, feature)
}

func hashOf(text string) uint64 {
	hash := fnv.New64a()
	hash.Write([]byte(text))
	return hash.Sum64()
}

// has decides once whether something has a feature that is on: it does two times in three.
func (d *draw) has(feature string) bool {
	has := d.isOn(feature) && d.random.IntN(3) > 0
	if has {
		d.used[feature] = true
	}
	return has
}

// vary sets a field to one of the values, if its owner has the feature.
func vary[T any](d *draw, feature string, field *T, values ...T) {
	if d.has(feature) {
		*field = oneOf(d, values...)
	}
}

func oneOf[T any](d *draw, values ...T) T { return values[d.random.IntN(len(values))] }

// Below implements explore.Source.
func (d *draw) Below(n int, _ string) int { return d.random.IntN(n) }

// each calls add count times, except where the source says zero. Each call has random numbers of
// its own, so leaving it out changes no other.
func (d *draw) each(count int, what string, add func(i int)) {
	outer := d.random
	for i := range count {
		d.random = rand.New(rand.NewPCG(outer.Uint64(), 0))
		if d.source.Below(64, what) > 0 {
			add(i)
		}
	}
	d.random = outer
}

// moment returns a time for a step. Most are whole units, at which polls and handlers meet it.
func (d *draw) moment() time.Duration {
	at := time.Duration(d.random.IntN(oneOf(d, 3, busy/3, busy))) * d.unit
	return at + oneOf(d, 0, 0, time.Millisecond, d.unit/3)
}

// add adds a process, whose steps it puts in order.
func (d *draw) add(p scenarios.Process) {
	slices.SortStableFunc(p.Steps, func(a, b scenarios.Step) int { return cmp.Compare(a.At, b.At) })
	d.workload.Fleet = append(d.workload.Fleet, p)
}

// addVisitor adds a process that subscribes to nothing. An idle engine only runs the collector, and
// costs polls, so most are open only for their steps.
func (d *draw) addVisitor(p scenarios.Process) {
	if len(p.Steps) == 0 {
		return
	}
	byTime := func(a, b scenarios.Step) int { return cmp.Compare(a.At, b.At) }
	if !d.has("idle publishers") {
		p.From = slices.MinFunc(p.Steps, byTime).At
		p.Steps = append(p.Steps, scenarios.Step{At: slices.MaxFunc(p.Steps, byTime).At, Do: scenarios.Close})
	}
	d.add(p)
}
