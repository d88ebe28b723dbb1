package crashtable

// The single faults of each cell.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/history"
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
	slowCall     = "slow call"
	hang         = "hung call"
	partition    = "partition"
	lostRequest  = "lost request"
	lostReply    = "lost reply"
	notification = "dropped notify"
	skew         = "clock skew"
	failover     = "failover"
	latency      = "latency"
	errorBurst   = "error burst"
	longOutage   = "long outage"
	storeRace    = "store race"
)

func (s *Subject) columns() []string {
	columns := []string{
		noFault, crash, noRestart, sigterm, freeze, stall, hang, partition, lostRequest, lostReply, notification, skew, failover,
	}
	if s.compares() {
		columns = slices.Insert(columns, slices.Index(columns, stall), slowCall)
		columns = slices.Insert(columns, slices.Index(columns, notification), abort)
	}
	if s.Rules.Latency > 0 {
		columns = append(columns, latency)
	}
	return append(columns, errorBurst, longOutage, storeRace)
}

const (
	// GracePeriod is the time between SIGTERM and SIGKILL, as in Kubernetes.
	GracePeriod = 30 * time.Second
	// restartDelay is shorter than a lease, so that a process comes back while its old one lasts.
	restartDelay = time.Second
	electionTime = 5 * time.Second
	// IntoSpan is how long after its start a span gets the faults that need no call.
	IntoSpan = 500 * time.Millisecond
)

// Baseline is the fault-free run of a scene.
type Baseline struct {
	Scene
	Journal    *journal.Journal
	Sites      []search.Site
	Spans      []Span
	Turns      []Turn
	Situations []history.Situation
	// Failed says that a violation has ended the workload, so its faults could add nothing.
	Failed bool
}

// Scope is what the options allow.
type Scope struct {
	Permits func(faults.Fault, search.Site) bool
	// Applies reports whether the search would try a kind of fault at a site, if it were allowed.
	Applies   func(faults.Kind, search.Site) bool
	ClockSkew time.Duration
}

// Planner has the empty table of a subject, and the plans that fill it. Those of the first column
// have no fault: they are the baselines themselves.
type Planner struct {
	Table *Table
	Plans []Plan

	Scope
	subject   *Subject
	processes []string
	planned   map[planID]bool
	// usualCalls and usualStates are those of the fault-free runs.
	usualCalls  map[callKey]bool
	usualStates map[history.State]bool
	// begun has the windows that have had a span, and enlarged the calls that have had large
	// faults.
	begun    map[string]bool
	enlarged map[callKey]bool
	// reached has the processes of which a call was chosen.
	reached map[string]bool
	// named has those that a worker of another kind dials, for which no replica can stand in.
	named map[string]bool
	// demoted has each process and store whose read-only failover is a likely plan. failedOnDisk
	// has the operations on files whose failure is.
	demoted      map[[2]string]bool
	failedOnDisk map[callKey]bool
	// faulted has the calls that have had every fault. The next three have had fewer.
	faulted           map[callKey]bool
	skipped           []skippedCall
	polls, laterTurns []call
	baselines         []Baseline
	// baseline and span are those whose plans are being added, and trial is what each plan extends.
	baseline *Baseline
	span     Span
	trial    Trial
}

type planID struct {
	cell int
	key  string
}

// NewPlanner plans the rows of the scenes.
func NewPlanner(subject *Subject, scope Scope, baselines []Baseline, recovery Recovery) *Planner {
	p := &Planner{
		Scope: scope, subject: subject, processes: baselines[0].Journal.Processes,
		Table:      &Table{Title: subject.Title, Reference: subject.Reference, scenes: subject.Scenes, differing: subject.Differing, unchecked: subject.Unchecked},
		usualCalls: map[callKey]bool{}, usualStates: map[history.State]bool{},
		begun: map[string]bool{}, enlarged: map[callKey]bool{}, reached: map[string]bool{}, named: map[string]bool{},
		faulted: map[callKey]bool{}, planned: map[planID]bool{}, baselines: baselines,
		demoted: map[[2]string]bool{}, failedOnDisk: map[callKey]bool{},
	}
	for _, window := range subject.windows() {
		for _, column := range subject.columns() {
			p.Table.Cells = append(p.Table.Cells, Cell{Window: window, Fault: column})
		}
	}
	chooser := newChooser(subject)
	calls := make([][]call, len(baselines))
	for i, baseline := range baselines {
		calls[i] = callsOf(baseline.Journal, baseline.Sites)
		chooser.notePolls(calls[i], baseline.Spans)
		p.noteUsual(calls[i], baseline.Situations)
	}
	for i := range baselines {
		p.baseline = &baselines[i]
		p.trial = Trial{Scene: p.baseline.Name}
		p.withoutFaults()
		for _, span := range p.baseline.Spans {
			if span.Shape != Idle && !span.Later {
				p.span = span
				p.inSpan(chooser.choose(span, calls[i]), calls[i])
			}
		}
	}
	if subject.CrashIn != "" {
		p.inRecovery(recovery)
	}
	sampleStart(p.Plans)
	return p
}

