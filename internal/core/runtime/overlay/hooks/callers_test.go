//go:build fencepost_integration

package hooks_test

import (
	"runtime"
	"slices"
	"testing"
)

// descend reaches leaf by a path that the bits of turns choose, so all paths end alike.
func descend(depth, turns int, leaf func()) {
	switch {
	case depth == 0:
		leaf()
	case turns&1 == 0:
		descend(depth-1, turns>>1, leaf)
	default:
		func() { descend(depth-1, turns>>1, leaf) }()
	}
}

func TestCachedStacksEqualThoseOfTheRuntime(t *testing.T) {
	compare := func() {
		for _, size := range []int{3, 64, 64} {
			for skip := 1; skip <= 3; skip++ {
				var stacks [2][]uintptr
				for i, unwind := range []func(int, []uintptr) int{runtime.Callers, rt.Callers} {
					into := make([]uintptr, size)
					stacks[i] = into[:unwind(skip, into)]
				}
				if !slices.Equal(stacks[0], stacks[1]) {
					t.Errorf("skip %d, size %d: got %x, want %x", skip, size, stacks[1], stacks[0])
				}
			}
		}
	}
	simulate(t, 1, func() {
		for turns := range 1 << 10 { // more stacks than the cache has slots
			descend(10, turns, compare)
		}
		descend(200, 5, compare)
		defer func() {
			compare()
			_ = recover()
		}()
		descend(1, 0, nil)
	})
}
