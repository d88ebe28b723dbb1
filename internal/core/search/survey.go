package search

// The injection points that a journal does not list: where a process waits, receives or
// synchronizes.

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Survey observes a fault-free run more closely than its journal does. The zero value is ready.
type Survey struct {
	stacks  map[int]digest.Sum // by the journal index of a command
	lines   []*line            // in the order of their first visits
	byCode  map[callSite]*line
	visits  map[Visit]*int
	moments map[string][]moment // by process: its last operation at each instant
	files   fileSurvey
}

// line is a lock, channel or atomic operation in the source, as one process visits it.
type line struct {
	library bool
	first   []Site // the first visits that differ in their time
	// spread has every stride-th visit. The stride doubles when there are too many.
	spread        []Site
	count, stride int
	visits        *int // to its injection point
}

// Issuing is the hook of sim.World.Issuing.
func (s *Survey) Issuing(event int, stack []uintptr) {
	if s.stacks == nil {
		s.stacks = map[int]digest.Sum{}
	}
	for _, pc := range stack {
		s.stacks[event] = s.stacks[event].Numbers(int64(pc))
	}
}

// Synchronizing is the hook of sim.Config.
func (s *Survey) Synchronizing(process string, now time.Duration, at simos.Operation) {
	if s.visits == nil {
		s.visits, s.byCode, s.moments = map[Visit]*int{}, map[callSite]*line{}, map[string][]moment{}
	}
	code := callSite{process, at.Point, digest.Sum(at.Line)}
	l := s.byCode[code]
	if l == nil {
		point := Visit{Process: process, Point: at.Point}
		s.visits[point] = cmp.Or(s.visits[point], new(int))
		l = &line{library: at.Library, stride: 1, visits: s.visits[point]}
		s.byCode[code], s.lines = l, append(s.lines, l)
	}
	moments := s.moments[process]
	if n := len(moments); n > 0 && moments[n-1].time == now {
		moments = moments[:n-1]
	}
	s.moments[process] = append(moments, moment{time: now, code: code.code.Text(at.Point)})

	*l.visits++
	site := func() Site {
		site := siteAt(process, at.Point, *l.visits, now)
		site.Code = code.code
		return site
	}
	if n := len(l.first); n == 0 || n < maxVisitsOfLine && now-l.first[n-1].Time >= minWait {
		l.first = append(l.first, site())
	}
	if l.count%l.stride == 0 {
		l.spread = append(l.spread, site())
	}
	if l.count++; len(l.spread) == 2*sampledVisits {
		l.spread, l.stride = evenly(l.spread, sampledVisits), 2*l.stride
	}
}

// evenly returns up to limit sites, at equal distances.
func evenly(sites []Site, limit int) (some []Site) {
	limit = min(limit, len(sites))
	for i := range limit {
		some = append(some, sites[i*len(sites)/limit])
	}
	return some
}

// pausable returns the visits that random pauses choose from. A line that runs a million times
// counts no more than one that runs for each request, and the libraries get an eighth.
func (s *Survey) pausable(wanted func(Site) bool) []Site {
	var own, library []Site
	for _, l := range s.lines {
		visits := evenly(slices.DeleteFunc(slices.Clone(l.spread), func(s Site) bool { return !wanted(s) }), sampledVisits)
		if l.library {
			library = append(library, visits...)
		} else {
			own = append(own, visits...)
		}
	}
	if len(own) == 0 {
		return library
	}
	return append(own, evenly(library, 1+len(own)/7)...)
}

// Sites lists every site of the surveyed run.
func (s *Survey) Sites(j *journal.Journal) []Site {
	all := ProcessSites(j)
	for i, site := range all {
		if site.Call {
			all[i].Code = s.code(j, site.Event)
		}
	}
	all = append(all, receipts(j, all)...)
	return slices.Concat(all, markUnsynced(append(waits(j, s.activity(j, all)), exits(j)...), all), s.pauses(), s.files.first)
}

