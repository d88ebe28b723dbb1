package swarm_test

// These tests only draw, and run nothing. Package properties runs what is drawn.

import (
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"testing"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/internal/enginetest/swarm"
	"github.com/fencepost-sim/fencepost/scenarios"
)

type source struct{ *rand.Rand }

func (s source) Below(n int, _ string) int { return s.IntN(n) }

type drawn struct {
	explore.Case
	features []string
}

func draw(seed uint64) drawn {
	c, features := swarm.Aim{}.DrawWithFeatures(source{rand.New(rand.NewPCG(seed, 0))})
	return drawn{c, features}
}

// cases are as many as the generator runs in two minutes.
var cases = sync.OnceValue(func() (all []drawn) {
	for seed := range uint64(5000) {
		all = append(all, draw(seed))
	}
	return all
})

func TestASeedAlwaysGivesTheSameCase(t *testing.T) {
	for seed, first := range cases()[:200] {
		if !reflect.DeepEqual(first, draw(uint64(seed))) {
			t.Fatalf("seed %d gave two cases", seed)
		}
	}
}

func TestEveryTwoFeaturesMeet(t *testing.T) {
	features, met := map[string]bool{}, map[[2]string]bool{}
	for _, c := range cases() {
		for _, one := range c.features {
			features[one] = true
			for _, other := range c.features {
				met[[2]string{one, other}] = true
			}
		}
	}
	names := slices.Sorted(maps.Keys(features))
	for i, one := range names {
		for _, other := range names[i+1:] {
			if !met[[2]string{one, other}] {
				t.Errorf("%q never meets %q", one, other)
			}
		}
	}
	t.Logf("%d features", len(names))
}

func TestEveryActionResultAndFaultIsDrawn(t *testing.T) {
	verbs, results, kinds := map[scenarios.Verb]bool{}, map[scenarios.Result]bool{}, map[faults.Kind]bool{}
	for _, c := range cases() {
		for _, p := range c.Workload.Fleet {
			for _, step := range p.Steps {
				verbs[step.Do] = true
				for _, m := range step.Messages {
					for _, call := range m.Does {
						results[call.Ends] = true
					}
				}
			}
		}
		for _, fault := range c.Plan.Faults {
			kinds[fault.Kind] = true
		}
	}
	requireAll(t, scenarios.Verbs, verbs)
	requireAll(t, scenarios.Results, results)
	requireAll(t, explore.Everything().Kinds, kinds)
}

func requireAll[T ~string](t *testing.T, all []T, drawn map[T]bool) {
	t.Helper()
	for _, value := range all {
		if !drawn[value] {
			t.Errorf("%q is never drawn", value)
		}
	}
}

// Most users set no option, so the defaults get runs of their own, with faults and without.
func TestSomeRunsSetNoOption(t *testing.T) {
	byFaults := map[bool]int{}
	for _, c := range cases() {
		setsOne := func(p scenarios.Process) bool {
			return !reflect.DeepEqual(p.Options.Options, engine.Options{ConsumerGroup: p.Options.ConsumerGroup}) ||
				slices.ContainsFunc(p.Subscriptions, func(s scenarios.Subscription) bool { return !reflect.ValueOf(s.Options).IsZero() })
		}
		if !slices.ContainsFunc(c.Workload.Fleet, setsOne) {
			byFaults[len(c.Plan.Faults) > 0]++
		}
	}
	if byFaults[true] < len(cases())/20 || byFaults[false] == 0 {
		t.Errorf("%d runs with faults and %d without set no option", byFaults[true], byFaults[false])
	}
}
