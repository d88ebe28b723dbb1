package origin

// Release c1d4c9e5 has named its findings without the calls of an embedded store, and users' lines
// have those names.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

func (w Write) isEmbedded() bool { return faultspec.BackendOf(w.Point).Store().IsEmbedded }

func (t Task) hasEmbedded() bool { return slices.ContainsFunc(t.Writes, Write.isEmbedded) }

func (w Work) hasEmbedded() bool {
	return w.Start.hasEmbedded() || slices.ContainsFunc(w.Steps, Task.hasEmbedded)
}

// ofServers returns Task.OfServers for a task that is not yet refined.
func (t Task) ofServers() []Write {
	t.Writes = slices.DeleteFunc(slices.Clone(t.Writes), Write.isEmbedded)
	t.refine()
	return t.Writes
}

// WithoutEmbedded returns the work as that release has seen it.
func (w Work) WithoutEmbedded() Work {
	w.Start.Writes = slices.DeleteFunc(slices.Clone(w.Start.Writes), Write.isEmbedded)
	w.Steps = slices.Clone(w.Steps)
	for i, task := range w.Steps {
		if task.hasEmbedded() {
			w.Steps[i].Writes = task.OfServers
		}
	}
	return w
}

// keepReleasedNames takes two tracings of one ending.
func keepReleasedNames(items, released []*item) {
	for _, it := range items {
		same := slices.IndexFunc(released, func(other *item) bool { return other.Of == it.Of && other.record == it.record })
		it.Coarse = released[same].Coarse
	}
}
