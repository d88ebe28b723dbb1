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

// faultsOf combines each try of a definition that has one of the priorities with every site that
// fits.
func (x *Searcher) faultsOf(d injection.Definition, sites []Site, priorities ...injection.Priority) (all []faults.Fault) {
	for _, try := range d.Tries {
		if !slices.Contains(priorities, try.Priority) || !x.Allows(d.Kind) {
			continue
		}
		for _, s := range sites {
			all = append(all, x.permitted(d.At(try, s, &x.Setting), s)...)
		}
	}
	return all
}

// byKind is faultsOf for each kind that has any.
func (x *Searcher) byKind(sites []Site, priorities ...injection.Priority) (kinds [][]faults.Fault) {
	for _, d := range injection.All() {
		if all := x.faultsOf(d, sites, priorities...); len(all) > 0 {
			kinds = append(kinds, all)
		}
	}
	return kinds
}

func (x *Searcher) spares(kind faults.Kind, s Site) bool { return x.Spares != nil && x.Spares(kind, s) }

// permits also spares the peers whose links a fault cuts.
func (x *Searcher) permits(f faults.Fault, s Site) bool {
	return x.Allows(f.Kind) && !x.spares(f.Kind, s) && !slices.ContainsFunc(x.cutPeers(f.Kind, f.Peers, s.Process), func(peer string) bool {
		s.Peer = peer
		return x.spares(f.Kind, s)
	})
}

// cutPeers returns the listed peers, or all of a process that the fault isolates. Of several stores
// of one kind each is a peer under its address, so their kind is added.
func (x *Searcher) cutPeers(kind faults.Kind, listed, process string) []string {
	if d, _ := injection.Lookup(kind); !d.Isolates {
		return faultspec.Peers(listed)
	}
	peers := slices.Clone(x.Peers(process))
	for _, store := range faultspec.Remote() {
		if faultspec.Relayed(string(store)) && x.Uses(process, store) {
			peers = append(peers, string(store))
		}
	}
	return peers
}

func (x *Searcher) permitted(all []faults.Fault, s Site) []faults.Fault {
	return slices.DeleteFunc(all, func(f faults.Fault) bool { return !x.permits(f, s) })
}

// Ineffective lists the faults of a plan that reached their injection point but cannot act there,
// each with the reason. unreached is what remains of the pending faults.
func Ineffective(j *journal.Journal, pending []faults.Fault) (reasons []string, unreached []faults.Fault) {
	if len(pending)+len(Injected(j)) == 0 { // listing the sites is costly
		return nil, nil
	}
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
