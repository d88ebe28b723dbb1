package search

// Plans that the caller has chosen, and of which it needs every result.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// AddScene returns the sites of the fault-free run of a scene. It also notes their call sites, so
// that the faults of the scene's plans count in Covered.
func (x *Searcher) AddScene(scene string, j *journal.Journal, survey *Survey) []Site {
	sites := survey.Sites(j)
	for _, s := range sites {
		if s.Call {
			x.Covered.atVisit[sceneVisit{scene, s.Visit}] = callSiteOf(s).inAnyProcess()
		}
	}
	return sites
}

// Permits reports whether the options allow a fault at a site.
func (x *Searcher) Permits(f faults.Fault, s Site) bool { return x.permits(f, s) }

// Every tries each of the plans. Only the deadline or an error stops it, and no failure, also none
// of an earlier call.
func (x *Searcher) Every(name string, shard Shard, plans []faults.Plan) {
	trials := make([]Trial, len(plans))
	for i, plan := range plans {
		trials[i] = Trial{plan, x.Seed}
	}
	own := x.Shard
	x.Shard = shard
	x.exhaustive = true
	x.interleave(listed(name, trials))
	x.exhaustive = false
	x.Shard = own
}

// Applies reports whether a kind of fault has a place at a site, whatever the options allow.
func (x *Searcher) Applies(kind faults.Kind, s Site) bool {
	d, _ := injection.Lookup(kind)
	return slices.ContainsFunc(d.Tries, func(try injection.Try) bool { return len(d.At(try, s, &x.Setting)) > 0 })
}

// SearchAgain forgets the failures so far, which would otherwise end the next sequence.
func (x *Searcher) SearchAgain() {
	x.Failed = false
	x.failures = 0
}
