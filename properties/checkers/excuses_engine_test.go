package checkers_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The bounds of the engine's excuses. Processes 1 and 2 are the workers.

func other(worker int) int { return 3 - worker }

// lateEvent has its second event handled long after the start, so that a cause can precede it.
var lateEvent = scenarios.Workload{
	Replicas: 2, LockTimeout: lease, PollInterval: 10 * time.Second, CloseAt: 10 * time.Minute,
	Topics: []scenarios.TopicLoad{{
		Options: engine.SubscribeOptions{Unordered: true, Delivery: engine.AtMostOnce},
		Events:  2, Pause: 5 * time.Minute, Do: scenarios.Work{Later: 2 * time.Minute, Stubborn: true},
	}},
}

// neverSends is an engine that believes in a command that it never sent.
func neverSends(point store.Point) scenarios.Bug {
	return (&mutants.Mutant{Swallow: func(c store.Command) (store.Reply, bool) {
		return store.Reply{Matched: 1, Modified: 1}, c.Point == point
	}}).Bug()
}

// reapedLease returns the holder and the end of the last lease that was reaped.
func reapedLease(j *journal.Journal) (holder int, expiry time.Duration) {
	properties.Fold(j, func(s *properties.State, _ *journal.Event) {
		if c := s.Attempt; c != nil && c.Before != nil && c.Before.Status == "pending" && c.After.Code == "worker_lost" {
			holder, expiry = s.Claimer(c.Before.Token).Process, c.Before.LockedUntil
		}
	})
	return holder, expiry
}

// around returns the causes just outside a bound: too early, and in the other worker.
func around(cause func(time.Duration, int) edit, earliest time.Duration, worker int) edits {
	return edits{cause(earliest-tick, worker), cause(earliest, other(worker))}
}

func stallOf(end time.Duration, process int) edit { return stall(end, process) }

// from is the bound of a cause that must touch the worker, and end no earlier than the given time.
func from(id, reason string, run *journal.Journal, violation string, earliest time.Duration, worker int) bound {
	cause := partition
	if reason != "fault" {
		cause = stallOf
	}
	return bound{id, reason, run, violation, edits{cause(earliest, worker)}, around(cause, earliest, worker)}
}

func lostLeaseBounds(t *testing.T) []bound {
	run := recorded(t, lateEvent, neverSends(protocol.AttemptHeartbeat))
	holder, expiry := reapedLease(run)
	renewed, recovery := expiry-lease, lease+slack+500*time.Millisecond
	freeze := func(process int) edit { return event(journal.ProcessFrozen, process, renewed, &journal.Pause{}) }
	reaped := violationIn(t, run, "I3", "cancelled before").Time
	clockBack := func(at time.Duration) edit {
		return fault(1, at, faults.Fault{Kind: faults.ClockBack, Span: time.Minute})
	}
	lostCall := func(at time.Duration, process int) edit {
		return fault(process, at, faults.Fault{Kind: faults.LoseCall})
	}
	outage := func(span, end time.Duration, process int) edit {
		return fault(process, end-span, faults.Fault{Kind: faults.Partition, Span: span})
	}
	return []bound{
		{"I3", "stall", run, "cancelled before", edits{
			stall(renewed, holder), stall(renewed), stall(expiry, holder),
			all(inexact, stall(renewed-recovery)),
			all(inexact, longStall(expiry+slack, expiry+time.Minute)), // journaled after its consequence
		}, edits{
			stall(renewed-tick, holder), stall(renewed, other(holder)), stall(expiry+2*tick, holder),
			all(inexact, stall(renewed-recovery-tick)),
			all(inexact, longStall(expiry+slack+tick, expiry+time.Minute)),
		}},
		{"I3", "freeze", run, "cancelled before", edits{freeze(holder)}, edits{
			freeze(other(holder)), all(freeze(holder), event(journal.ProcessThawed, holder, expiry-tick, nil)),
		}},
		{"I3", "clock ahead", run, "cancelled before", edits{clockBack(reaped - faults.ClockBackAfter)},
			edits{clockBack(reaped - faults.ClockBackAfter - tick), clockBack(reaped + tick)}},
		from("I14", "stall", run, "saw worker_lost", expiry-2*lease, holder),
		{"I14", "fault", run, "saw worker_lost", edits{
			outage(lease/3, expiry-lease, holder), all(lostCall(expiry-lease, holder), lostCall(expiry, holder)),
		}, edits{
			outage(lease/3-tick, expiry, holder), outage(lease/3, expiry-lease-tick, holder), outage(lease, expiry, other(holder)),
			lostCall(expiry, holder), all(lostCall(expiry-lease-tick, holder), lostCall(expiry, holder)),
			all(lostCall(expiry, other(holder)), lostCall(expiry, holder)),
		}},
		from("I18", "stall", edited(run, without(journal.ErrorReported)), "was discarded", lateEvent.CloseAt-3*lease, holder),
	}
}

