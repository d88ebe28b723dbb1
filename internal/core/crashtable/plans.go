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
	noFault      = "no fault"
	crash        = "crash"
	noRestart    = "no restart"
	sigterm      = "SIGTERM"
	freeze       = "freeze"
	stall        = "stalled call"
	hang         = "hung call"
	partition    = "partition"
	lostRequest  = "lost request"
	lostReply    = "lost reply"
	notification = "dropped notify"
	skew         = "clock skew"
	failover     = "failover"
	latency      = "latency"
)

func (s *Subject) columns() []string {
	columns := []string{
		noFault, crash, noRestart, sigterm, freeze, stall, hang, partition, lostRequest, lostReply, notification, skew, failover,
	}
	if s.Latency > 0 {
		columns = append(columns, latency)
	}
	return columns
}

const (
	// GracePeriod is the time between SIGTERM and SIGKILL, as in Kubernetes.
	GracePeriod = 30 * time.Second
	// restartDelay is shorter than a lease, so that a process comes back while its old one lasts.
	restartDelay = time.Second
	electionTime = 5 * time.Second
	// BriefStall is shorter than any lease or timeout, and longer than a rival's whole request.
	BriefStall = 500 * time.Millisecond
	// IntoSpan is how long after its start a span gets the faults that need no call.
	IntoSpan = 500 * time.Millisecond
)

// Trial is a scene with one fault. Without a fault, Fault is zero.
type Trial struct {
	Scene string
	Fault faults.Fault
	// After is the crash whose recovery Fault hits. It is zero in the other rows.
	After faults.Fault
}

// Plan returns the plan of the trial's run.
func (t Trial) Plan() faults.Plan {
	plan := faults.Plan{Scene: t.Scene}
	for _, fault := range []faults.Fault{t.After, t.Fault} {
		if fault.Kind != "" {
			plan.Faults = append(plan.Faults, fault)
		}
	}
	return plan
}

// line returns the trial as the text of one fault, or "" if it has none or two.
func (t Trial) line() string {
	if t.Fault.Kind == "" || t.After.Kind != "" {
		return ""
	}
	t.Fault.Scene = t.Scene
	return t.Fault.String()
}

// TrialOf is the inverse of Trial.Plan, for a plan that has a fault.
func TrialOf(plan faults.Plan) Trial {
	if len(plan.Faults) == 2 {
		return Trial{Scene: plan.Scene, After: plan.Faults[0], Fault: plan.Faults[1]}
	}
	return Trial{Scene: plan.Scene, Fault: plan.Faults[0]}
}

// Plan is a trial, with the index of its cell. Several cells may share a trial.
type Plan struct {
	Trial
	Cell int
}

// Baseline is the fault-free run of a scene.
type Baseline struct {
	Scene
	Journal *journal.Journal
	Sites   []search.Site
	Spans   []Span
	// Failed says that a violation has ended the run, so its faults could add nothing.
	Failed bool
}

// Scope is what the options allow.
type Scope struct {
	Permits   func(faults.Fault, search.Site) bool
	ClockSkew time.Duration
}

type planner struct {
	Scope
	subject *Subject
	table   *Table
	plans   []Plan
	// begun has the windows that have had a span.
	begun map[string]bool
	// baseline and span are those whose plans are being added, and after is their first fault.
	baseline *Baseline
	span     Span
	after    faults.Fault
}

