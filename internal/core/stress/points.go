package stress

import (
	"math/rand/v2"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// points samples the injection points that one run passes. Each line of code is as likely as any
// other, however often it runs.
type points struct {
	random  *rand.Rand
	visited int
	visits  map[string]int // by injection point
	byLine  map[line]*sample
	samples []*sample
}

type line struct {
	point, site string
	number      int
}

// sample has a few visits of a line, chosen by reservoir sampling.
type sample struct {
	visits int
	kept   [4]faults.Fault
}

func newPoints(random *rand.Rand) *points {
	return &points{random: random, visits: map[string]int{}, byLine: map[line]*sample{}}
}

func (p *points) add(kind faults.Kind, at line) {
	p.visited++
	p.visits[at.point]++
	s := p.byLine[at]
	if s == nil {
		s = &sample{}
		p.byLine[at], p.samples = s, append(p.samples, s)
	}
	slot := s.visits
	if s.visits++; slot >= len(s.kept) {
		slot = p.random.IntN(s.visits)
	}
	if slot < len(s.kept) {
		s.kept[slot] = faultAt(kind, at.point, p.visits[at.point])
	}
}

func (p *points) synchronizing(_ string, _ time.Duration, at simos.Operation) {
	p.add(faults.Pause, line{point: at.Point, number: at.Line})
}

func (p *points) accessing(_ string, _ int, _ time.Duration, point, site string) {
	kind := faults.ReadError
	if point == simdisk.PointClose {
		kind = faults.CloseError
	}
	p.add(kind, line{point: point, site: site})
}

// calls returns a function that adds a run's calls of a backend.
func (p *points) calls(backend faultspec.Backend, kind faults.Kind) func(*finding.Outcome) {
	return func(outcome *finding.Outcome) {
		for _, site := range search.ProcessSites(outcome.Journal) {
			if site.Of(backend) && faultAt(kind, site.Point, 1).Validate() == nil {
				p.add(kind, line{point: site.Point})
			}
		}
	}
}

// pick needs a visited point.
func (p *points) pick() faults.Fault {
	s := p.samples[p.random.IntN(len(p.samples))]
	return s.kept[p.random.IntN(min(s.visits, len(s.kept)))]
}

func (p *points) pauses(count int, span time.Duration) (all []faults.Fault) {
	chosen := map[faults.Fault]bool{}
	for range count {
		f := p.pick()
		if f.Span = span; !chosen[f] {
			chosen[f], all = true, append(all, f)
		}
	}
	return all
}
