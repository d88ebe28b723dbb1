package search

// Which faults a search has to choose from. The backends define them; see package injection.

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// The names of package injection that a search uses most.
type (
	Site  = injection.Site
	Visit = injection.Visit
)

// candidate is a fault, with what decides its place in the order.
type candidate struct {
	fault    faults.Fault
	site     int // an index of the sites
	try      int // an index of its definition's tries
	variant  int // among the faults of that try at the site
	priority injection.Priority
}

func sampled(p injection.Priority) bool    { return p == injection.Sampled }
func enumerated(p injection.Priority) bool { return p < injection.Sampled }
func noisy(p injection.Priority) bool      { return p == injection.Noise }

// candidates combines the tries of every definition that have a wanted priority with every site
// that fits.
func (x *Searcher) candidates(sites []Site, wanted func(injection.Priority) bool) (all []candidate) {
	for _, d := range injection.All() {
		if !x.Allows(d.Kind) {
			continue
		}
		for t, try := range d.Tries {
			if !wanted(try.Priority) {
				continue
			}
			for i, s := range sites {
				for n, fault := range d.At(try, s, &x.Setting) {
					if !x.sparesFault(fault, s) {
						all = append(all, candidate{fault, i, t, n, try.Priority})
					}
				}
			}
		}
	}
	return all
}

func (x *Searcher) spares(kind faults.Kind, s Site) bool { return x.Spares != nil && x.Spares(kind, s) }

// permits is for a fault that does not come from candidates.
func (x *Searcher) permits(f faults.Fault, s Site) bool {
	return x.Allows(f.Kind) && !x.sparesFault(f, s)
}

// sparesFault also spares the peers whose links a fault cuts.
func (x *Searcher) sparesFault(fault faults.Fault, s Site) bool {
	return x.spares(fault.Kind, s) || slices.ContainsFunc(faultspec.Peers(fault.Peers), func(peer string) bool {
		s.Peer = peer
		return x.spares(fault.Kind, s)
	})
}

// FaultsAt lists the single faults at the sites, in the order in which to try them.
func (x *Searcher) FaultsAt(sites []Site) []faults.Fault {
	return x.inOrder(x.candidates(sites, enumerated), sites)
}

// Ineffective lists the faults of a plan that reached their injection point but cannot act there,
// each with the reason. unreached is what remains of the pending faults.
func Ineffective(j *journal.Journal, pending []faults.Fault) (reasons []string, unreached []faults.Fault) {
	sites, setting := Sites(j), &injection.Setting{}
	setting.Observe(sites)
	check := func(fault faults.Fault, s Site) (acts bool) {
		d, _ := injection.Lookup(fault.Kind)
		unknown := func(peer string) bool {
			return !slices.Contains(j.Processes, peer) && !slices.ContainsFunc(sites, func(s Site) bool { return s.IsWith(peer) })
		}
		if acts = d.Needs.Met(s, setting) && !slices.ContainsFunc(faultspec.Peers(fault.Peers), unknown); !acts {
			reasons = append(reasons, fmt.Sprintf("%s; it needs %s", fault, d.Needs.What))
		}
		return acts
	}
	for i := range j.Events {
		if fault, is := j.Events[i].Data.(*journal.Fault); is {
			event := &j.Events[i]
			s := injection.SiteAt(Visit{Process: j.ProcessName(event.Process), Point: fault.Point}, event.Time)
			for _, call := range sites {
				if call.Task == event.Task && call.Point == s.Point && call.Event < i {
					s = call
				}
			}
			check(fault.Fault, s)
		}
	}
	for _, fault := range pending {
		i := slices.IndexFunc(sites, func(s Site) bool {
			return s.Point == fault.Point && s.Occurrence == fault.Occurrence && (s.Process == fault.Process || fault.Process == faults.AnyProcess)
		})
		if i < 0 || check(fault, sites[i]) {
			unreached = append(unreached, fault)
		}
	}
	return reasons, unreached
}