// Plans returns the empty table of a subject, and the plans that fill it. Those of the first column
// have no fault: they are the baselines themselves.
func Plans(subject *Subject, scope Scope, baselines []Baseline, recovery Recovery) (*Table, []Plan) {
	p := &planner{Scope: scope, subject: subject, table: &Table{Title: subject.Title}, begun: map[string]bool{}}
	for _, window := range subject.windows() {
		for _, column := range subject.columns() {
			p.table.Cells = append(p.table.Cells, Cell{Window: window, Fault: column})
		}
	}
	chooser := newChooser(subject)
	calls := make([][]call, len(baselines))
	for i, baseline := range baselines {
		calls[i] = callsOf(baseline.Journal, baseline.Sites)
		chooser.notePolls(calls[i], baseline.Spans)
	}
	for i := range baselines {
		p.baseline = &baselines[i]
		p.withoutFaults()
		for _, span := range p.baseline.Spans {
			if span.Shape != Idle {
				p.span = span
				p.inSpan(chooser.choose(span, calls[i]), calls[i])
			}
		}
	}
	if subject.CrashIn != "" {
		p.inRecovery(recovery, slices.Concat(calls...))
	}
	return p.table, p.plans
}

// withoutFaults adds the baseline to the first column. If it has failed, each other cell of its
// rows lacks a run.
func (p *planner) withoutFaults() {
	for _, window := range p.baseline.Windows {
		p.plans = append(p.plans, Plan{Trial{Scene: p.baseline.Name}, p.table.index(window, noFault)})
		for _, column := range p.subject.columns() {
			if column == noFault || p.baseline.Failed {
				p.table.Cell(window, column).Plans++
			}
		}
	}
}

// inSpan adds the plans of a span. all lists every call of its scene.
func (p *planner) inSpan(chosen, all []call) {
	switch {
	case p.span.Effort == OnlyLatency:
		p.addLatency()
		return
	case p.span.Effort == FewCalls:
		for _, c := range chosen {
			p.atCallAlone(c)
		}
	case p.span.Shape == Starting:
		p.atStart(chosen)
	default:
		for _, c := range chosen {
			p.atCall(c)
		}
	}
	if p.span.Shape == During {
		p.atTime(p.span.From.Time + IntoSpan)
		p.failOverAtAnyCall(all)
	}
	if !p.begun[p.span.Window] {
		if len(chosen) == 0 {
			p.withoutCalls()
		}
		p.skewClocks()
		p.addLatency()
	}
	p.dropNotifications()
	p.begun[p.span.Window] = true
}

