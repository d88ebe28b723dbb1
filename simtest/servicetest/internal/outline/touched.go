package outline

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
)

// Touched has whether some calls write each object that they touch.
type Touched map[string]bool

// TouchedBy returns the objects of some calls.
func TouchedBy(lists ...[]observed.Call) Touched {
	objects := Touched{}
	for _, call := range slices.Concat(lists...) {
		for _, use := range call.Uses {
			objects[use.Object] = objects[use.Object] || use.Writes
		}
	}
	return objects
}

// Conflicts returns the objects that both touch, and that one of them writes.
func (t Touched) Conflicts(other Touched) Touched {
	shared := Touched{}
	for object, writes := range t {
		for otherObject, otherWrites := range other {
			mayBeSame := object == otherObject || object == window.AnyObject || otherObject == window.AnyObject
			if mayBeSame && (writes || otherWrites) {
				shared[object] = true
				shared[otherObject] = true
			}
		}
	}
	return shared
}

// Has reports whether an object is written, or is one of a conflict.
func (t Touched) Has(object string) bool { return t[object] }

// InAnyRun returns a test for the objects of another run that may be one of those in a conflict. A
// key with a random ID has another name there, so any key that the outline lacks may be.
func (o Outline) InAnyRun(conflict Touched) func(object string) bool {
	known := Touched{}
	hasKey := false
	for _, s := range o.requests() {
		for _, c := range slices.Concat(s.Handling, s.Background) {
			for _, use := range c.Uses {
				known[use.Object] = true
				hasKey = hasKey || (c.Backend.Is(faultspec.Keys) && conflict.Has(use.Object))
			}
		}
	}
	return func(object string) bool {
		return conflict.Has(object) || (hasKey && !known[object] && object != window.Files)
	}
}
