package search

// Many bugs need a call at the worst moment: Close during a flush, or a timer in the middle of an
// operation. A probe finds out when each line runs, also while the workload is idle. An overlap
// repeats the probe up to one line, pauses the goroutine there, and makes something happen
// meanwhile.

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Script describes the generated workload of one process.
type Script struct {
	Process           string
	Began             time.Duration
	Goroutines, Calls int           // the most that it allows
	MaxIdle           time.Duration // 0 sets no bound
	Close             string        // the name of that operation, or "" if it has none
}

// probe is a workload in which a script makes its calls without gaps. Then its last goroutine
// idles, and makes the late calls.
type probe struct {
	Script
	base  *faults.Workload
	seed  uint64
	idle  time.Duration
	late  []faults.Op
	timed bool // the late calls come just before a timer
}

// each returns one call of each operation: those of the last phase.
func (p probe) each() []faults.Op {
	return slices.DeleteFunc(slices.Clone(p.base.Ops), func(op faults.Op) bool { return op.Process != p.Process || op.Goroutine > 0 })
}

// trial makes the same run, up to the late calls, whatever they and the idle time are.
func (p probe) trial(all ...faults.Fault) Trial {
	w, room := &faults.Workload{Settings: p.base.Settings}, p.Calls-len(p.late)
	for _, op := range p.base.Ops {
		if op.Process == p.Process && op.Goroutine > 0 {
			if op.Name == p.Close || room <= 0 {
				continue
			}
			op.Idle, op.Context, op.Goroutine, room = 0, "", max(1, min(op.Goroutine, p.Goroutines-1)), room-1
		}
		w.Ops = append(w.Ops, op)
	}
	for i, op := range p.late {
		if op.Process, op.Goroutine = p.Process, p.Goroutines; i == 0 {
			op.Idle = p.idle
		}
		w.Ops = append(w.Ops, op)
	}
	return Trial{faults.Plan{Faults: all, Workload: w}, p.seed}
}

// at returns the probe with other late calls, which are due at a time of the run.
func (p probe) at(due time.Duration, late ...faults.Op) probe {
	p.idle, p.late = due-p.Began, late[:min(len(late), p.Calls)]
	return p
}

// overlapKey identifies a trial, whichever probe it comes from.
type overlapKey struct {
	line callSite
	late bool   // the line runs after the script's first instant
	move string // what happens during the pause
}

// overlapper turns probes into trials.
type overlapper struct {
	*Searcher
	probes       []probe
	urgent, rest []Trial
	known        map[overlapKey]bool
	running      sync.Map // the probe of each plan, by its Workload
}

// overlaps returns the source of up to quota overlaps, and that of their probes. It takes further
// workloads from the runs of random.
func (x *Searcher) overlaps(random *source, quota int) []*source {
	o, seen := &overlapper{Searcher: x, known: map[overlapKey]bool{}}, 0
	o.addProbes(x.Baseline.Workload, x.Seed)
	random.observe = func(trial Trial, _ *Hooks) func(*journal.Journal) func() {
		return func(j *journal.Journal) func() {
			listed := j.Workload
			return func() {
				if seen++; seen%rebaseEvery == 0 && seen <= random.quota {
					o.addProbes(listed, trial.Seed)
				}
			}
		}
	}
	// A probe may idle for longer than any timer asks for, so its verdict does not count.
	probes := &source{name: "probes", weight: 1, probes: true, observe: o.observe, adaptive: func() func() Trial {
		if len(o.probes) == 0 || quota <= 0 {
			return nil
		}
		return func() Trial {
			trial := o.probes[0].trial()
			o.running.Store(trial.Plan.Workload, o.probes[0])
			o.probes = o.probes[1:]
			return trial
		}
	}}
	return []*source{probes, {name: "overlaps", weight: overlapsWeight, adaptive: func() func() Trial {
		queue := &o.urgent
		if len(*queue) == 0 {
			queue = &o.rest
		}
		if len(*queue) == 0 || quota <= 0 {
			return nil
		}
		return func() (trial Trial) {
			trial, *queue, quota = (*queue)[0], (*queue)[1:], quota-1
			return trial
		}
	}}}
}

func (o *overlapper) addProbes(base *faults.Workload, seed uint64) {
	for _, s := range o.Scripts {
		p := probe{Script: s, base: base, seed: seed}
		if base != nil && len(p.each()) > 0 && o.hasFaults(siteAt(s.Process, faultspec.PointSync, 1, s.Began)) {
			o.probes = append(o.probes, p.at(s.Began+min(shortProbe, cmp.Or(s.MaxIdle, shortProbe)), p.each()[0]))
		}
	}
}

