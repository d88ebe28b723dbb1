package invariant

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// What a run's faults allow. Each fault becomes a disturbance: of whom, how grave, and until when.
// The rules and numbers are the manual's, and none follows from the engine's code. No invariant
// names a kind of fault to excuse something; it asks one of the questions below.

// harm is how grave a disturbance is.
type harm int

const (
	// harmless faults allow nothing: no wall clock but the database's decides, and a TTL is not
	// timed.
	harmless harm = iota
	// lateNotice allows the wait for a poll, and an error of the change stream.
	lateNotice
	// missingData allows errors and delays, since a document or an index is gone, or a guard's
	// store has failed over. It costs no lease.
	missingData
	// oneCall is a call that is lost, refused or silent. It allows that call's error and delay.
	oneCall
	// outage is a time in which the process cannot work, or cannot reach the database.
	outage
	// lostLeases ends or removes leases, however short it is.
	lostLeases
)

// harms has the faults that are less grave than lostLeases.
var harms = map[faults.Kind]harm{
	faults.SetClock: harmless, faults.TTLPass: harmless, faults.TTLPause: harmless, faults.ClusterTimeJump: harmless,
	faults.Drift: harmless, faults.RouterClock: harmless,

	faults.Drop: lateNotice, faults.Delay: lateNotice, faults.Duplicate: lateNotice, faults.FailWatch: lateNotice,
	faults.LoseHistory: lateNotice,

	faults.Delete: missingData, faults.DropIndex: missingData,
	faults.RedisFailover: missingData, faults.PostgresFailover: missingData, // the guards have their own leases

	faults.LoseCall: oneCall, faults.LoseReply: oneCall, faults.Stall: oneCall, faults.Conflict: oneCall,
	faults.PartialBatch: oneCall, faults.LateCommand: oneCall, faults.VisibilityGap: oneCall, faults.Stale: oneCall,

	faults.Freeze: outage, faults.Partition: outage, faults.Refuse: outage, faults.Failover: outage, faults.Lag: outage,
	faults.Rollback: outage, faults.SlowDatabase: outage, faults.Overload: outage,
	faults.TornFind: outage, faults.TornUpsert: outage, // the simulated server holds the caller
}

// ofEveryProcess are the faults of the database and of its documents.
var ofEveryProcess = []faults.Kind{
	faults.Refuse, faults.Failover, faults.Lag, faults.Rollback, faults.DeleteSubscriptions, faults.Unlock, faults.ClockBack,
	faults.DropIndex, faults.Delete, faults.RedisFailover, faults.PostgresFailover,
}

const allProcesses = -1

// disturbance is one fault, or something that acts like one, such as a Close that gives up.
type disturbance struct {
	process     int // or allProcesses
	harm        harm
	from, until time.Duration
	kind        faults.Kind // empty if it only acts like a fault
	isWait      bool        // for the locks of a transaction; nothing has failed
}

func (d disturbance) touches(process int) bool {
	return d.process == process || d.process == allProcesses || process == allProcesses
}

// allowances is plain data about the faults so far.
type allowances struct {
	disturbances []disturbance
	noDeadlines  bool // the store cannot give up a silent call, so that is an outage

	jump     time.Duration         // the largest jump of cluster time
	jumpedTo time.Duration         // until when the seconds of cluster time stand still
	deposed  time.Duration         // until when a client may mistake a former primary for the primary
	drift    map[int]time.Duration // the most that a process's clocks gain or lose in an hour
	ahead    []clockStep
	setBack  time.Duration // the sum of their spans
}

// clockStep is a time in which the database's clock is ahead, and after which it is set back.
type clockStep struct{ from, until, by time.Duration }