func lateStartBounds(t *testing.T) []bound {
	run := recorded(t, scenarios.Workload{Replicas: 2, LockTimeout: lease}, scenarios.Bug{}, faults.Fault{
		Kind: faults.Freeze, Process: faults.AnyProcess, Point: protocol.HandlerStart,
		Position: faults.Before, Occurrence: 1, Span: 70 * time.Second,
	})
	thaw := eventsOf(t, run, journal.ProcessThawed)[0]
	thawed := all(inexact, retimed(thaw, thaw.Time-slack-tick))
	recovered := thaw.Time - lease - slack - 500*time.Millisecond // the last is a driver's time to reconnect
	setBackAt := func(at time.Duration) edits {
		return edits{fault(1, at-faults.ClockBackAfter, faults.Fault{Kind: faults.ClockBack, Span: time.Second})}
	}
	return []bound{{
		"I3", "clock ahead", run, "without holding its lease", setBackAt(thaw.Time - lease), setBackAt(thaw.Time - lease - tick),
	}, {
		"I11", "clock ahead", run, "no redelivery", setBackAt(thaw.Time - lease), setBackAt(thaw.Time - lease - tick),
	}, {
		"I3", "freeze", run, "without holding its lease", edits{all(inexact, retimed(thaw, thaw.Time-slack))},
		edits{unedited, all(inexact, retimed(thaw, thaw.Time-slack-tick))},
	}, {
		"I3", "stall", run, "without holding its lease", edits{all(thawed, stall(recovered))},
		edits{stall(thaw.Time), all(thawed, stall(recovered-tick))},
	}}
}

func errorBounds(t *testing.T) []bound {
	const at = 4 * time.Minute // when the workers are idle
	healthy := recorded(t, lateEvent, scenarios.Bug{})
	reported := edited(healthy, event(journal.ErrorReported, 1, at, &journal.Problem{Error: "oops"}))
	failed := edited(healthy, event(journal.Published, 1, at, &journal.Publication{Error: "oops"}))
	first := eventsOf(t, healthy, journal.HandlerStarted)[0]
	denied := edited(healthy, event(journal.ErrorReported, first.Process, at, &journal.Problem{Error: fmt.Sprintf(
		"attempt 1 of delivery %s: its success was fenced out: %v", first.Data.(*journal.Attempt).Delivery, engine.ErrLeaseLost,
	)}))
	return []bound{
		from("I14", "stall", reported, "no error without a fault", at-2*lease, 1),
		{"I14", "fault", reported, "no error without a fault", edits{partition(at, 1)}, edits{partition(at, 2), partition(at+tick, 1)}},
		{"I14", "inexact times", denied, "success is recorded", edits{inexact}, edits{stall(at)}},
		{"I14", "fault", denied, "success is recorded",
			edits{fault(1, at, faults.Fault{Kind: faults.Failover}), fault(1, at, faults.Fault{Kind: faults.Unlock})},
			edits{partition(at, first.Process), fault(1, at+tick, faults.Fault{Kind: faults.Failover})}},
		from("I17", "stall", failed, "succeed without a fault", at-2*lease, 1),
		from("I17", "fault", failed, "succeed without a fault", at-lease, 1),
		{"I17", "inexact times", failed, "succeed without a fault", edits{inexact}, edits{unedited}},
	}
}

