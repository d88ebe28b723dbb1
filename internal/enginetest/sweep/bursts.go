package sweep

// An aimed fault has only the second faults that its recovery asks for. In a burst, random faults
// and actions follow it within a few steps of the same delivery or batch.

import (
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

const (
	// One run with a fault in burstOdds begins a burst, which has up to longestBurst further ones.
	burstOdds, longestBurst = 16, 3
	// The next fault of a burst hits one of the burstSteps steps that follow the last.
	burstSteps = 6
)

// burstSpans end a delay within a heartbeat, around a poll, and just before and after a lease.
var burstSpans = []time.Duration{10 * time.Millisecond, poll, lease * 9 / 10, lease * 11 / 10}

// burst returns the next run of one, or nil. It depends only on the node's case.
func (f *finished) burst(visits []visit) *node {
	c := f.asCase()
	hash := fnv.New64()
	hash.Write([]byte(c.Plan.String()))
	random := rand.New(rand.NewPCG(c.Seed, hash.Sum64()))
	if f.parent == nil || f.load.extreme || f.aim.burst == longestBurst || (f.aim.burst == 0 && random.IntN(burstOdds) > 0) {
		return nil
	}
	near := f.near(visits)
	if len(near) == 0 {
		return nil
	}
	v := near[random.IntN(len(near))]
	options := f.load.faultsAt(&v)
	for _, action := range f.load.actionsAt(&v) {
		if action.Position == faults.Before && f.mayAdd(action.Kind) {
			options = append(options, streak{action, 1})
		}
	}
	next := options[random.IntN(len(options))]
	if isDelay(next.Kind) {
		next.Span = burstSpans[random.IntN(len(burstSpans))]
	}
	return &node{load: f.load, parent: f, fault: next, visit: &v, aim: aim{burst: f.aim.burst + 1}}
}

// near returns the next steps after the node's fault that do something, and not for other events.
func (n *node) near(visits []visit) (near []visit) {
	at := slices.IndexFunc(visits, n.firesAt)
	if at < 0 {
		return nil
	}
	for _, v := range visits[at+1:] {
		isAbout := func(subject string) bool { return slices.Contains(v.subjects, subject) }
		isRelated := len(v.subjects) == 0 || len(n.visit.subjects) == 0 || slices.ContainsFunc(n.visit.subjects, isAbout)
		if n.load.triesAllAt(&v) && (v.site.matched || !v.Call) && isRelated && len(near) < burstSteps {
			near = append(near, v)
		}
	}
	return near
}

func (n *node) firesAt(v visit) bool {
	at := v.Fault(n.fault.Kind, n.fault.Position)
	return at.Process == n.fault.Process && at.Point == n.fault.Point && at.Occurrence == n.fault.Occurrence
}

// mayAdd keeps a takeover apart from an operator, whose commands name one group.
func (n *node) mayAdd(kind faults.Kind) bool {
	ofOperator := []faults.Kind{faults.PauseTopic, faults.SkipEvent, faults.RetryEvents}
	var clashes []faults.Kind
	if kind == faults.TakeOver {
		clashes = ofOperator
	} else if slices.Contains(ofOperator, kind) {
		clashes = []faults.Kind{faults.TakeOver}
	}
	return !slices.ContainsFunc(n.asCase().Plan.Faults, func(f faults.Fault) bool { return slices.Contains(clashes, f.Kind) })
}