func (s *State) faultInjected(event *journal.Event, fault *journal.Fault) {
	d := disturbance{process: event.Process, harm: lostLeases, from: event.Time, until: event.Time + fault.Span, kind: fault.Kind}
	if known, ok := harms[fault.Kind]; ok {
		d.harm = known
	}
	if slices.Contains(ofEveryProcess, fault.Kind) {
		d.process = allProcesses
	}
	switch span := fault.Span; fault.Kind {
	case faults.Rollback:
		d.until += span // the election, and then the time until every client notices
	case faults.SlowDatabase:
		d.until += faults.SlowSpans * span
	case faults.RouterClock: // another process's router can be skewed as far in the other direction
		s.tolerate(min(2*span.Abs(), maxRouterSkew))
	case faults.Drift:
		s.drift[event.Process] = max(s.drift[event.Process], span.Abs())
	case faults.ClockBack:
		d.until = d.from + faults.ClockBackAfter
		s.ahead = append(s.ahead, clockStep{d.from, d.until, span})
		s.setBack += span
		s.jump, s.jumpedTo = max(s.jump, span), max(s.jumpedTo, d.until+span)
	case faults.ClusterTimeJump:
		s.jump, s.jumpedTo = max(s.jump, span), max(s.jumpedTo, event.Time+span)
	}
	if d.harm == harmless {
		return
	}
	if d.harm == oneCall && s.noDeadlines && d.until > d.from {
		d.harm = outage
	}
	// A fault while a former primary is still trusted can delay its reply.
	if fault.Kind == faults.Failover || fault.Kind == faults.Rollback || event.Time <= s.deposed {
		s.deposed = max(s.deposed, d.until)
	}
	s.disturbances = append(s.disturbances, d)
}

// disturb records what acts like a fault of the process now.
func (s *State) disturb(process int, h harm) {
	s.disturbances = append(s.disturbances, disturbance{process: process, harm: h, from: s.Now, until: s.Now})
}

// disturbedUntil returns when the last disturbance of the process has ended or will end, or zero.
func (s *State) disturbedUntil(process int) (until time.Duration) {
	for _, d := range s.disturbances {
		if d.touches(process) {
			until = max(until, d.until)
		}
	}
	return until
}

// faultedSince reports whether a fault has affected the process's calls at or after the given time.
func (s *State) faultedSince(process int, t time.Duration) bool {
	return slices.ContainsFunc(s.disturbances, s.affectsCallsSince(process, t))
}

// mayHang reports whether a fault that lasts can be holding up a command of the process now.
func (s *State) mayHang(process int) bool {
	affects := s.affectsCallsSince(process, s.Now)
	return slices.ContainsFunc(s.disturbances, func(d disturbance) bool {
		return affects(d) && d.harm >= oneCall && d.until > d.from
	})
}

// struckSince is faultedSince without the waits for locks, whose ends the journal shows exactly.
func (s *State) struckSince(process int, t time.Duration) bool {
	affects := s.affectsCallsSince(process, t)
	return slices.ContainsFunc(s.disturbances, func(d disturbance) bool { return affects(d) && !d.isWait })
}

func (s *State) affectsCallsSince(process int, t time.Duration) func(disturbance) bool {
	since := s.earliest(min(t, s.Now)) - s.reconnectDelay() // a date of a clock that is ahead can be later
	return func(d disturbance) bool { return d.touches(process) && d.harm > lateNotice && d.until >= since }
}

// databaseFaultedSince is faultedSince for the faults that affect every process.
func (s *State) databaseFaultedSince(t time.Duration) bool {
	return slices.ContainsFunc(s.disturbances, func(d disturbance) bool { return d.process == allProcesses && d.until >= s.earliest(t) })
}

// recentlyFaulted reports whether a fault has affected the process within one of its lock timeouts
// before the given time.
func (s *State) recentlyFaulted(process int, at time.Duration) bool {
	return s.faultedSince(process, at-s.leaseOf(process))
}

// leaseOf returns the longest lock timeout of the process's engines.
func (s *State) leaseOf(process int) (longest time.Duration) {
	for _, e := range s.Engines {
		if e.Process == process {
			longest = max(longest, e.LockTimeout)
		}
	}
	return longest
}

// minSafeLease is the shortest lock timeout with which a silent call is sent again in time.
const minSafeLease = 4 * time.Second

