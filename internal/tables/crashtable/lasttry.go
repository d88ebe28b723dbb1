package crashtable

// The faults that end a request between two of its changes.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// breakOff adds nothing for a request that makes all its changes at once.
func (p *Planner) breakOff(work []Deed) {
	work = slices.DeleteFunc(work, func(d Deed) bool {
		return d.Of(faultspec.Network) || timeline.IsHandshake(d.Point) || (d.Of(faultspec.Files) && d.Has(operation.PartOfCall))
	})
	changes := func(d Deed) bool {
		return d.Changes || d.isOnPlainFile() || (d.MayWrite && d.Backend.Is(faultspec.Keys)) // HSET answers 0 if it overwrites
	}
	for i, deed := range work {
		if !slices.ContainsFunc(work[:i], changes) || !slices.ContainsFunc(work[i:], changes) {
			continue
		}
		p.failCall(deed)
		if previous := work[i-1]; changes(previous) {
			p.add(crash, previous.Site, faults.Crash, faults.Unanswered, restartDelay)
		}
	}
}

func (p *Planner) failCall(deed Deed) {
	switch {
	case deed.Of(faultspec.Files), deed.IsEmbedded() && deed.MayChange():
		p.add(lostRequest, deed.Site, faults.IOError, faults.Before, 0)
	case !deed.IsEmbedded():
		p.add(lostRequest, deed.Site, faults.LoseCall, faults.Before, 0)
	}
}