// atStart makes each step of a start fail, which takes short runs. The other faults hit only its
// first and its last step.
func (p *planner) atStart(calls []call) {
	for i, c := range calls {
		if i == 0 || i == len(calls)-1 {
			p.atCall(c)
		}
		p.add(lostRequest, c.Site, faults.LoseCall, faults.Before, 0)
	}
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

func (p *planner) add(column string, s search.Site, kind faults.Kind, position faults.Position, span time.Duration) {
	fault := s.Fault(kind, position)
	fault.Span = span
	p.addFault(column, s, fault)
}

func (p *planner) addFault(column string, s search.Site, fault faults.Fault) {
	i := p.table.index(p.span.Window, column)
	cell := &p.table.Cells[i]
	switch plan := (Plan{Trial{Scene: p.baseline.Name, Fault: fault, After: p.after}, i}); {
	case !p.Permits(fault, s):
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
	p.add(sigterm, s, faults.Terminate, position, GracePeriod)
	p.add(freeze, s, faults.Freeze, position, p.subject.outage())
	p.add(partition, s, faults.Partition, position, p.subject.outage())
}

func (p *planner) atTime(at time.Duration) {
	s := timeSite(p.span.Process, at)
	p.ofProcess(s, faults.Before)
	for _, process := range p.baseline.Journal.Processes {
		if p.subject.isServer(process) {
			p.add(failover, timeSite(process, at), faults.Crash, faults.Before, restartDelay)
			// A client may reconnect at once, but not after it has waited in vain for a while.
			p.add(failover, timeSite(process, at), faults.Crash, faults.Before, p.subject.outage())
		}
	}
}

func timeSite(process string, at time.Duration) search.Site {
	at = at.Round(time.Millisecond)
	return injection.SiteAt(search.Visit{Process: process, Point: faultspec.TimePoint(at), Occurrence: 1}, at)
}

// position hits a leading call once it has taken effect, and any other before it does. Those are
// the moments at which the process and its server disagree.
func (p *planner) position() faults.Position {
	if p.span.Shape == Leading || p.span.Shape == Serving {
		return faults.Unanswered
	}
	return faults.Before
}

func (p *planner) atCall(c call) {
	if p.subject.isServer(c.Process) {
		p.atPacketOfServer(c.Site)
		return
	}
	if p.span.Shape != During {
		p.ofProcess(c.Site, p.position())
	}
	p.atCallAlone(c)
	if p.span.Effort == Racing && !c.Of(faultspec.Network) {
		p.add(stall, c.Site, faults.Stall, faults.Unanswered, BriefStall)
	}
	if c.Event > p.span.From.Event {
		p.add(hang, c.Site, faults.Stall, faults.Before, faults.Forever)
		p.lateCommand(c)
	}
	p.failOver(c)
}

// atCallAlone adds the faults that delay or lose one call.
func (p *planner) atCallAlone(c call) {
	if p.subject.isServer(c.Process) {
		p.add(lostReply, c.Site, faults.LoseCall, faults.Before, 0)
		return
	}
	position := p.position()
	if c.Of(faultspec.Network) { // a packet has no reply to delay
		position = faults.Before
	}
	p.add(stall, c.Site, faults.Stall, position, p.subject.outage())
	if c.Event > p.span.From.Event {
		p.add(lostRequest, c.Site, faults.LoseCall, faults.Before, 0)
	}
	p.add(lostReply, c.Site, faults.LoseReply, faults.Unanswered, 0)
}

// lateCommand lets a write of MongoDB arrive after its client has given up. There, a stall loses
// the request instead.
func (p *planner) lateCommand(c call) {
	if c.Of(faultspec.Mongo) && c.Has(operation.Writes) {
		entry, _ := faults.Lookup(faults.LateCommand)
		p.add(stall, c.Site, faults.LateCommand, faults.Before, min(entry.Most, p.subject.Recovery-justAfter))
	}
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
		if strings.HasPrefix(c.Point, simos.PointSend) && slices.Contains(p.baseline.Journal.Processes, c.Peer) && p.subject.isServer(c.Peer) {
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
		p.add(stall, s, faults.Stall, faults.Before, p.subject.outage())
		p.add(hang, s, faults.Stall, faults.Before, faults.Forever)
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
	if p.span.Shape == During {
		processes = p.subject.Workers
	}
	for _, process := range processes {
		for _, offset := range []time.Duration{p.ClockSkew, -p.ClockSkew} {
			p.add(skew, timeSite(process, p.onset()), faults.SetClock, faults.Before, offset)
		}
	}
}

func (p *planner) addLatency() {
	if p.subject.Latency > 0 {
		p.add(latency, timeSite(p.span.Process, p.onset()), faults.Latency, faults.Before, p.subject.Latency)
	}
}

// onset is when a fault begins that lasts for the rest of the run.
func (p *planner) onset() time.Duration {
	if p.span.Shape == During {
		return p.span.From.Time + IntoSpan
	}
	return max(time.Millisecond, p.span.From.Time-time.Millisecond)
}

// dropNotifications covers both the change events of MongoDB and the messages of the other stores.
func (p *planner) dropNotifications() {
	j := p.baseline.Journal
	var changes []journal.Push
	for i := range j.Events {
		if j.Events[i].Kind == journal.Notified {
			changes = append(changes, journal.Push{Process: j.Events[i].Process, Before: i})
		}
	}
	p.dropFirst(faults.Drop, changes)
	p.dropFirst(faults.DropMessages, j.Pushed)
	// The journal does not list the change events that a driver reads, so only the first is known.
	watches := slices.ContainsFunc(p.baseline.Sites, func(s search.Site) bool { return s.Has(operation.Watches) })
	if len(changes) == 0 && watches && len(p.begun) == 0 {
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