func (p *Planner) noteUsual(calls []call, situations []history.Situation) {
	for _, c := range calls {
		p.usualCalls[c.key] = true
		if c.Verb == "dial" && p.subject.isWorker(c.Process) && !slices.Contains(p.subject.ReplicasOf(c.Process), c.Peer) {
			p.named[c.Peer] = true
		}
	}
	for _, s := range situations {
		p.usualStates[s.State] = true
	}
}

// Unreached names the processes of which no call gets a fault, nor that of a replica.
func (p *Planner) Unreached() []TableClaim {
	var claims []TableClaim
	for _, process := range p.processes {
		reached := slices.ContainsFunc(p.subject.ReplicasOf(process), func(replica string) bool { return p.reached[replica] })
		if reached || p.subject.Unreached == "" || slices.Contains(p.subject.Helpers, process) {
			continue
		}
		needs := p.subject.Unreached
		if p.subject.isWorker(process) {
			needs = "a run without faults that passes, and in which that process makes a call"
		}
		claims = append(claims, TableClaim{Name: "the process " + process, Unchecked: needs})
	}
	return claims
}

// withoutFaults adds the baseline to the first column. If it has failed, each other cell of its
// rows lacks a run.
func (p *Planner) withoutFaults() {
	for _, window := range p.baseline.Windows {
		p.Plans = append(p.Plans, Plan{Trial: p.trial, Cell: p.Table.index(window, noFault), IsLikely: true, Steps: p.baseline.Routes})
		for _, column := range p.subject.columns() {
			if column == noFault || p.baseline.Failed {
				p.Table.Cell(window, column).Plans++
			}
		}
	}
}

// inSpan adds the plans of a span. all lists every call of its scene.
func (p *Planner) inSpan(chosen, all []call) {
	for _, c := range chosen {
		p.reached[c.Process] = true
		if c.IsEmbedded() {
			p.atEmbedded(c)
		}
	}
	chosen = withoutEmbedded(chosen)
	all = withoutEmbedded(all)
	switch {
	case p.span.Effort == OnlyLatency:
		p.addLatency()
		return
	case p.span.Effort == FewCalls:
		for _, c := range chosen {
			p.atCallAlone(c)
		}
	case p.span.Repeats:
		for _, c := range chosen {
			p.atRepeatedCall(c)
		}
		return
	case p.span.Shape == Starting:
		p.atStart(chosen, all)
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
		if p.span.Window == p.subject.OutageIn {
			p.longOutages(all)
		}
		p.skewClocks()
		p.addLatency()
	}
	p.dropNotifications()
	p.begun[p.span.Window] = true
}

// atStart makes each step of a start fail, and outlast its timeout. The other faults hit only its
// first and its last step.
func (p *Planner) atStart(calls, all []call) {
	for i, c := range calls {
		if i == 0 || i == len(calls)-1 {
			p.atCall(c)
		}
		p.add(stall, c.Site, faults.Stall, faults.Before, p.subject.Rules.Outage())
		if p.span.Effort == EveryStep && c.MayChange() {
			p.add(crash, c.Site, faults.Crash, faults.Unanswered, restartDelay)
		}
		p.add(lostRequest, c.Site, faults.LoseCall, faults.Before, 0)
	}
	// A loop may treat each of its turns in another way.
	steps := slices.DeleteFunc(slices.Clone(all), func(c call) bool {
		return len(calls) == 0 || c.Process != p.span.Process || c.Event < calls[0].Event || c.Time-calls[0].Time >= burst
	})
	for _, c := range steps[:min(len(steps), maxStartingSteps)] {
		if slices.ContainsFunc(calls, func(chosen call) bool { return chosen.key == c.key }) {
			p.add(lostRequest, c.Site, faults.LoseCall, faults.Before, 0)
		}
	}
}

