package crashtable

// The single faults of each cell.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// The columns.
const (
	crash        = "crash"
	noRestart    = "no restart"
	sigterm      = "SIGTERM"
	freeze       = "freeze"
	stall        = "stalled call"
	partition    = "partition"
	lostRequest  = "lost request"
	lostReply    = "lost reply"
	notification = "dropped notify"
	skew         = "clock skew"
	failover     = "failover"
)

var columns = []string{
	crash, noRestart, sigterm, freeze, stall, partition, lostRequest, lostReply, notification, skew, failover,
}

const (
	// gracePeriod is the time between SIGTERM and SIGKILL, as in Kubernetes.
	gracePeriod = 30 * time.Second
	// restartDelay is shorter than a lease, so that a process comes back while its old one lasts.
	restartDelay = time.Second
	electionTime = 5 * time.Second
	// intoSpan is how long after its start a span gets the faults that need no call.
	intoSpan = 500 * time.Millisecond
)

// Plan is a single fault, with the index of its cell.
type Plan struct {
	Fault faults.Fault
	Cell  int
}

type planner struct {
	subject *Subject
	search  *search.Searcher
	table   *Table
	plans   []Plan
	spans   []Span
	span    Span // whose plans are being added
}

// Plans returns the empty table of a subject, and the plans that fill it. The subject's run is the
// baseline of the searcher, which has begun.
func Plans(subject *Subject, x *search.Searcher) (*Table, []Plan) {
	p := &planner{subject: subject, search: x, table: &Table{Title: subject.Title}}
	for _, window := range subject.Windows {
		for _, column := range columns {
			p.table.Cells = append(p.table.Cells, Cell{Window: window, Fault: column})
		}
	}
	p.spans = subject.Spans()
	chooser := newChooser(subject, callsOf(x.Baseline, x.AllSites()), p.spans)
	for _, span := range p.spans {
		if span.Shape == Idle {
			continue
		}
		p.span = span
		calls := chooser.choose(span)
		for _, c := range calls {
			p.atCall(c)
		}
		if span.Shape == During {
			p.atTime(span.From.Time + intoSpan)
			p.failOverAtAnyCall(chooser.calls)
		}
		if p.beginsWindow() {
			if len(calls) == 0 {
				p.withoutCalls()
			}
			p.skewClocks()
		}
		p.dropNotifications()
	}
	return p.table, p.plans
}

// beginsWindow reports whether the span is the first of its window.
func (p *planner) beginsWindow() bool {
	first := slices.IndexFunc(p.spans, func(s Span) bool { return s.Window == p.span.Window })
	return p.spans[first] == p.span
}

// withoutCalls covers a window whose state is only in memory, as that of a retry may be.
func (p *planner) withoutCalls() {
	if p.span.Shape == Trailing && p.span.To.Time-p.span.From.Time > burst {
		p.atTime(p.span.From.Time + burst)
	}
}

// failOverAtAnyCall also reaches a span whose own process makes no call.
func (p *planner) failOverAtAnyCall(all []call) {
	if i := slices.IndexFunc(all, p.span.contains); i >= 0 && !all[i].Of(faultspec.Network) {
		p.failOver(all[i])
	}
}

// outage is the span of a fault that outlasts the subject's leases, and the reaping that follows.
func (p *planner) outage() time.Duration {
	return (p.subject.Recovery * 5 / 4).Round(time.Millisecond)
}

func (p *planner) add(column string, s search.Site, kind faults.Kind, position faults.Position, span time.Duration) {
	fault := s.Fault(kind, position)
	fault.Span = span
	p.addFault(column, s, fault)
}

func (p *planner) addFault(column string, s search.Site, fault faults.Fault) {
	i := slices.Index(p.subject.Windows, p.span.Window)*len(columns) + slices.Index(columns, column)
	cell := &p.table.Cells[i]
	switch plan := (Plan{fault, i}); {
	case !p.search.Permits(fault, s):
		cell.Excluded = true
	case !slices.Contains(p.plans, plan):
		cell.Plans++
		p.plans = append(p.plans, plan)
	}
}

// ofProcess adds the faults that hit a whole process.
func (p *planner) ofProcess(s search.Site, position faults.Position) {
	p.add(crash, s, faults.Crash, position, restartDelay)
	if slices.Contains(p.subject.Workers, s.Process) { // the run cannot go on without a helper
		p.add(noRestart, s, faults.Crash, position, 0)
	}
	p.add(sigterm, s, faults.Terminate, position, gracePeriod)
	p.add(freeze, s, faults.Freeze, position, p.outage())
	p.add(partition, s, faults.Partition, position, p.outage())
}

func (p *planner) atTime(at time.Duration) {
	s := timeSite(p.span.Process, at)
	p.ofProcess(s, faults.Before)
	for _, process := range p.search.Baseline.Processes {
		if p.subject.isServer(process) {
			p.add(failover, timeSite(process, at), faults.Crash, faults.Before, restartDelay)
		}
	}
}

