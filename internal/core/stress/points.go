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

// survey is what a run shows of its goroutines.
type survey struct {
	*points[faults.Switch]
	timers bool // one was pending at a visit
	// pairs has the lines in the code under test between which the turn has passed on.
	pairs     map[[2]line]bool
	last      line
	goroutine uint64
}

func (s *survey) visiting(v *simos.Visit) {
	at, here := line{point: v.Here.File, number: v.Line}, v.Here
	if !v.UnderTest {
		at.site = "test" // sorts after the lines of the code under test
	}
	here.After = v.Kind == hooks.SimGoStatement
	s.add(at, here)
	if s.timers = s.timers || hooks.Runtime.Switches.NextTimer() > 0; v.UnderTest {
		if s.goroutine != v.Self.Lineage && s.goroutine != 0 {
			s.pairs[[2]line{s.last, at}] = true
		}
		s.last, s.goroutine = at, v.Self.Lineage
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
