package sweep

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// How many runs an aim gets. These numbers set the sweep's time.
const (
	triesAtStep = 5
	// Few aims are inside a handler, and a lease that is lost there tests every fence.
	triesInHandler = 24
	// There are some ten landings for each delay.
	triesAtLanding = 2
	// Further ones, for an aim that comes up again in the recovery from another fault.
	triesInRecovery = 1
	// Errors have many aims: a refusal, and a request or reply that is lost once or in a streak.
	triesAtError = 3
	// For a short streak, and for the other faults of extreme loads.
	triesAtExtreme = 2
	// An action that races with its step needs the right schedule too.
	triesOfAction, triesOfRace = 1, 3
	// The runs of small loads are long, and each size has several steps that can follow it.
	triesAfterCrossing = 2
)

func (n *node) tries() int {
	switch {
	case n.load.isSmall():
		return triesAfterCrossing
	case n.aim.position == faults.After:
		return triesOfRace
	case n.aim.position != "":
		return triesOfAction
	case n.aim.landing != "":
		return triesAtLanding
	case n.aim.step.point == protocol.Effect:
		return triesInHandler
	case !n.parent.isRoot():
		return n.aim.firstTries() + triesInRecovery
	}
	return n.aim.firstTries()
}

// firstTries is how many runs have the aim's fault as their first.
func (a aim) firstTries() int {
	switch {
	case a.extreme && a.streak < longStreak:
		return triesAtExtreme
	case a.kind == faults.LoseCall || a.kind == faults.LoseReply || a.kind == faults.Refuse:
		return triesAtError
	}
	return triesAtStep
}

// A context has what decides most about a fault's consequences. A single replica has nobody to
// repair what it has left, and each order has code of its own.
type context struct {
	site             site
	alone            bool
	unordered, byKey bool
	restartsLate     bool
	earlierFault     faults.Kind
}

func (n *node) context() context {
	return context{
		site:         n.visit.site,
		alone:        n.load.Workload.Replicas <= 1,
		unordered:    n.load.unordered(),
		byKey:        n.load.byKey(),
		restartsLate: n.load.restartsLate && n.fault.Kind == faults.Crash,
		earlierFault: n.parent.fault.Kind,
	}
}

// coverage is what the runs of one aim have had so far.
type coverage struct {
	contexts []context // one for each run
	traits   traits
	landings []string // the points of those that were expected
}

// newLandings lists the points after which only the candidate's command could arrive.
func (c *coverage) newLandings(candidate *node) (points []string) {
	for _, l := range candidate.expected {
		if !slices.Contains(c.landings, l.point) {
			points = append(points, l.point)
		}
	}
	return points
}

const (
	// How many new traits a new context or a new landing is worth.
	contextWorth = 8
	landingWorth = 8
	// runOverhead is what a run costs besides its steps, in steps.
	runOverhead = 1000
)

// worth is what a candidate would add, for its cost. A new landing is worth a run even if the aim
// has had its tries.
func (c *coverage) worth(candidate *node) float64 {
	added := landingWorth * len(c.newLandings(candidate))
	if added == 0 && len(c.contexts) >= candidate.tries() {
		return 0
	}
	added += bits.OnesCount64(uint64(candidate.traits() &^ c.traits))
	if !slices.Contains(c.contexts, candidate.context()) {
		added += contextWorth
	}
	return float64(added) / float64(candidate.parent.steps+runOverhead)
}

// pick takes the candidates of one aim that are worth most, one after the other.
func (c *coverage) pick(candidates []*node) (picked []*node) {
	byWorth := func(a, b *node) int { return cmp.Compare(c.worth(a), c.worth(b)) }
	for {
		best := slices.MaxFunc(candidates, byWorth)
		if c.worth(best) == 0 {
			return picked
		}
		c.contexts = append(c.contexts, best.context())
		c.traits |= best.traits()
		c.landings = append(c.landings, c.newLandings(best)...)
		picked = append(picked, best)
	}
}

// choose returns the candidates that the next round runs.
func (s *Sweep) choose(candidates []*node) (chosen []*node) {
	var aims []aim // in a fixed order
	byAim := map[aim][]*node{}
	for _, n := range candidates {
		if n.aim.burst > 0 || n.aim.inPair > 0 {
			chosen = append(chosen, n)
			continue
		}
		if byAim[n.aim] == nil {
			aims = append(aims, n.aim)
		}
		byAim[n.aim] = append(byAim[n.aim], n)
	}
	for _, a := range aims {
		if s.tried[a] == nil {
			s.tried[a] = &coverage{}
		}
		chosen = append(chosen, s.tried[a].pick(byAim[a])...)
	}
	return chosen
}