func timeSite(process string, at time.Duration) search.Site {
	at = at.Round(time.Millisecond)
	return injection.SiteAt(search.Visit{Process: process, Point: faultspec.TimePoint(at), Occurrence: 1}, at)
}

// atCall hits a leading call once it has taken effect, and a trailing one before it does. Those are
// the moments at which the process and its server disagree.
func (p *planner) atCall(c call) {
	if p.subject.isServer(c.Process) {
		p.atPacketOfServer(c.Site)
		return
	}
	position := faults.Before
	if p.span.Shape == Leading {
		position = faults.Unanswered
	}
	if p.span.Shape != During {
		p.ofProcess(c.Site, position)
	}
	if c.Of(faultspec.Network) { // a packet has no reply to delay
		position = faults.Before
	}
	p.add(stall, c.Site, faults.Stall, position, p.outage())
	if c.Event > p.span.From.Event {
		p.add(lostRequest, c.Site, faults.LoseCall, faults.Before, 0)
	}
	p.add(lostReply, c.Site, faults.LoseReply, faults.Unanswered, 0)
	p.failOver(c)
}

// failOver adds the failure of the server that a call goes to.
func (p *planner) failOver(c call) {
	switch c.Backend {
	case faultspec.Redis:
		p.add(failover, c.Site, faults.RedisFailover, faults.After, 0)
	case faultspec.Postgres:
		p.add(failover, c.Site, faults.PostgresFailover, faults.After, 0)
	case faultspec.Mongo, faultspec.Engine:
		p.add(failover, c.Site, faults.Failover, faults.Unanswered, electionTime)
	case faultspec.Network:
		if strings.HasPrefix(c.Point, simos.PointSend) && slices.Contains(p.search.Baseline.Processes, c.Peer) {
			p.add(failover, receipt(c.Site), faults.Crash, faults.After, restartDelay)
		}
	}
}

// atPacketOfServer covers a broker that pushes its work, for which a worker makes no call.
func (p *planner) atPacketOfServer(s search.Site) {
	if !strings.HasPrefix(s.Point, simos.PointSend) {
		return
	}
	if p.span.Shape == Leading {
		p.ofProcess(receipt(s), faults.Before)
		p.add(stall, s, faults.Stall, faults.Before, p.outage())
	}
	p.add(lostReply, s, faults.LoseCall, faults.Before, 0)
	p.add(failover, s, faults.Crash, faults.Before, restartDelay)
}

// receipt returns the site at which a packet arrives.
func receipt(sent search.Site) search.Site {
	visit := search.Visit{Process: sent.Peer, Point: faultspec.PointReceive + sent.Process, Occurrence: sent.Occurrence}
	return injection.SiteAt(visit, sent.Time)
}

// skewClocks steps the clock of the span's process as the span begins. During a span, the clock of
// a rival matters too, since that may judge the lease.
func (p *planner) skewClocks() {
	processes := []string{p.span.Process}
	at := max(time.Millisecond, p.span.From.Time-time.Millisecond)
	if p.span.Shape == During {
		processes = p.subject.Workers
		at = p.span.From.Time + intoSpan
	}
	for _, process := range processes {
		for _, offset := range []time.Duration{p.search.ClockSkew, -p.search.ClockSkew} {
			p.add(skew, timeSite(process, at), faults.SetClock, faults.Before, offset)
		}
	}
}

// dropNotifications covers both the change events of MongoDB and the messages of the other stores.
func (p *planner) dropNotifications() {
	j := p.search.Baseline
	var changes []journal.Push
	for i := range j.Events {
		if j.Events[i].Kind == journal.Notified {
			changes = append(changes, journal.Push{Process: j.Events[i].Process, Before: i})
		}
	}
	p.dropFirst(faults.Drop, changes)
	p.dropFirst(faults.DropMessages, j.Pushed)
	// The journal does not list the change events that a driver reads, so only the first is known.
	watches := slices.ContainsFunc(p.search.AllSites(), func(s search.Site) bool { return s.Has(operation.Watches) })
	if len(changes) == 0 && watches && p.span == p.spans[0] {
		p.drop(faults.Drop, 1)
	}
}

// dropFirst drops the first of the notifications that falls into the span.
func (p *planner) dropFirst(kind faults.Kind, notifications []journal.Push) {
	counts := map[int]int{} // by process
	for _, n := range notifications {
		counts[n.Process]++
		if p.span.From.Event < n.Before && n.Before <= p.span.To.Event {
			p.drop(kind, counts[n.Process])
			return
		}
	}
}

// drop makes every listener miss a notification. Each process counts its own, and the fault ends
// when one of them reaches the count, which therefore is 2. A loss for good would accuse a queue
// whose recovery notifies again, and no server behaves so.
func (p *planner) drop(kind faults.Kind, occurrence int) {
	fault := faults.Fault{Kind: kind, Process: faults.AnyProcess, Occurrence: occurrence, Count: 2}
	p.addFault(notification, search.Site{}, fault)
}
