package search

// Runs with many faults, for a subject that has too many single faults to try each. A run enables a
// random subset of the kinds, so that the others do not mask them, and so that rare ones meet
// (Groce, Zhang, Eide, Chen and Regehr, "Swarm Testing", ISSTA 2012).

import (
	"slices"
	"strings"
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
	shuffle(Seeded(x.Seed, -1), s.callSites)
	for _, d := range injection.All() {
		targets := slices.DeleteFunc(slices.Clone(x.Baseline.Processes), func(process string) bool {
			at := siteAt(process, faultspec.TimePoint(s.from), 1, s.from)
			cutsSpared := d.Isolates && x.sparesFault(faults.Fault{Kind: d.Kind, Peers: strings.Join(x.Peers(process), ",")}, at)
			return cutsSpared || d.Outage == nil || !d.Outage(at, &x.Setting) || !d.Needs.Met(at, &x.Setting) || x.spares(d.Kind, at)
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

func shuffle[T any](source Source, all []T) {
	for i := range all {
		other := source.Below(i+1, "order")
		all[i], all[other] = all[other], all[i]
	}
}

func oneOf[T any](source Source, name string, values ...T) T {
	return values[source.Below(len(values), name)]
}

// trial returns the run with the number.
func (s *swarm) trial(number int) Trial {
	source := Seeded(s.Seed, number)
	run := &swarmRun{swarm: s, source: source, enabled: map[faults.Kind]bool{}, slack: s.Slack}
	for _, d := range injection.All() {
		run.enabled[d.Kind] = source.Below(2, "kind") == 0
	}
	run.longSpans = oneOf(source, "long spans", 0, 0, 1, 2)

	// The runs take the call sites in turn, so each gets a fault before any gets a second.
	cycle, position := number/len(callSitesPerRun), number%len(callSitesPerRun)
	first, count := cycle*sum(callSitesPerRun)+sum(callSitesPerRun[:position]), callSitesPerRun[position]
	if count == 0 || source.Below(4, "outages") > 0 {
		run.addOutages()
	}
	for i := first; i < first+min(count, len(s.callSites)); i++ {
		run.addAtCallSite(s.callSites[i%len(s.callSites)], i < len(s.callSites))
	}

	// With the seed of the fault-free run, more of the faults find their calls.
	if source.Below(4, "same schedule") == 0 {
		return s.trialWith(run.faults...)
	}
	return s.varied(source, run.faults, source.Below(4, "delays") > 0)
}

func sum(numbers []int) (total int) {
	for _, n := range numbers {
		total += n
	}
	return total
}

// swarmRun is a plan that is being generated.
type swarmRun struct {
	*swarm
	source    Source
	enabled   map[faults.Kind]bool
	faults    []faults.Fault
	longSpans int           // how many more faults may outlast a lease
	slack     time.Duration // what is left of Searcher.Slack
}

func (r *swarmRun) shortSpan() time.Duration {
	return time.Duration(1+r.source.Below(3, "span")) * time.Second
}

// addOutages spreads outages over the workload, each at one process or at several at once.
func (r *swarmRun) addOutages() {
	if len(r.outages) == 0 {
		return
	}
	kinds := slices.DeleteFunc(slices.Clone(r.outages), func(o outage) bool { return !r.enabled[o.Kind] })
	if len(kinds) == 0 {
		kinds = []outage{oneOf(r.source, "only kind", r.outages...)}
	}
	most := min(maxOutages, 1+int((r.to-r.from)/outageSpacing))
	count := most - r.source.Below(most/2+1, "fewer outages")
	slot := (r.to - r.from) / time.Duration(count)
	for i := range count {
		at := r.from + time.Duration(i)*slot + slot*time.Duration(r.source.Below(1000, "time"))/1000
		if at = at.Round(time.Microsecond); slot > time.Second {
			at = at.Round(time.Millisecond)
		}
		o := oneOf(r.source, "outage", kinds...)
		targets := slices.Clone(o.targets)
		shuffle(r.source, targets)
		targets = targets[:oneOf(r.source, "processes", 1, 1, len(targets)/2+1, len(targets))]
		span := r.shortSpan()
		if r.longSpans > 0 && r.source.Below(count, "long") == 0 {
			r.longSpans, span = r.longSpans-1, oneOf(r.source, "lease", r.LeaseSpans...)
		}
		if !r.afford(span) {
			return
		}
		if o.Peers != nil { // which names the others itself
			targets = targets[:1]
		}
		if o.Loses && len(r.Expendable) > 0 && r.source.Below(2, "for good") == 0 {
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
	all := o.Variants(at, faults.Before, span, &r.Setting)
	if all = slices.DeleteFunc(all, func(f faults.Fault) bool { return r.sparesFault(f, at) }); len(all) > 0 {
		r.faults = append(r.faults, oneOf(r.source, "variant", all...))
	}
}

// addAtCallSite adds a fault of an enabled kind at one of the visits. If there is none, a call site
// that is new gets an error.
func (r *swarmRun) addAtCallSite(visits []Site, isNew bool) {
	visit := oneOf(r.source, "visit", visits...)
	all := slices.Concat(r.candidates([]Site{visit}, enumerated), r.candidates([]Site{visit}, sampled))
	choices := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return !r.enabled[c.fault.Kind] })
	if len(choices) == 0 && isNew {
		choices = slices.DeleteFunc(all, func(c candidate) bool { return c.priority != injection.FirstError })
	}
	if len(choices) == 0 {
		return
	}
	// Choose the kind first: one with many variants would crowd out the rest.
	kinds := slices.CompactFunc(slices.Clone(choices), func(a, b candidate) bool { return a.fault.Kind == b.fault.Kind })
	kind := oneOf(r.source, "kind", kinds...).fault.Kind
	fault := oneOf(r.source, "fault", slices.DeleteFunc(choices, func(c candidate) bool { return c.fault.Kind != kind })...).fault
	entry, _ := faults.Lookup(kind)
	d, _ := injection.Lookup(kind)
	switch lasts := !entry.Signed && !d.FixedSpan; {
	case !lasts, fault.Span <= injection.MaxPause:
	case r.longSpans > 0:
		r.longSpans--
	default:
		fault.Span = r.shortSpan()
	}
	if entry.Signed || r.afford(fault.Span) {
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