// withoutCalls covers a window whose state is only in memory, as that of a retry may be.
func (p *Planner) withoutCalls() {
	if p.span.Shape == Trailing && p.span.To.Time-p.span.From.Time > burst {
		p.atTime(p.span.From.Time + burst)
	}
}

// failOverAtAnyCall also reaches a span whose own process makes no call.
func (p *Planner) failOverAtAnyCall(all []call) {
	if i := slices.IndexFunc(all, p.span.contains); i >= 0 && !all[i].Of(faultspec.Network) {
		p.failOver(all[i])
	}
}

func (p *Planner) add(column string, s search.Site, kind faults.Kind, position faults.Position, span time.Duration) {
	fault := s.Fault(kind, position)
	fault.Span = span
	p.addFault(column, s, fault)
}

func (p *Planner) addFault(column string, s search.Site, fault faults.Fault) {
	p.addFaults(column, []search.Site{s}, []faults.Fault{fault})
}

// addFaults adds one plan, whose faults are at the sites.
func (p *Planner) addFaults(column string, sites []search.Site, all []faults.Fault) {
	plan := Plan{
		Trial: p.trial.with(all...), Cell: p.Table.index(p.span.Window, column),
		IsLikely: p.isLikely(column, sites[0], all[0]), Steps: p.stepsAt(sites[0]), call: p.callAt(sites[0]),
	}
	cell := &p.Table.Cells[plan.Cell]
	for i, fault := range all {
		if p.isUnclaimed(column) || !p.Permits(fault, sites[i]) {
			cell.Excluded = true
			return
		}
	}
	if id := (planID{plan.Cell, plan.Key()}); !p.planned[id] {
		p.planned[id] = true
		cell.Plans++
		p.Plans = append(p.Plans, plan)
	}
}

// callAt returns Plan.call. Only the findings of an application need it.
func (p *Planner) callAt(s search.Site) callKey {
	isOfScene := p.subject.compares() && p.trial.Scene != Generated
	if !isOfScene || !s.Call || s.Of(faultspec.Network, faultspec.Files) {
		return callKey{}
	}
	return callKeyOf(p.baseline.Journal, s)
}

// isUnclaimed reports whether a correct application may rely on never meeting a fault.
func (p *Planner) isUnclaimed(column string) bool {
	return column == hang && p.subject.compares() && p.subject.Rules.CallTimeout == 0
}

// ofProcess adds the faults that hit a whole process.
func (p *Planner) ofProcess(s search.Site, position faults.Position) {
	p.add(crash, s, faults.Crash, position, restartDelay)
	if len(p.subject.ReplicasOf(s.Process)) > 1 && !p.named[s.Process] { // or else the run cannot go on
		p.add(noRestart, s, faults.Crash, position, 0)
	}
	p.add(sigterm, s, faults.Terminate, position, GracePeriod)
	p.add(freeze, s, faults.Freeze, position, p.subject.Rules.Outage())
	p.add(partition, s, faults.Partition, position, p.subject.Rules.Outage())
}

func (p *Planner) atTime(at time.Duration) {
	s := timeSite(p.span.Process, at)
	p.ofProcess(s, faults.Before)
	for _, process := range p.processes {
		if p.subject.isServer(process) {
			p.add(failover, timeSite(process, at), faults.Crash, faults.Before, restartDelay)
			// A client may reconnect at once, but not after it has waited in vain for a while.
			p.add(failover, timeSite(process, at), faults.Crash, faults.Before, p.subject.Rules.Outage())
		}
	}
}

func timeSite(process string, at time.Duration) search.Site {
	at = at.Round(time.Millisecond)
	return injection.SiteAt(search.Visit{Process: process, Point: faultspec.TimePoint(at), Occurrence: 1}, at)
}

// position hits a leading call once it has taken effect, and any other before it does. Those are
// the moments at which the process and its server disagree.
func (p *Planner) position() faults.Position {
	if p.span.Shape == Leading || p.span.Shape == Serving || p.span.Shape == Working {
		return faults.Unanswered
	}
	return faults.Before
}

func (p *Planner) atCall(c call) {
	p.faulted[c.key] = true
	if p.subject.isServer(c.Process) {
		p.atPacketOfServer(c.Site)
		return
	}
	if p.span.Shape != During {
		p.ofProcess(c.Site, p.position())
	}
	p.atCallAlone(c)
	if p.span.Effort == Racing && !c.Of(faultspec.Network) {
		p.add(stall, c.Site, faults.Stall, faults.Unanswered, history.BriefStall)
	}
	if c.Event > p.span.From.Event {
		p.add(hang, c.Site, faults.Stall, faults.Before, faults.Forever)
		p.lateCommand(c)
	}
	p.failOver(c)
	p.largeAtCall(c)
	p.storeRaces(c)
}

