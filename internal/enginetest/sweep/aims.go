package sweep

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// An aim is what a run is for: one kind of fault at one step.
type aim struct {
	step             step
	kind             faults.Kind
	streak           int  // its length
	extreme, lasting bool // the load is
	// landing is the write after which a delay ends. It is empty for the longest delay, and for
	// faults that are no delay.
	landing string
	// position is that of an action.
	position faults.Position
	// burst counts the faults of one, apart from its first. The other fields are then empty.
	burst int
	// inPair is 1 or 2 for the faults of a timed load. The other fields are then empty.
	inPair int
}

// longestDelay is how late a command can arrive.
const longestDelay = time.Minute

// visits lists those of the node's run that can get a fault, and notes the sizes that it crosses.
func (n *node) visits(j *journal.Journal, writes []write) []visit {
	visits := beforeSurge(visitsIn(j, writes), j)
	if n.load.isSmall() {
		n.crossed = markCrossings(visits, j)
	}
	return visits
}

// successors lists the candidates that a node's run suggests: its own fault with each other end of
// its delay or as a shorter streak, and a further fault at each site that its parent did not visit.
func (n *node) successors(visits []visit, writes []write, steps int) (all []*node) {
	parent := &finished{node: n, visited: map[site]bool{}, steps: steps}
	if n.load.timer != nil {
		return parent.timedSuccessors(visits)
	}
	if next := parent.burst(visits); next != nil {
		all = append(all, next)
	}
	if n.aim.burst > 0 {
		return all
	}
	if n.aim.landing == "" && isDelay(n.aim.kind) && !n.load.extreme && !n.load.isSmall() {
		for _, l := range n.visit.landings(writes) {
			landed := *n
			landed.fault.Span = l.span
			landed.aim.landing = l.point
			landed.expected = nil
			all = append(all, &landed)
		}
	}
	if short, ok := n.shortened(visits); ok {
		all = append(all, short)
	}
	for _, v := range visits {
		parent.visited[v.site] = true
	}
	if n.fault.Kind.IsAction() { // an earlier fault would move it
		visits = visits[slices.IndexFunc(visits, n.firesAt)+1:]
	}
	visits = slices.DeleteFunc(visits, n.load.leavesToOthers)
	for _, v := range onePerSite(visits, n.load.aimsAtLastVisit) {
		if n.isRoot() || !n.parent.visited[v.site] {
			all = append(all, parent.children(v, writes)...)
		}
		if n.parent == nil {
			all = append(all, parent.actions(v)...)
		}
	}
	return all
}

// children returns a candidate for each fault at a visit of the run.
func (f *finished) children(v visit, writes []write) (all []*node) {
	landings := v.landings(writes)
	for _, fault := range f.load.faultsAt(&v) {
		child := &node{load: f.load, parent: f, fault: fault, visit: &v}
		child.aim = aim{step: v.site.step, kind: fault.Kind, streak: fault.length, extreme: f.load.extreme, lasting: f.load.lasting}
		if fault.Kind == faults.LateCommand && v.site.matched {
			child.expected = landings
		}
		all = append(all, child)
	}
	return all
}

// datingSteps begin a stage of an event or a lease, and store its date. An overload and a wrong
// clock cover all commands that follow, so they need not begin at each step.
var datingSteps = []store.Point{
	protocol.Publish, protocol.DiscoveryLease, protocol.AttemptClaim, protocol.OrderClaim, protocol.AttemptFail,
	protocol.CollectLease,
}

// faultsAt lists the faults to try at a visit.
func (l *load) faultsAt(v *visit) (list []streak) {
	add := func(kind faults.Kind, position faults.Position, span time.Duration) {
		fault := v.Fault(kind, position)
		fault.Span = span
		list = append(list, l.streaksOf(fault)...)
	}
	if !l.triesAllAt(v) {
		if v.isCommand() {
			add(faults.LoseCall, faults.Before, 0)
		}
		return list
	}
	if v.Point == protocol.Effect {
		add(faults.Crash, faults.After, l.downtime())
		add(faults.Freeze, faults.Before, longestDelay)
		add(faults.Partition, faults.Before, longestDelay)
		if !l.atMostOnce() { // which an unlock breaks by itself
			add(faults.Unlock, faults.Before, 0)
		}
		return list
	}
	add(faults.LoseCall, faults.Before, 0)
	writes := v.Has(operation.Writes)
	if writes {
		add(faults.LateCommand, faults.Before, longestDelay)
	}
	if writes && v.site.matched {
		add(faults.LoseReply, faults.Unanswered, 0)
		add(faults.Crash, faults.After, l.downtime())
		add(faults.Refuse, faults.Before, lease*3/2)
		add(faults.Freeze, faults.Before, longestDelay)
	}
	if v.site.matched && slices.Contains(datingSteps, store.Point(v.Point)) {
		add(faults.Overload, faults.Before, lease*3/2)
		add(faults.ClockBack, faults.Before, time.Minute)
	}
	if !writes && v.site.matched {
		add(faults.Stall, faults.Unanswered, longestDelay) // the task then acts on stale documents
	}
	if v.site.batch {
		add(faults.PartialBatch, faults.Before, 0)
	}
	return list
}

// isDelay reports whether something happens when the fault ends, so that it matters when that is.
func isDelay(kind faults.Kind) bool {
	return kind == faults.LateCommand || kind == faults.Freeze || kind == faults.Stall || kind == faults.Partition
}