// mayLoseLease reports whether faults can have cost the process a lease that has ended at the given
// time. One call that fails cannot, nor one outage of less than a third of the lock timeout. Two of
// them within one lease can. So can a claim that a fault has delayed until its engine has closed,
// since nobody is left to release it.
func (s *State) mayLoseLease(process int, at time.Duration) bool {
	if !s.exact() {
		return s.recentlyFaulted(process, at)
	}
	at = min(at, s.Now) // a date of a clock that is ahead can be later
	lease, count := s.leaseOf(process), 0
	if s.stallMayCostLease(process, at) {
		count++
	}
	for _, d := range s.disturbances {
		if !d.touches(process) || d.harm < oneCall || d.until < at-lease {
			continue
		}
		count++
		isLong := d.harm == outage && d.until-d.from >= lease/3
		outlastsClose := slices.ContainsFunc(s.enginesOf(process), func(e *Engine) bool { return e.until > 0 && e.until <= d.until })
		if count > 1 || d.harm == lostLeases || isLong || outlastsClose || (lease < minSafeLease && d.until > d.from) {
			return true
		}
	}
	return false
}

// clockIsAhead reports whether the database's clock is ahead of the true time now.
func (s *State) clockIsAhead() bool {
	return slices.ContainsFunc(s.ahead, func(step clockStep) bool { return step.from <= s.Now && s.Now <= step.until })
}

// wasReapedEarly reports whether a clock that was ahead can have ended a handler's attempt within
// the lease that its worker counts on. The worker learns of that only by its next write.
func (s *State) wasReapedEarly(h *Handler) bool {
	isReaped := func(a *Attempt) bool { return a.Number == h.Number && a.Code == "worker_lost" }
	isRecent := func(step clockStep) bool { return step.from <= s.Now && step.until >= s.Now-s.leaseOf(h.Process) }
	return slices.ContainsFunc(s.AttemptsOf(h.DeliveryID), isReaped) && slices.ContainsFunc(s.ahead, isRecent)
}

// errorsSince returns from when on a fault can explain an error that the process gets now. A
// handler that lost its lease causes errors for as long as it runs, and just after.
func (s *State) errorsSince(process int) time.Duration {
	since, lease := s.Now, s.longestLease()
	for _, h := range s.Handlers {
		if h.Process == process && (!h.Ended || h.Returned && h.returnedAt >= s.Now-lease) {
			since = min(since, h.Started)
		}
	}
	return since - 2*lease
}

// lastingDamage has the faults whose damage stays until a process looks, each with the error by
// which that process reports it.
var lastingDamage = map[faults.Kind]string{
	faults.DeleteSubscriptions: "was deleted; it is stored again",
	faults.DropIndex:           "found no such index",
}

// waitsForClaim matches the report of a guard about a claim, whose holder can be any process.
var waitsForClaim = regexp.MustCompile(`event \S+ (waits|is waiting): `)

// faultExplains reports whether a fault can have caused a reported error. since is what
// errorsSince returned at the time of the report.
func (s *State) faultExplains(report *journal.Event, since time.Duration) bool {
	text := report.Data.(*journal.Problem).Error
	isOfAnother := waitsForClaim.MatchString(text)
	return slices.ContainsFunc(s.disturbances, func(d disturbance) bool {
		damage, lasts := lastingDamage[d.kind]
		isCurrent := d.until >= s.earliest(since)-s.reconnectDelay() || (lasts && strings.Contains(text, damage))
		return (d.touches(report.Process) || isOfAnother) && d.from <= s.latest(report.Time) && isCurrent
	})
}

// driftOver returns the most that any clock gains or loses while it measures a span of time.
func (s *State) driftOver(span time.Duration) (most time.Duration) {
	for _, perHour := range s.drift {
		most = max(most, time.Duration(float64(span)*perHour.Hours()/(1-perHour.Hours())))
	}
	return most
}

// timerMayEndEarly reports whether an attempt of the delivery has waited for a timer while a
// clock drifts. The timer then ends before the attempt is due, and a poll has to find that.
func (s *State) timerMayEndEarly(d *Delivery) bool {
	if d == nil || len(s.drift) == 0 {
		return false
	}
	return slices.ContainsFunc(s.AttemptsOf(d.ID), func(a *Attempt) bool { return a.Due > a.CreatedAt })
}

// dateErrorOf returns by how much the dates that a publisher gives an event can be wrong. It
// extrapolates the server's time by its own clock, which may drift, and a fault can delay the reply
// with that time or the write.
func (s *State) dateErrorOf(event *Event) time.Duration {
	var sum time.Duration
	for _, d := range s.disturbances {
		if d.touches(event.author.Process) && d.from <= event.Stored {
			sum += d.until - d.from
		}
	}
	return sum + time.Duration(event.Stored.Hours()*float64(s.drift[event.author.Process]))
}

