package search

// Runs with many faults, for a subject that has too many single faults to try each. A run enables a
// random subset of the kinds, so that the others do not mask them, and so that rare ones meet
// (Groce, Zhang, Eide, Chen and Regehr, "Swarm Testing", ISSTA 2012).

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// swarm generates the plans. It is read-only, and a plan depends only on the seed and its number.
type swarm struct {
	*Searcher
	from, to  time.Duration // when faults may fire; the rest of the workload is left to recover in
	callSites [][]Site      // the visits to each, in a random order of the call sites
	outages   []outage
}

// outage is a fault that can hit at any time, with the processes that it applies to.
type outage struct {
	injection.Definition
	targets []string
}

func (x *Searcher) newSwarm() *swarm {
	s := &swarm{Searcher: x}
	s.from, s.to = x.phases.workload()
	s.to -= (s.to - s.from) / 5
	if x.Limit > 0 {
		s.to = max(s.from, min(s.to, x.Limit/2))
	}
	index := map[callSite]int{}
	for _, site := range x.sites {
		if x.phases.Of(site) != Workload || site.Of(faultspec.Time, faultspec.Sync) || !x.hasFaults(site) {
			continue
		}
		code := callSiteOf(site).inAnyProcess()
		if i, known := index[code]; !known {
			index[code], s.callSites = len(s.callSites), append(s.callSites, []Site{site})
		} else if site.Time <= s.to {
			s.callSites[i] = append(s.callSites[i], site)
		}
	}
	s.callSites = shuffled(Seeded(x.Seed, -1), s.callSites)
	for _, d := range injection.All() {
		targets := slices.DeleteFunc(slices.Clone(x.Baseline.Processes), func(process string) bool {
			at := siteAt(process, faultspec.TimePoint(s.from), 1, s.from)
			return d.Outage == nil || !d.Outage(at, &x.Setting) || !d.Needs.Met(at, &x.Setting) || !x.permits(faults.Fault{Kind: d.Kind}, at)
		})
		if len(targets) > 0 && x.Allows(d.Kind) {
			s.outages = append(s.outages, outage{d, targets})
		}
	}
	return s
}

// hasFaults is a quick test that leaves out the sites of a process that gets none.
func (x *Searcher) hasFaults(s Site) bool {
	return slices.ContainsFunc(injection.All(), func(d injection.Definition) bool { return !x.spares(d.Kind, s) })
}

// trial returns the run with the number.
func (s *swarm) trial(number int) Trial {
	run := &swarmRun{swarm: s, source: Seeded(s.Seed, number), coins: map[faults.Kind]bool{}, slack: s.Slack}
	if run.source.Below(noOutagesOneIn, "outages") > 0 {
		run.addOutages()
	}
	// The call sites get the room that the outages leave. The runs take them in turn.
	for i := len(run.faults); i < faultsPerRun && len(s.callSites) > 0; i++ {
		run.addAtCallSite(s.callSites[(number*faultsPerRun+i)%len(s.callSites)])
	}
	return s.varied(run.source, run.faults)
}

// swarmRun is a plan that is being generated.
type swarmRun struct {
	*swarm
	source Source
	coins  map[faults.Kind]bool
	faults []faults.Fault
	slack  time.Duration // what is left of Searcher.Slack
}

// enables tosses a coin for a kind when it first applies. The kinds that a binary merely links must
// use no random number, or a build tag would change the sequence.
func (r *swarmRun) enables(kind faults.Kind) bool {
	if _, tossed := r.coins[kind]; !tossed {
		r.coins[kind] = coin(r.source, "kind")
	}
	return r.coins[kind]
}

// addOutages spreads outages over the workload. In one run they all hit a single process, a
// majority, or every process.
func (r *swarmRun) addOutages() {
	kinds := slices.DeleteFunc(slices.Clone(r.outages), func(o outage) bool { return !r.enables(o.Kind) })
	if len(kinds) == 0 {
		return
	}
	most := min(maxOutages, 1+int((r.to-r.from)/outageSpacing))
	count := most - r.source.Below(most/2+1, "fewer outages")
	slot := (r.to - r.from) / time.Duration(count)
	size := r.source.Below(3, "processes")
	for i := range count {
		at := r.from + time.Duration(i)*slot + slot*time.Duration(r.source.Below(1000, "time"))/1000
		if at = at.Round(time.Microsecond); slot > time.Second {
			at = at.Round(time.Millisecond)
		}
		o := oneOf(r.source, "outage", kinds...)
		targets := shuffled(r.source, slices.Clone(o.targets))
		targets = targets[:[]int{1, len(targets)/2 + 1, len(targets)}[size]]
		span := time.Duration(1+r.source.Below(3, "span")) * time.Second
		if r.source.Below(count, "long") == 0 { // about one in a run outlasts a lease
			span = oneOf(r.source, "lease", r.LeaseSpans...)
		}
		if !r.afford(span) {
			return
		}
		if o.Peers != nil { // which names the others itself
			targets = targets[:1]
		}
		if o.Loses && len(r.Expendable) > 0 && coin(r.source, "for good") {
			span = 0 // survivable lets those restart that must not be lost
		}
		for _, process := range targets {
			r.addOutage(o, siteAt(process, faultspec.TimePoint(at), 1, at), span)
		}
	}
}

func (r *swarmRun) addOutage(o outage, at Site, span time.Duration) {
	if o.FixedSpan {
		span = o.Tries[0].Spans(at, &r.Setting)[0]
	}
	if all := r.permitted(o.Variants(at, faults.Before, span, &r.Setting), at); len(all) > 0 {
		r.faults = append(r.faults, oneOf(r.source, "variant", all...))
	}
}

// addAtCallSite adds a fault of an enabled kind at one of the visits.
func (r *swarmRun) addAtCallSite(visits []Site) {
	kinds := r.byKind([]Site{oneOf(r.source, "visit", visits...)}, injection.First, injection.Enumerated, injection.Sampled)
	kinds = slices.DeleteFunc(kinds, func(all []faults.Fault) bool { return !r.enables(all[0].Kind) })
	if len(kinds) == 0 {
		return
	}
	// Choose the kind first: one with many variants would crowd out the rest.
	fault := oneOf(r.source, "fault", oneOf(r.source, "kind", kinds...)...)
	if entry, _ := faults.Lookup(fault.Kind); !slices.Contains(r.faults, fault) && (entry.Signed || r.afford(fault.Span)) {
		r.faults = append(r.faults, fault)
	}
}

// afford reports whether the run has time for another fault. It always has for the first.
func (r *swarmRun) afford(span time.Duration) bool {
	cost := span + injection.RestartDelay
	if r.Slack > 0 && cost > r.slack && len(r.faults) > 0 {
		return false
	}
	r.slack -= cost
	return true
}

const manyFaults = "runs with many faults"
