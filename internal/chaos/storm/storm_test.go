package storm

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// Runs of real processes are tested through the command: see cmd/simrun.

func TestRandomFaultsAreSeededValidAndCoverAllKinds(t *testing.T) {
	of := func(seed uint64) (all []faults.Fault) {
		random := rand.New(rand.NewPCG(seed, 0))
		for range 2000 {
			_, fault := defaultMix.next(random)
			all = append(all, fault)
			if drop, ok := nextDrop(random); ok {
				all = append(all, drop)
			}
		}
		return all
	}
	first := of(7)
	if !slices.Equal(first, of(7)) || slices.Equal(first, of(8)) {
		t.Error("the seed does not determine the faults")
	}
	seen := map[faults.Kind]bool{}
	for _, fault := range first {
		seen[fault.Kind] = true
		if err := fault.Validate(); fault.Kind != history.Restart && err != nil {
			t.Error(err)
		}
	}
	if len(seen) != len(player.SupportedKinds) {
		t.Errorf("got kinds %v; want all of %v", seen, player.SupportedKinds)
	}
}

func TestSpeedUpScalesTimesAndEngineDefaults(t *testing.T) {
	w := SpeedUp(scenarios.Workload{
		Topics: []scenarios.TopicLoad{{Do: scenarios.Work{Time: 45 * time.Second}}},
	}.In(scenarios.DefaultVariant))
	if w.LockTimeout != 2*time.Second || w.PollInterval != 200*time.Millisecond || w.Topics[0].Do.Time != 3*time.Second {
		t.Errorf("%+v", w)
	}
}

func TestGrownDetectsLeaksButNotWarmUp(t *testing.T) {
	var steady, leaking []Vitals
	for i := range 30 {
		memory := 40 + i%7
		if i == 0 {
			memory = 15 // still warming up
		}
		steady = append(steady, Vitals{memory, 20 + i%3, 100 + i%20})
		leaking = append(leaking, Vitals{memory, 20 + 2*i, 100 + i%20})
	}
	if grown := Grown(steady); len(grown) > 0 {
		t.Errorf("a steady process is blamed: %q", grown)
	}
	if grown := Grown(leaking); len(grown) != 1 || !strings.Contains(grown[0], "file descriptors") {
		t.Errorf("a process that never closes a file: %q", grown)
	}
}
