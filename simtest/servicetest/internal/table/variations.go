package table

// Each run without faults varies one thing, to show which values depend on it.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
)

// variation is how such a run differs from the plain one.
type variation struct {
	crashtable.Variation
	axis outcome.Axis
	// idles is for how many times Recovery the processes run before the requests.
	idles int
	// lingers is for how many more times Recovery they run after the requests.
	lingers int
	// slower is added to the time that a host takes.
	slower time.Duration
	// numbers is when the stores' sequences leave a gap.
	numbers player.Gap
	// start is set by probeOnce, unless it is Saving.
	start crashtable.Start
	// waits is the time between two steps, unless it is 0.
	waits time.Duration
	// sleepsOut shows every poll, and lets the flow sleep for as long as it may.
	sleepsOut bool
	records   player.Records
	// usualReplies are those of the same variation without its holds.
	usualReplies history.Replies
	// goesOn lets the flow continue after a race.
	goesOn bool
	// caches has further patterns of keys that its scene may evict.
	caches []string
}

var plain = varied(outcome.Plain, 1, 1)

// survey returns the slow run that shows the outline.
func survey(waits time.Duration) variation {
	v := plain
	v.waits = waits
	v.sleepsOut = true
	v.records = player.Records{Between: true, Calls: true, Lines: true, Syncs: true, Bypassed: true}
	return v
}

const firstShift, secondShift = 97_300 * time.Millisecond, 211_700 * time.Millisecond

// varied lets other random numbers begin a few milliseconds later, since a program may seed its own
// generator with the time.
func varied(axis outcome.Axis, seed, schedule uint64) variation {
	v := variation{Variation: crashtable.Variation{Seed: seed, Schedule: schedule}, axis: axis}
	if axis == outcome.Random {
		v.Shift = time.Duration(seed) * time.Millisecond
	}
	return v
}

func (v variation) later(shift time.Duration, idles int, slower time.Duration) variation {
	v.Shift = shift
	v.idles = idles
	v.slower = slower
	return v
}

func (v variation) withGap(at player.Gap) variation {
	v.numbers = at
	return v
}

// fewVariations are enough for a workload that is like one which has had them all.
var fewVariations = []variation{
	plain,
	varied(outcome.Random, 2, 1).withGap(player.GapAtRequests),
	varied(outcome.Clock, 1, 1).later(firstShift, 1, 23*time.Millisecond),
}

var latest = varied(outcome.Clock, 1, 1).later(secondShift, 3, 59*time.Millisecond)

func allVariations(processes []string) []variation {
	all := append(slices.Clone(fewVariations),
		latest,
		varied(outcome.Random, 3, 1),
		varied(outcome.Random, 4, 1).withGap(player.GapAtStart),
	)
	for schedule := range uint64(3) {
		v := varied(outcome.Schedule, 1, 2+schedule)
		v.ShuffledMaps = processes
		all = append(all, v)
	}
	return all
}

// shuffledVariations have other random numbers and other orders of maps. With allVariations they
// take a set of two items for an ordered array once in about two thousand tests.
func shuffledVariations(processes []string) (all []variation) {
	for i := range uint64(8) {
		v := varied(outcome.Random, 5+i, 5+i)
		v.ShuffledMaps = processes
		all = append(all, v)
	}
	return all
}