// observe lists the first visit to each line of the subject, at a few instants. Those are the ones
// before the late calls, or of a timed probe, the one of the late calls.
func (o *overlapper) observe(trial Trial, hooks *Hooks) func(*journal.Journal) func() {
	value, _ := o.running.LoadAndDelete(trial.Plan.Workload)
	p := value.(probe)
	due := p.Began + p.idle
	var sites []Site
	visits, instants, total := map[string]int{}, map[callSite][]time.Duration{}, 0
	hooks.Synchronizing = func(process string, now time.Duration, at simos.Operation) {
		if total++; process != p.Process {
			return
		}
		visits[at.Point]++
		line := callSite{process, at.Point, digest.Sum(at.Line)}
		wanted := p.timed && now == due || !p.timed && now >= p.Began && now < due
		if earlier := instants[line]; wanted && !at.Library && len(earlier) < maxVisitsOfLine && !slices.Contains(earlier, now) {
			site := siteAt(process, at.Point, visits[at.Point], now)
			site.Code = line.code
			sites, instants[line] = append(sites, site), append(earlier, now)
		}
	}
	return func(*journal.Journal) func() {
		return func() {
			if o.learn(p, sites); !p.timed && p.idle == shortProbe && total < maxProbeVisits {
				if p.idle = min(longProbe, cmp.Or(p.MaxIdle, longProbe)); p.idle > shortProbe {
					o.probes = append(o.probes, p)
				}
			}
		}
	}
}

// learn queues the overlaps of a probe. Those with Close or with a timer come first.
func (o *overlapper) learn(p probe, sites []Site) {
	var fresh, repeated []Trial
	var timers []time.Duration
	for _, s := range sites {
		late := s.Time > p.Began
		if key := (overlapKey{callSiteOf(s), late, "timer"}); late && !p.timed && !o.known[key] {
			o.known[key], timers = true, append(timers, s.Time)
		}
		for _, pause := range o.pausesAt(s, p) {
			for _, m := range p.moves(s, pause) {
				switch key := (overlapKey{callSiteOf(s), late, m.name}); {
				case o.known[key]:
					repeated = append(repeated, m.Trial)
				case p.timed || m.name == p.Close:
					o.known[key], o.urgent = true, append(o.urgent, m.Trial)
				default:
					o.known[key], fresh = true, append(fresh, m.Trial)
				}
			}
		}
	}
	timers = slices.Compact(timers)
	for _, at := range timers[:min(len(timers), maxTimers)] {
		// Without a pause, nothing excuses the calls that follow the timer.
		o.urgent = append(o.urgent, p.at(at+time.Millisecond, p.each()...).trial())
		if before := p.at(at-time.Microsecond, p.each()...); before.idle > 0 {
			before.timed = true
			o.probes = append(o.probes, before)
		}
	}
	source := Seeded(p.seed, len(o.known))
	o.rest = slices.Concat(o.rest, shuffled(source, fresh), shuffled(source, repeated)[:min(len(repeated), maxRepeated)])
}

// pausesAt returns the faults that hold a goroutine at a site, unless the test excludes them.
func (o *overlapper) pausesAt(s Site, p probe) []faults.Fault {
	s.Time = p.Began // the baseline was over sooner, and its later times are spared
	return slices.Concat(o.byKind([]Site{s}, injection.Enumerated)...)
}

type move struct {
	name string
	Trial
}

// moves returns what can happen during a pause: Close, each operation, each operation with a
// context that ends, or the end of the contexts of the calls in progress. In a timed probe, it is
// the timer that fires.
func (p probe) moves(s Site, pause faults.Fault) (all []move) {
	if p.timed {
		return []move{{"during a timer", p.trial(pause)}}
	}
	const brief = "100ms"
	during := func(op faults.Op) Trial { return p.at(s.Time+time.Millisecond, op).trial(pause) }
	if p.Close != "" {
		all = append(all, move{p.Close, during(faults.Op{Name: p.Close})})
	}
	for _, op := range p.each() {
		all = append(all, move{op.Name, during(op)})
		if op.Context = brief; s.Time > p.Began {
			all = append(all, move{op.Name + " gives up", during(op)})
		}
	}
	if s.Time == p.Began {
		impatient := during(p.late[0])
		for i, op := range impatient.Plan.Workload.Ops {
			if op.Process == p.Process && op.Goroutine > 0 {
				impatient.Plan.Workload.Ops[i].Context = brief
			}
		}
		all = append(all, move{"all give up", impatient})
	}
	return all
}
