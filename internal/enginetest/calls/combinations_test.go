package calls_test

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/calls"
)

// These tests count the combinations anew, without the generator's own records.

type source struct{ *rand.Rand }

func (s source) Below(n int, _ string) int { return s.IntN(n) }

var scripts = sync.OnceValue(func() (all []calls.Script) {
	s := source{rand.New(rand.NewPCG(1, 0))}
	for g := calls.NewGenerator(); !g.Complete(); {
		all = append(all, g.Draw(s))
	}
	return all
})

func TestGeneratedCallsHaveEveryThreeValuesOfOneCall(t *testing.T) {
	t.Parallel()
	all := slices.Concat(scripts()...)
	for _, kind := range calls.Kinds {
		ofKind := slices.DeleteFunc(slices.Clone(all), func(call calls.Call) bool { return call.Kind != kind })
		var masking [][]int // by call
		for _, call := range ofKind {
			masking = append(masking, call.Masking())
		}
		for _, params := range subsets(len(kind.Params), min(3, len(kind.Params))) {
			want, met := 1, map[[3]int]bool{}
			for _, p := range params {
				want *= len(kind.Params[p].Values)
			}
			for c, call := range ofKind {
				if slices.ContainsFunc(masking[c], func(p int) bool { return !slices.Contains(params, p) }) {
					continue
				}
				var choices [3]int
				for i, p := range params {
					choices[i] = call.Choices[p]
				}
				met[choices] = true
			}
			if len(met) != want {
				t.Errorf("the parameters %v of %s meet in %d of %d ways", params, kind.Name, len(met), want)
			}
		}
	}
}

// subsets returns the ways to choose k of the numbers below n.
func subsets(n, k int) (all [][]int) {
	if k == 0 {
		return [][]int{nil}
	}
	for last := k - 1; last < n; last++ {
		for _, rest := range subsets(last, k-1) {
			all = append(all, append(slices.Clone(rest), last))
		}
	}
	return all
}

func TestGeneratedCallsHaveEveryTwoValuesOfTwoCallsInBothOrders(t *testing.T) {
	t.Parallel()
	var names []string
	first := map[*calls.Kind][]int{} // by parameter: the index in names of its first value
	for _, kind := range calls.Kinds {
		for _, param := range kind.Params {
			first[kind] = append(first[kind], len(names))
			for _, value := range param.Values {
				names = append(names, kind.Name+" "+param.Name+"="+value)
			}
		}
	}
	met := make([]bool, len(names)*len(names))
	for _, script := range scripts() {
		var earlier []int
		for _, call := range script {
			before := earlier
			for p, choice := range call.Choices {
				value := first[call.Kind][p] + choice
				for _, other := range before {
					met[other*len(names)+value] = true
				}
				earlier = append(earlier, value)
			}
		}
	}
	afterOpen := first[calls.Kinds[1]][0] // nothing precedes open
	for i, ok := range met {
		if earlier, later := i/len(names), i%len(names); !ok && later >= afterOpen {
			t.Errorf("no script has %q and then %q", names[earlier], names[later])
		}
	}
}
