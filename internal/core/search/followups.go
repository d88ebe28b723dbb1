package search

// Recovery code runs only after a fault, so it is tested least. The search reads it off the runs
// with a single fault, and injects a second fault there, and where the first one's definition says.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
)

// lead is a single fault, with the second faults that remain to be tried after it.
type lead struct {
	first   faults.Fault
	seconds []faults.Fault
}

// leads has a queue for each moment. The moments take turns, and so do the leads of each.
type leads struct {
	queues [injection.Moments][]lead
	turn   int
	known  map[Visit]bool // the recovery calls that have a lead
}

func (l *leads) add(at injection.Moment, first faults.Fault, seconds []faults.Fault) {
	if len(seconds) > 0 {
		l.queues[at] = append(l.queues[at], lead{first, seconds})
	}
}

// next returns nil if there is no lead.
func (l *leads) next() (take func() []faults.Fault) {
	for i := range len(l.queues) {
		at := injection.Moment((l.turn + i) % len(l.queues))
		if len(l.queues[at]) == 0 {
			continue
		}
		return func() []faults.Fault {
			head := l.queues[at][0]
			l.queues[at], l.turn = l.queues[at][1:], int(at)+1
			l.add(at, head.first, head.seconds[1:])
			return []faults.Fault{head.first, head.seconds[0]}
		}
	}
	return nil
}

// followUps returns a source that follows the runs of singles. It goes on for up to quota plans
// after the last of those.
func (x *Searcher) followUps(singles *source, quota int) *source {
	all := &leads{known: map[Visit]bool{}}
	if quota > 0 {
		singles.observe = func(trial Trial, hooks *Hooks) func(*journal.Journal) func() {
			return x.observeSingle(all, trial, hooks)
		}
	}
	return &source{name: "follow-ups", weight: 1, adaptive: func() func() Trial {
		take := all.next()
		if take == nil || quota == 0 {
			return nil
		}
		return func() Trial {
			if !singles.hasNext(x.Shard, false) {
				quota--
			}
			return x.trialWith(take()...)
		}
	}}
}

func (x *Searcher) observeSingle(all *leads, trial Trial, hooks *Hooks) func(*journal.Journal) func() {
	first := trial.Plan.Faults[0]
	followUps, files := followUpsOf(first), &fileSurvey{}
	if slices.ContainsFunc(followUps, func(f injection.FollowUp) bool { return f.At == injection.Reread }) &&
		x.Uses(first.Process, faultspec.Files) {
		hooks.Accessing = files.accessing
	}
	return func(j *journal.Journal) func() {
		calls := Calls(j)
		recovery := x.recoveryCalls(calls, x.phases.endingAs(j))
		var seconds [injection.Moments][]faults.Fault
		for _, f := range followUps {
			some := x.secondFaults(f, sitesAt(f.At, first, j, calls, files))
			seconds[f.At] = shuffled(Seeded(x.Seed, first.Occurrence), some) // a lead may get only one turn
		}
		return func() {
			for at, some := range seconds {
				all.add(injection.Moment(at), first, some)
			}
			for _, s := range recovery {
				if !all.known[s.Visit] {
					all.known[s.Visit] = true
					all.add(injection.Recovery, first, x.FaultsAt([]Site{s}))
				}
			}
		}
	}
}

func followUpsOf(first faults.Fault) []injection.FollowUp {
	d, _ := injection.Lookup(first.Kind)
	return slices.DeleteFunc(slices.Clone(d.FollowUps), func(f injection.FollowUp) bool { return f.After != nil && !f.After(first) })
}

func (x *Searcher) secondFaults(f injection.FollowUp, sites []Site) (all []faults.Fault) {
	for _, s := range sites {
		all = append(all, x.permitted(f.Faults(s, &x.Setting), s)...)
	}
	return all
}

func sitesAt(at injection.Moment, first faults.Fault, j *journal.Journal, calls []Site, files *fileSurvey) []Site {
	switch at {
	case injection.During:
		return []Site{injection.SiteAt(injection.VisitOf(first), 0)}
	case injection.Reread:
		return files.afterRestart
	case injection.LaterInLife:
		return restOfLife(first.Process, j)
	}
	after := slices.IndexFunc(calls, func(s Site) bool { return s.Visit == injection.VisitOf(first) }) + 1
	if i := slices.IndexFunc(calls[after:], func(s Site) bool { return s.Process == first.Process }); after > 0 && i >= 0 {
		return calls[after+i:][:1]
	}
	return nil
}

func (x *Searcher) recoveryCalls(calls []Site, phases Phases) (all []Site) {
	for _, s := range calls {
		if x.DoneAtShutdown && phases.Of(s) == Shutdown {
			break
		}
		if beyond := s.Occurrence - x.baselineVisits[Visit{Process: s.Process, Point: s.Point}]; beyond > 0 && beyond <= maxExtraVisits {
			all = append(all, s)
		}
	}
	return all
}
