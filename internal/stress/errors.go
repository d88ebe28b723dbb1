package stress

// The plans that fail one operation on a file or a socket.

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// injectError is the name of the strategy.
const injectError = "inject an error"

func with(plan faults.Plan, more ...faults.Fault) faults.Plan {
	plan.Faults = slices.Concat(plan.Faults, more)
	return plan
}

// errorPlans surveys the calls of a run, and returns plans that fail one call each.
func (s *Search) errorPlans(base Trial, random *rand.Rand) ([]derivedPlan, error) {
	files := newErrorPoints(random)
	outcome, err := s.try(injectError, base, world.Hooks{Accessing: files.accessing})
	if outcome == nil {
		return nil, err
	}
	files.addCalls(outcome, faultspec.Files, faults.IOError)

	// A fault that never fires makes the connections injection points, as they are in the plans.
	sockets := newErrorPoints(random)
	never := faultAt(faults.LoseCall, "net.send."+Process, math.MaxInt32)
	outcome, err = s.try(injectError, Trial{Plan: with(base.Plan, never), Seed: base.Seed}, world.Hooks{})
	if outcome != nil {
		sockets.addCalls(outcome, faultspec.Network, faults.LoseCall)
	}
	s.locked(func() { s.State.Lines = max(s.State.Lines, len(files.samples)+len(sockets.samples)) })

	var plans []derivedPlan
	for _, points := range []errorPoints{files, files, sockets, sockets} {
		if points.visited > 0 {
			plans = append(plans, derivedPlan{injectError, with(base.Plan, points.pick())})
		}
	}
	return plans, err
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