func closingBounds(t *testing.T) []bound {
	slowClose := func(j *journal.Journal, by time.Duration) *journal.Journal {
		closes := eventsOf(t, j, journal.ProcessClosed)
		closed := closes[slices.IndexFunc(closes, func(e journal.Event) bool { return e.Process == 1 })]
		return edited(j, retimed(closed, closed.Time+by))
	}
	healthy := recorded(t, lateEvent, scenarios.Bug{})
	slow := slowClose(healthy, 2*time.Second)
	start := eventsOf(t, healthy, journal.HandlerStarted)[1]
	started, before := start.Data.(*journal.Attempt), start.Time-time.Second
	left := event(journal.Unsubscribed, start.Process, before, &journal.Subscription{Group: started.Group, Topic: started.Topic})
	closed := edited(healthy, event(journal.ProcessClosing, start.Process, before, nil))
	thaw := func(at time.Duration, process int) edit { return event(journal.ProcessThawed, process, at, nil) }
	const rollAt = 2 * time.Minute
	impatient := recorded(t, scenarios.Workload{
		Replicas: 2, Workers: 1, LockTimeout: lease, RollAt: rollAt, Patience: time.Second,
		PublishAt: rollAt - 20*time.Second, Topics: []scenarios.TopicLoad{{
			Events: 2, Options: engine.SubscribeOptions{Unordered: true}, Do: scenarios.Work{Time: time.Minute},
		}},
	}, scenarios.Bug{})
	return []bound{
		from("I13", "stall", slow, "close promptly", lateEvent.CloseAt, 1),
		from("I13", "fault", slow, "close promptly", lateEvent.CloseAt-2*lease, 1),
		from("I13", "stall", edited(healthy, left), "after unsubscribing", before, start.Process),
		{"I13", "freeze", closed, "no new work after Close", edits{thaw(before, start.Process)},
			around(thaw, before, start.Process)},
		{"I13", "inexact times", closed, "no new work after Close", edits{inexact}, edits{unedited}},
		from("I13", "stall", slowClose(impatient, time.Minute), "wait longer", rollAt-2*lease, 1),
	}
}

func releaseBounds(t *testing.T) []bound {
	kept := mutantRun(t, "claim-kept")
	holder, expiry := reapedLease(kept)
	closed := recorded(t, scenarios.Workload{}, neverSends(protocol.OrderRelease))
	return []bound{
		from("I16", "stall", kept, "saw it expire", expiry-lease/2, holder),
		from("I16", "fault", kept, "saw it expire", expiry-lease/2, holder),
		{"I16", "inexact times", closed, "held after Close", edits{inexact}, edits{unedited}},
	}
}

// A round of a chaos run begins with the leases of the last one, whose holders may have crashed.
func TestALeaseFromBeforeTheJournalIsNotJudgedByItsExpiry(t *testing.T) {
	kept := mutantRun(t, "claim-kept")
	holder, expiry := reapedLease(kept)
	for begins, judged := range map[time.Duration]bool{expiry - lease: true, expiry - lease + tick: false} {
		run := edited(kept, event(journal.ProcessStarted, holder, begins, &journal.Life{Number: 1}))
		blamed := func(v properties.Violation) bool { return strings.HasPrefix(v.String(), "I16 ") }
		if slices.ContainsFunc(properties.Violations(run), blamed) != judged {
			t.Errorf("a journal from %v on, and an expiry at %v: want judged %t", begins, expiry, judged)
		}
	}
}

// storedEvents returns the writes that store events.
func storedEvents(t *testing.T, j *journal.Journal) []journal.Event {
	return slices.DeleteFunc(eventsOf(t, j, journal.Wrote), func(e journal.Event) bool {
		write := e.Data.(*journal.Write)
		return write.Point != string(protocol.Publish) || !strings.HasSuffix(write.Collection, ".events")
	})
}

