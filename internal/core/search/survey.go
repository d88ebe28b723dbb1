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
	stacks     map[int]digest.Sum // by the journal index of a command
	operations []synchronization
	visits     map[Visit]int
	// synchronized counts all operations, and kept those of each line that are in operations.
	synchronized int
	kept         map[callSite]int
	files        fileSurvey
}

type synchronization struct {
	Site
	library bool
}

// maxOperations bounds the memory of a survey. Beyond it, only lines that are new are kept: a
// start-up alone can have that many.
const maxOperations = 50_000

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
	if s.synchronized++; s.visits == nil {
		s.visits, s.kept = map[Visit]int{}, map[callSite]int{}
	}
	point := Visit{Process: process, Point: at.Point}
	s.visits[point]++
	line := callSite{process, at.Point, digest.Sum(at.Line)}
	if s.kept[line]++; len(s.operations) >= maxOperations && s.kept[line] > 1 {
		return
	}
	site := siteAt(process, at.Point, s.visits[point], now)
	site.Code = line.code
	s.operations = append(s.operations, synchronization{site, at.Library})
}

// sites lists every site of the surveyed run.
func (s *Survey) sites(j *journal.Journal) []Site {
	all := ProcessSites(j)
	for i, site := range all {
		if site.Call {
			all[i].Code = s.code(j, site.Event)
		}
	}
	all = append(all, receipts(j, all)...)
	activity := s.activity(j, all)
	return slices.Concat(all, markUnsynced(append(waits(j, activity), exits(j)...), all), s.pauses(activity), s.files.first)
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
	all := map[string][]moment{}
	add := func(process string, m moment) { all[process] = append(all[process], m) }
	for _, site := range sites {
		add(site.Process, moment{time: site.Time, code: site.Code.Text(site.Point)})
	}
	for _, o := range s.operations {
		add(o.Process, moment{time: o.Time, code: o.Code.Text(o.Point)})
	}
	for i := range j.Events {
		switch event := &j.Events[i]; event.Kind {
		case journal.Remarked, journal.Answered, journal.ProcessStarted, journal.ProcessClosing, journal.ProcessDied:
			add(j.ProcessName(event.Process), moment{event.Time, digest.Sum(0), event.Kind == journal.ProcessDied})
		}
	}
	for _, moments := range all {
		slices.SortStableFunc(moments, func(a, b moment) int { return cmp.Compare(a.time, b.time) })
	}
	return all
}

const minWait = injection.MinWait

// Bounds on the waits that are sites: a loop would yield hundreds that are all alike.
const (
	maxSimilarWaits   = 3
	maxWaitsOfProcess = 12
)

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

// Bounds on the operations that are sites. Random plans reach the others. Libraries have many more
// operations than the code under test, and fewer bugs.
const (
	maxVisitsOfLine  = 3
	maxOwnPauses     = 120
	maxLibraryPauses = 8
)

// pauses returns the operations at which a goroutine is paused: of each line, the first visits
// that differ in their time.
func (s *Survey) pauses(activity map[string][]moment) []Site {
	var own, library []Site
	times := map[callSite][]time.Duration{}
	for _, o := range s.operations {
		seen := times[callSiteOf(o.Site)]
		if n := len(seen); n == maxVisitsOfLine || n > 0 && o.Time-seen[n-1] < minWait {
			continue
		}
		times[callSiteOf(o.Site)] = append(seen, o.Time)
		moments := activity[o.Process]
		next, _ := slices.BinarySearchFunc(moments, o.Time+minWait, func(m moment, at time.Duration) int {
			return cmp.Compare(m.time, at)
		})
		if next < len(moments) {
			o.Quiet = moments[next].time - o.Time
		}
		if o.library {
			library = append(library, o.Site)
		} else {
			own = append(own, o.Site)
		}
	}
	return append(firstVisits(own, maxOwnPauses), firstVisits(library, maxLibraryPauses)...)
}

// firstVisits returns up to limit sites, and prefers the first visits to each call site.
func firstVisits(sites []Site, limit int) []Site {
	rank := map[Visit]int{}
	for i, r := range ranks(sites) {
		rank[sites[i].Visit] = r
	}
	slices.SortStableFunc(sites, func(a, b Site) int { return cmp.Compare(rank[a.Visit], rank[b.Visit]) })
	return sites[:min(limit, len(sites))]
}
