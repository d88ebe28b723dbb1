package table

// A flow with a fixed path such as /posts/1 fails in the run whose sequences skip numbers from the
// start. The state before its first step still shows which values of the start are generated IDs.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/judge"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/player"
)

// samplesOfStart takes the probes of the first order that have ended alike. It returns nil unless
// the flow needs the IDs that a plain start generates.
func (l *learner) samplesOfStart(kept []*probe) (all []outcome.Sample) {
	isRenumbered := func(p *probe) bool { return p.numbers == player.GapAtStart && p.Before.Records != nil }
	i := slices.IndexFunc(l.discarded, isRenumbered)
	if i < 0 {
		return nil
	}
	for _, p := range append(slices.Clip(kept), l.discarded[i]) {
		all = append(all, outcome.Sample{Listing: p.Before, Axis: p.axis})
	}
	return all
}

// withStart puts those samples first, since any later reference would take an ID for a constant.
func withStart(samples []outcome.Sample, references []*judge.Reference) []*judge.Reference {
	if samples == nil {
		return references
	}
	start := &judge.Reference{ID: "the start", Plain: &observed.Observation{State: samples[0].Listing}, Samples: samples}
	return append([]*judge.Reference{start}, references...)
}
