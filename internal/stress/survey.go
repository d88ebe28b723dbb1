package stress

// What one run shows of its goroutines, for the strategies to choose from.

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// survey is what a run shows of its goroutines.
type survey struct {
	*points[faults.Switch]
	// pausable leaves out the lines of assertion libraries. A pause there gives the message of a
	// timeout, but does not explain it.
	pausable *points[faults.Switch]
	// wakeups has the go statements and the last visit of each goroutine, as switches after their
	// operation, and the start of each goroutine's last turn. Those delay the end of its work.
	wakeups *points[faults.Switch]
	// lastVisits has those visits until the run is over, in the order in which the goroutines
	// began.
	lastVisits []lastVisit
	lastOf     map[uint64]int // indexes lastVisits by goroutine
	// crowds has the lines that several goroutines reach, with the first visit of each. arrivals
	// has those visits until the run is over.
	crowds   *points[[]faults.Switch]
	arrivals map[line][]faults.Switch
	// infrastructure has the visits in net/http and its like, which no other field includes.
	infrastructure *points[faults.Switch]
	// branches tells the visits to a line of the code under test apart by where they have led, such
	// as a read that finds its buffer empty from one that does not.
	branches *points[faults.Switch]
	previous map[uint64]faults.Switch // by goroutine
	// overlaps pairs a visit that a timer has led to with another goroutine's last one before that
	// timer.
	overlaps            *points[[2]faults.Switch]
	latest, beforeTimer faults.Switch
	instant             time.Duration
	// timers says that a timer was pending at a visit, or that a goroutine has waited for one.
	timers bool
	// sleeps says that a goroutine has slept, and asleep that the last visit was a sleep.
	sleeps, asleep bool
	// pairs has a hash of each two lines in the code under test between which the turn has passed.
	pairs     map[uint64]bool
	last      line
	goroutine uint64
	// changed is Options.Changed.
	changed []finding.Lines
}

// lastVisit is the latest visit of a goroutine, and the first of its latest turn.
type lastVisit struct {
	// latest is zero if that is no place for a late wakeup.
	latest, turnStart visitAt
	turn              int
}

type visitAt struct {
	line  line
	visit faults.Switch
}

// These values of line.site decide which of two lines is tried first. They sort in that order.
const (
	inChange = "a changed function"
	inCode   = "code"
	inTest   = "test"
)

func newSurvey(random *rand.Rand, changed []finding.Lines) *survey {
	return &survey{
		points:         newPoints[faults.Switch](random),
		pausable:       newPoints[faults.Switch](random),
		wakeups:        newPoints[faults.Switch](random),
		lastOf:         map[uint64]int{},
		crowds:         newPoints[[]faults.Switch](random),
		arrivals:       map[line][]faults.Switch{},
		infrastructure: newPoints[faults.Switch](random),
		branches:       newPoints[faults.Switch](random),
		overlaps:       newPoints[[2]faults.Switch](random),
		previous:       map[uint64]faults.Switch{},
		pairs:          map[uint64]bool{},
		changed:        changed,
	}
}

func (s *survey) visiting(v *simos.Visit) {
	at := line{point: v.Here.File, number: v.Line, site: s.siteOf(v)}
	here := v.Here
	here.After = v.Kind == hooks.SimGoStatement
	if v.Infrastructure {
		s.infrastructure.add(at, here)
		return
	}
	s.add(at, here)
	if !v.InTest || strings.HasSuffix(v.Path, "_test.go") {
		s.pausable.add(at, v.Here)
		s.noteWakeup(v, at)
		s.noteArrival(v, at)
	}
	s.noteTimers(v)
	s.follow(v, at, here)
	if !v.UnderTest {
		return
	}
	if s.goroutine != v.Self.Lineage && s.goroutine != 0 {
		pair := digest.Sum(0).Text(s.last.point).Text(at.point).Numbers(int64(s.last.number), int64(at.number))
		s.pairs[uint64(pair)] = true
	}
	s.last = at
	s.goroutine = v.Self.Lineage
}

// noteTimers also goes by the clock, since the timer of a channel is pending only during a receive.
func (s *survey) noteTimers(v *simos.Visit) {
	hasWaited := v.Self.Test != "" && s.visited > 1 && !s.asleep && v.Time-s.instant >= Jitter
	s.timers = s.timers || hasWaited || hooks.Runtime.Switches.NextTimer() > 0
	s.asleep = v.Kind == hooks.SimSleep
	s.sleeps = s.sleeps || s.asleep
}

func (s *survey) noteWakeup(v *simos.Visit, at line) {
	i, ok := s.lastOf[v.Self.Lineage]
	if !ok {
		i = len(s.lastVisits)
		s.lastOf[v.Self.Lineage] = i
		s.lastVisits = append(s.lastVisits, lastVisit{})
	}
	last := &s.lastVisits[i]
	if last.turn != v.Self.Turns {
		last.turn = v.Self.Turns
		last.turnStart = visitAt{at, v.Here}
	}
	last.latest = visitAt{at, v.Here}
	last.latest.visit.After = true
	if v.Kind == hooks.SimGoStatement {
		s.wakeups.add(at, last.latest.visit)
		last.latest = visitAt{}
	}
}

func (s *survey) noteArrival(v *simos.Visit, at line) {
	const largestCrowd = 64
	if v.Here.Occurrence == 1 && len(s.arrivals[at]) < largestCrowd {
		s.arrivals[at] = append(s.arrivals[at], v.Here)
	}
}

// finish is called when the run is over.
func (s *survey) finish(run journal.Scheduling) {
	s.timers = s.timers || (s.sleeps && len(run.ClockReadings) > 0) // it may time its sleep
	for _, last := range s.lastVisits {
		if last.latest.visit.After {
			s.wakeups.add(last.latest.line, last.latest.visit)
		}
		if last.turn > 1 { // its go statement stands for the first turn
			s.wakeups.add(last.turnStart.line, last.turnStart.visit)
		}
	}
	for _, at := range s.pausable.samples {
		if crowd := s.arrivals[at.line]; len(crowd) > 1 {
			s.crowds.add(at.line, crowd)
		}
	}
}

func (s *survey) siteOf(v *simos.Visit) string {
	switch {
	case slices.ContainsFunc(s.changed, func(l finding.Lines) bool { return l.Contain(v.Source) }):
		return inChange
	case v.UnderTest:
		return inCode
	}
	return inTest
}

// follow adds a visit to the branches and the overlaps.
func (s *survey) follow(v *simos.Visit, at line, here faults.Switch) {
	if from := s.previous[v.Self.Lineage]; from.Line > 0 {
		s.branches.add(line{point: from.File, number: from.Line, next: v.Line}, from)
	}
	if v.Time-s.instant > finding.MereSwitch { // reading the clock takes a little time too
		s.beforeTimer = s.latest
	}
	s.instant = v.Time
	// A test that reaches no other file has its subject in its own.
	if (!v.UnderTest && s.goroutine != 0) || v.Kind == hooks.SimSleep {
		delete(s.previous, v.Self.Lineage)
		return
	}
	here.Rank = simos.MaxRank // it has to outlast the random switches
	s.previous[v.Self.Lineage] = here
	s.latest = v.Here
	if s.beforeTimer.Line > 0 && s.beforeTimer.Goroutine != here.Goroutine {
		s.overlaps.add(at, [2]faults.Switch{s.beforeTimer, here})
	}
}
