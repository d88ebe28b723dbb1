package search

// Plans that the caller has chosen, and of which it needs every result.

import "github.com/fencepost-sim/fencepost/faults"

// AllSites lists the sites of the baseline. The caller must not change them.
func (x *Searcher) AllSites() []Site { return x.sites }

// Permits reports whether the options allow a fault at a site.
func (x *Searcher) Permits(f faults.Fault, s Site) bool { return x.permits(f, s) }

// Every tries each of the faults alone. Only the deadline or an error stops it, and no failure.
func (x *Searcher) Every(name string, all []faults.Fault) {
	x.exhaustive = true
	x.interleave(x.alone(name, all))
	x.exhaustive = false
}