// misdating are the faults by which a write can become visible long after its date, or have a date
// that the clock has left behind.
var misdating = []faults.Kind{
	faults.ClockBack, faults.Lag, faults.Rollback, faults.Failover, faults.VisibilityGap, faults.TornUpsert, faults.TornFind,
}

// scanTime is how much longer a repair may take because stored dates mislead. Only the scan of all
// pending deliveries then finds it, which may have to go round twice, at a delivery for each poll.
func (s *State) scanTime(group string) time.Duration {
	if !slices.ContainsFunc(s.disturbances, func(d disturbance) bool { return slices.Contains(misdating, d.kind) }) {
		return 0
	}
	backlog := 0
	for _, d := range s.Deliveries {
		if d.Group == group {
			backlog++
		}
	}
	return 2 * time.Duration(backlog) * s.paceOf(group).poll
}

// mayMisreadDates reports whether what the process concludes from stored dates can be wrong now: a
// clock was set back or cluster time has jumped, or it may read from a member that lags.
func (s *State) mayMisreadDates(process int) bool {
	return s.setBack > 0 || s.jump > 0 || s.faultedSince(process, s.Now)
}

// undisturbedSince returns from when on a group's work is due in time again: the end of the last
// disturbance of one of its replicas or of the database, or the last action of an operator on it.
// It also reports whether a fault has touched the group at all.
func (s *State) undisturbedSince(group string) (since time.Duration, touched bool) {
	for _, d := range s.disturbances {
		isReplica := func(e *Engine) bool { return e.Group == group && e.Process == d.process }
		if d.process == allProcesses || slices.ContainsFunc(s.Engines, isReplica) {
			since, touched = max(since, d.until), true
		}
	}
	return max(since, s.actedOn[group]), touched
}

// publishedBy returns when the event's publisher was last at work on it. A fault can delay what
// makes the event discoverable, such as a new stamp or the end of a transaction.
func (s *State) publishedBy(event *Event) time.Duration {
	at := max(event.Stored, event.restampedAt)
	if s.late(event) || s.inTransaction[event.ID] {
		at = max(at, event.publishing, s.disturbedUntil(event.author.Process))
	}
	return at
}

// pace is the slowest poll interval and the longest lock timeout among a group's replicas.
type pace struct{ poll, lock time.Duration }

// The options that stand in for those of a worker that does not report its own.
const (
	defaultPollInterval = 3 * time.Second
	defaultLockTimeout  = 30 * time.Second
)

// paceOf leaves out the engines that only publish.
func (s *State) paceOf(group string) pace {
	return s.paceAmong(func(e *Engine) bool { return e.consumesIn(group) })
}

func (s *State) paceAmong(counts func(*Engine) bool) (p pace) {
	for _, e := range s.Engines {
		if counts(e) {
			p.poll = max(p.poll, cmp.Or(e.PollInterval, defaultPollInterval))
			p.lock = max(p.lock, cmp.Or(e.LockTimeout, defaultLockTimeout))
		}
	}
	return p
}

// hasAskedForLoss reports whether a replica of the group has ever had ExpireUnfinished.
func (s *State) hasAskedForLoss(group string) bool {
	return slices.ContainsFunc(s.Engines, func(e *Engine) bool { return e.consumesIn(group) && !e.keepsUnfinished })
}

// asksForLoss reports whether the ExpireUnfinished of one of its replicas still applies to a topic
// of the group. It ends once that replica has left, one without the option has stored the group's
// policy version, and a collector has had the time to remove the TTLs that the first one wrote.
func (s *State) asksForLoss(group, topic string) bool {
	return slices.ContainsFunc(s.Engines, func(e *Engine) bool {
		if !e.consumesIn(group) || e.keepsUnfinished {
			return false
		}
		left, hasLeft := s.leftAt(e)
		subscription := s.SubscriptionOf(group, topic)
		return !hasLeft || subscription == nil || !slices.ContainsFunc(s.enginesOfLife(subscription.versionBy), func(next *Engine) bool {
			at, subscribed := next.subscribedAt[topic]
			return next.Group == group && next.keepsUnfinished && subscribed && s.collectorHadTime(e.Prefix, max(left, at))
		})
	})
}