func progressBounds(t *testing.T) []bound {
	healthy := recorded(t, lateEvent, scenarios.Bug{})
	run := edited(healthy, retimed(storedEvents(t, healthy)[1], time.Minute),
		fault(1, time.Minute, faults.Fault{Kind: faults.SlowDatabase, Span: tick}))
	found := violationIn(t, run, "I19", "saw none").Time
	earliest := found - (2*lateEvent.PollInterval + protocol.MaxDiscoveryDelay + 40*tick) - lease
	return []bound{
		{"I19", "stall", run, "saw none", edits{stall(earliest, 1), stall(earliest, 2)}, edits{stall(earliest - tick)}},
		{"I19", "fault", run, "saw none", edits{partition(found, 1)}, edits{partition(found+tick, 1)}},
	}
}

func orderBounds(t *testing.T) []bound {
	const published = time.Second
	const late = published + protocol.VisibilitySeconds*time.Second
	w := scenarios.Workload{
		PublishAt: published, JoinAt: 20 * time.Second, PollInterval: 10 * time.Second, StayFor: 10 * time.Minute,
		Topics: []scenarios.TopicLoad{{Events: 2, Pause: time.Second, Do: scenarios.Work{Time: time.Second}}},
	}
	overtaken := func(j *journal.Journal) *journal.Journal {
		starts := eventsOf(t, j, journal.HandlerStarted)
		return edited(j, copied(starts[1], starts[0].Time+tick))
	}
	sequenced := recorded(t, w, scenarios.Bug{})
	first := storedEvents(t, sequenced)[0]
	w.LegacyPublishers = 1
	tornScan := func(end time.Duration, point store.Point) edit {
		return fault(1, published/2, faults.Fault{Kind: faults.TornFind, Point: string(point), Span: end - published/2})
	}
	// An event that no Publish returned, and that nobody delivers.
	write, ghost := *first.Data.(*journal.Write), first
	write.Key, ghost.Data, ghost.Task, ghost.Time = "ghost", &write, 0, late-tick
	forgotten := edited(sequenced, copied(ghost, ghost.Time))
	ghost = storedEvents(t, forgotten)[2]
	return []bound{
		{"I7", "late event", overtaken(sequenced), "wait for the earlier",
			edits{retimed(first, late)}, edits{retimed(first, late-tick)}},
		{"I7", "legacy scan", overtaken(recorded(t, w, scenarios.Bug{})), "wait for the earlier",
			edits{tornScan(published, protocol.DiscoveryLegacy)},
			edits{tornScan(published-tick, protocol.DiscoveryLegacy), tornScan(published, protocol.ReconcileScan)}},
		{"I1", "late event", forgotten, "saw no delivery by then",
			edits{retimed(ghost, published+protocol.AuditWindow)},
			edits{retimed(ghost, late), retimed(ghost, published+protocol.AuditWindow-tick)}},
		{"I8", "late event", forgotten, "saw it pending", edits{retimed(ghost, late)}, edits{unedited}},
	}
}

// healthBounds takes a run in which Health misses a blocked key, and lets a fault explain that.
func healthBounds(t *testing.T) []bound {
	blocked := scenarios.Workload{
		HealthEvery: 2 * time.Minute, CloseAt: 3 * time.Minute, RunUntil: 3 * time.Minute,
		Topics: []scenarios.TopicLoad{{Do: scenarios.Work{FailUntil: time.Hour}}},
	}
	var call journal.Event
	silenced := edited(recorded(t, blocked, scenarios.Bug{}), func(j *journal.Journal) {
		for i, e := range j.Events {
			if remark, ok := e.Data.(*journal.Remark); ok && remark.Text == protocol.HealthNames {
				j.Events[i].Data, call = &journal.Remark{Text: remark.Text}, e
			}
		}
	})
	lag := func(until time.Duration) edit {
		return event(journal.FaultStruck, call.Process, until-time.Second, &journal.Fault{Kind: faults.Lag, Span: time.Second})
	}
	return []bound{{"I20", "fault", silenced, "expected Health to name", edits{lag(call.Time)}, edits{lag(call.Time - tick)}}}
}