// atRepeatedCall looks only for what another state of the data changes about a known call.
func (p *Planner) atRepeatedCall(c call) {
	switch {
	case c.Of(faultspec.Network):
	case !p.enlarged[c.key]:
		p.atCall(c)
	case p.span.Effort == Racing:
		p.add(stall, c.Site, faults.Stall, faults.Unanswered, history.BriefStall)
		p.storeRaces(c)
		if p.span.Batches && c.MayChange() {
			p.add(crash, c.Site, faults.Crash, faults.Unanswered, restartDelay)
		}
	default:
		p.add(lostRequest, c.Site, faults.LoseCall, faults.Before, 0)
	}
}

// atCallAlone adds the faults that delay or lose one call.
func (p *Planner) atCallAlone(c call) {
	if p.subject.isServer(c.Process) {
		p.add(lostReply, c.Site, faults.LoseCall, faults.Before, 0)
		return
	}
	position := p.position()
	if c.Of(faultspec.Network) { // a packet has no reply to delay
		position = faults.Before
	}
	p.add(stall, c.Site, faults.Stall, position, p.subject.Rules.Outage())
	if c.Event > p.span.From.Event {
		p.add(lostRequest, c.Site, faults.LoseCall, faults.Before, 0)
	}
	p.add(lostReply, c.Site, faults.LoseReply, faults.Unanswered, 0)
}

// lateCommand lets a write of MongoDB arrive after its client has given up. There, a stall loses
// the request instead.
func (p *Planner) lateCommand(c call) {
	if c.Of(faultspec.Mongo) && c.Has(operation.Writes) {
		entry, _ := faults.Lookup(faults.LateCommand)
		p.add(stall, c.Site, faults.LateCommand, faults.Before, min(entry.Most, p.subject.Rules.Recovery-history.JustAfter))
	}
}

// failOver adds the failure of the server that a call goes to.
func (p *Planner) failOver(c call) {
	if kind := c.Backend.Store().Failover; kind != "" {
		p.add(failover, c.Site, faults.Kind(kind), faults.After, 0)
	}
	switch c.Backend {
	case faultspec.Mongo, faultspec.Engine:
		p.add(failover, c.Site, faults.Failover, faults.Unanswered, electionTime)
	case faultspec.Network:
		if strings.HasPrefix(c.Point, simos.PointSend) && slices.Contains(p.processes, c.Peer) && p.subject.isServer(c.Peer) {
			p.add(failover, receipt(c.Site), faults.Crash, faults.After, restartDelay)
		}
	}
}

// atPacketOfServer covers a broker that pushes its work, for which a worker makes no call.
func (p *Planner) atPacketOfServer(s search.Site) {
	if !strings.HasPrefix(s.Point, simos.PointSend) {
		return
	}
	if p.span.Shape == Leading {
		p.ofProcess(receipt(s), faults.Before)
		p.add(stall, s, faults.Stall, faults.Before, p.subject.Rules.Outage())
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
func (p *Planner) skewClocks() {
	processes := []string{p.span.Process}
	if p.span.Shape == During {
		processes = p.subject.workers()
	}
	for _, process := range processes {
		for _, offset := range []time.Duration{p.ClockSkew, -p.ClockSkew} {
			p.add(skew, timeSite(process, p.onset()), faults.SetClock, faults.Before, offset)
		}
	}
}

func (p *Planner) addLatency() {
	if p.subject.Rules.Latency > 0 {
		p.add(latency, timeSite(p.span.Process, p.onset()), faults.Latency, faults.Before, p.subject.Rules.Latency)
	}
}

// onset is when a fault begins that lasts for the rest of the run.
func (p *Planner) onset() time.Duration {
	if p.span.Shape == During {
		return p.span.From.Time + IntoSpan
	}
	return max(time.Millisecond, p.span.From.Time-time.Millisecond)
}

// dropNotifications covers both the change events of MongoDB and the messages of the other stores.
func (p *Planner) dropNotifications() {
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
func (p *Planner) dropFirst(kind faults.Kind, notifications []journal.Push) {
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
func (p *Planner) drop(kind faults.Kind, occurrence int) {
	fault := faults.Fault{Kind: kind, Process: faults.AnyProcess, Occurrence: occurrence, Count: 2}
	p.addFault(notification, search.Site{}, fault)
}
