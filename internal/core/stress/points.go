package stress

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/digest"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/overlay/hooks"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// points samples the points that one run passes. Each line of code is as likely as any other,
// however often it runs.
type points[T any] struct {
	random *rand.Rand
	// key samples within the run, where a generator would draw from the test's own random numbers.
	key     digest.Sum
	visited int
	byLine  map[line]*sample[T]
	samples []*sample[T]
}

type line struct {
	point, site string
	number      int
	next        int // the line that the goroutine has reached after it, if that is told apart
}

// sample has a few visits of a line, chosen by reservoir sampling.
type sample[T any] struct {
	line
	visits int
	kept   [4]T
}

func newPoints[T any](random *rand.Rand) *points[T] {
	return &points[T]{random: random, key: digest.Sum(random.Uint64()), byLine: map[line]*sample[T]{}}
}

func (p *points[T]) add(at line, visit T) {
	p.visited++
	s := p.byLine[at]
	if s == nil {
		s = &sample[T]{line: at}
		p.byLine[at], p.samples = s, append(p.samples, s)
	}
	slot := s.visits
	if s.visits++; slot >= len(s.kept) {
		slot = int(uint64(p.key.Numbers(int64(p.visited))) % uint64(s.visits))
	}
	if slot < len(s.kept) {
		s.kept[slot] = visit
	}
}

// pick needs a visited point.
func (p *points[T]) pick() T {
	s := p.samples[p.random.IntN(len(p.samples))]
	return s.kept[p.random.IntN(min(s.visits, len(s.kept)))]
}

// leastTried is pick for the line that has been picked least often, which it counts in tries. So
// each line gets its turn before any gets a second.
func (p *points[T]) leastTried(tries map[line]int) T {
	start := p.random.IntN(len(p.samples))
	s := slices.MinFunc(slices.Concat(p.samples[start:], p.samples[:start]), func(a, b *sample[T]) int {
		return cmp.Or(tries[a.line]-tries[b.line], cmp.Compare(a.site, b.site))
	})
	tries[s.line]++
	return s.kept[p.random.IntN(min(s.visits, len(s.kept)))]
}

// rarest returns the kept visits of a few lines. A line that fewer runs have passed is chosen more
// often, since a run that passes it is a rarer chance. It counts the choices and the runs.
func (p *points[T]) rarest(tries, runs map[line]int) (visits []T) {
	const count = 4
	for _, s := range p.samples {
		runs[s.line]++
	}
	p.random.Shuffle(len(p.samples), func(i, k int) { p.samples[i], p.samples[k] = p.samples[k], p.samples[i] })
	slices.SortStableFunc(p.samples, func(a, b *sample[T]) int {
		return (1+tries[a.line])*runs[a.line] - (1+tries[b.line])*runs[b.line]
	})
	for _, s := range p.samples[:min(count, len(p.samples))] {
		tries[s.line]++
		visits = append(visits, s.kept[:min(s.visits, len(s.kept))]...)
	}
	return visits
}

// survey is what a run shows of its goroutines.
type survey struct {
	*points[faults.Switch]
	// branches tells the visits to a line of the code under test apart by where they have led, such
	// as a read that finds its buffer empty from one that does not.
	branches *points[faults.Switch]
	previous map[uint64]faults.Switch // by goroutine
	// overlaps pairs a visit that a timer has led to with another goroutine's last one before that
	// timer.
	overlaps            *points[[2]faults.Switch]
	latest, beforeTimer faults.Switch
	instant             time.Duration
	timers              bool // one was pending at a visit
	// pairs has the lines in the code under test between which the turn has passed on.
	pairs     map[[2]line]bool
	last      line
	goroutine uint64
}

func newSurvey(random *rand.Rand) *survey {
	return &survey{
		points: newPoints[faults.Switch](random), branches: newPoints[faults.Switch](random),
		overlaps: newPoints[[2]faults.Switch](random), previous: map[uint64]faults.Switch{}, pairs: map[[2]line]bool{},
	}
}

func (s *survey) visiting(v *simos.Visit) {
	at, here := line{point: v.Here.File, number: v.Line}, v.Here
	if !v.UnderTest {
		at.site = "test" // sorts after the lines of the code under test
	}
	here.After = v.Kind == hooks.SimGoStatement
	s.add(at, here)
	s.follow(v, at, here)
	if s.timers = s.timers || hooks.Runtime.Switches.NextTimer() > 0; v.UnderTest {
		if s.goroutine != v.Self.Lineage && s.goroutine != 0 {
			s.pairs[[2]line{s.last, at}] = true
		}
		s.last, s.goroutine = at, v.Self.Lineage
	}
}

// follow adds a visit to the branches and the overlaps.
func (s *survey) follow(v *simos.Visit, at line, here faults.Switch) {
	if from := s.previous[v.Self.Lineage]; from.Line > 0 {
		s.branches.add(line{point: from.File, number: from.Line, next: v.Line}, from)
	}
	if v.Time-s.instant > finding.MereSwitch { // reading the clock takes a little time too
		s.beforeTimer = s.latest
	}
	// A test that reaches no other file has its subject in its own.
	if s.instant = v.Time; !v.UnderTest && s.goroutine != 0 || v.Kind == hooks.SimSleep {
		delete(s.previous, v.Self.Lineage)
		return
	}
	here.Rank = simos.MaxRank // it has to outlast the random switches
	if s.previous[v.Self.Lineage], s.latest = here, v.Here; s.beforeTimer.Line > 0 && s.beforeTimer.Goroutine != here.Goroutine {
		s.overlaps.add(at, [2]faults.Switch{s.beforeTimer, here})
	}
}

// errorPoints samples the operations that can fail.
type errorPoints struct {
	*points[faults.Fault]
	visits map[string]int // by injection point
}

func newErrorPoints(random *rand.Rand) errorPoints {
	return errorPoints{newPoints[faults.Fault](random), map[string]int{}}
}

func (p errorPoints) visit(kind faults.Kind, at line) {
	p.visits[at.point]++
	p.add(at, faultAt(kind, at.point, p.visits[at.point]))
}

func (p errorPoints) accessing(_ string, _ int, _ time.Duration, point, site string) {
	kind := faults.ReadError
	if point == simdisk.PointClose {
		kind = faults.CloseError
	}
	p.visit(kind, line{point: point, site: site})
}

// addCalls adds a run's calls of a backend.
func (p errorPoints) addCalls(outcome *finding.Outcome, backend faultspec.Backend, kind faults.Kind) {
	for _, site := range search.ProcessSites(outcome.Journal) {
		if site.Of(backend) && faultAt(kind, site.Point, 1).Validate() == nil {
			p.visit(kind, line{point: site.Point})
		}
	}
}

func faultAt(kind faults.Kind, point string, occurrence int) faults.Fault {
	return faults.Fault{Kind: kind, Process: Process, Point: point, Occurrence: occurrence, Position: faults.Before}
}