// code tells the call sites of commands apart, by their stacks.
func (s *Survey) code(j *journal.Journal, event int) digest.Sum {
	code, command := s.stacks[event], j.Events[event].Data.(*journal.Command)
	switch faultspec.BackendOf(command.Point) {
	case faultspec.Files: // it has no stack, but names its line
		return code.Text(command.Name)
	case faultspec.Network:
		// One goroutine often writes all the packets of a connection, so its stack says little.
		// What a packet begins with says more, once its sizes and IDs are left out.
		for word := range strings.FieldsFuncSeq(command.Name, func(r rune) bool { return r == ' ' || r == '/' }) {
			if !strings.ContainsAny(word, "0123456789") {
				code = code.Text(word)
			}
		}
	}
	return code
}

// receipts returns a site of the receiver for each packet.
func receipts(j *journal.Journal, sites []Site) (all []Site) {
	for _, sent := range sites {
		if strings.HasPrefix(sent.Point, simos.PointSend) && slices.Contains(j.Processes, sent.Peer) {
			received := siteAt(sent.Peer, faultspec.PointReceive+sent.Process, sent.Occurrence, sent.Time)
			received.Code = sent.Code
			all = append(all, received)
		}
	}
	return all
}

// moment is something that a process does.
type moment struct {
	time time.Duration
	code digest.Sum
	dies bool
}

// activity returns the moments of each process, in order.
func (s *Survey) activity(j *journal.Journal, sites []Site) map[string][]moment {
	all, dead := map[string][]moment{}, map[int]bool{}
	add := func(process string, m moment) { all[process] = append(all[process], m) }
	for _, site := range sites {
		add(site.Process, moment{time: site.Time, code: site.Code.Text(site.Point)})
	}
	for process, moments := range s.moments {
		all[process] = append(all[process], moments...)
	}
	for i := range j.Events {
		switch event := &j.Events[i]; event.Kind {
		case journal.Remarked, journal.Answered, journal.ProcessStarted, journal.ProcessClosing, journal.ProcessDied:
			// A store may remark on the sessions of a dead process.
			dead[event.Process] = event.Kind == journal.ProcessDied || event.Kind == journal.Remarked && dead[event.Process]
			add(j.ProcessName(event.Process), moment{event.Time, digest.Sum(0), dead[event.Process]})
		}
	}
	for _, moments := range all {
		slices.SortStableFunc(moments, func(a, b moment) int { return cmp.Compare(a.time, b.time) })
	}
	return all
}

const minWait = injection.MinWait

// waits returns a site in the middle of each time in which a process sleeps or is idle.
func waits(j *journal.Journal, activity map[string][]moment) (all []Site) {
	end := Phases{}.endingAs(j).closing
	for _, process := range j.Processes {
		moments, similar, count := activity[process], map[digest.Sum]int{}, 0
		var last digest.Sum // the code that ran last
		for i := 1; i < len(moments) && moments[i].time <= end && count < maxWaitsOfProcess; i++ {
			from, to := moments[i-1], moments[i]
			last = cmp.Or(from.code, last)
			if from.dies || to.time-from.time < minWait || similar[last] == maxSimilarWaits {
				continue
			}
			similar[last]++
			count++
			middle := ((from.time + to.time) / 2).Round(minWait / 4)
			wait := siteAt(process, faultspec.TimePoint(middle), 1, middle)
			wait.Code = last
			all = append(all, wait)
		}
	}
	return all
}

// pauses returns the operations at which a single fault pauses a goroutine: each line of the
// subject, some later visits to those, and a few lines from all over its libraries.
func (s *Survey) pauses() []Site {
	var own, later, library []Site
	seen := map[callSite]bool{}
	for _, l := range s.lines {
		switch code := callSiteOf(l.first[0]).inAnyProcess(); {
		case l.library && seen[code]:
		case l.library:
			seen[code], library = true, append(library, l.first[0])
		case seen[code]:
			later = append(later, l.first...)
		default:
			seen[code], own, later = true, append(own, l.first[0]), append(later, l.first[1:]...)
		}
	}
	return slices.Concat(own, evenly(later, max(0, maxOwnPauses-len(own))), evenly(library, maxLibraryPauses))
}
