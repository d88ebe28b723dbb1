package chaos

// I13 needs to know when Close returns, which a service does not report. This check judges a
// service's shutdown by its result: SIGTERM alone must not cost a running handler its lease.

import (
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/sim"
)

// attemptID identifies an attempt.
type attemptID struct {
	delivery string
	number   int64
}

type closingChecker struct {
	reports.Check
	draining  map[attemptID]int     // handlers that ran at a SIGTERM, with their process
	disturbed map[int]time.Duration // by process: when its last fault ended
}

// everyProcess is the key in disturbed for a fault of the database.
const everyProcess = 0

func closingCheck(j *journal.Journal) reports.Check {
	c := &closingChecker{draining: map[attemptID]int{}, disturbed: map[int]time.Duration{}}
	c.Check = reports.Check{
		Name: "closing", Exercise: &properties.Exercise{},
		Statement: "After SIGTERM a worker keeps the leases of its running handlers until it has " +
			"finished or released them, and then exits.",
	}
	properties.Fold(j, c.observe)
	c.Exercise.Status = properties.StatusOf(len(c.Violations) > 0, c.Exercise.Checked, c.Exercise.Excused)
	return c.Check
}

func (c *closingChecker) observe(s *properties.State, event *journal.Event) {
	switch event.Kind {
	case journal.FaultStruck:
		c.noteFault(event, event.Data.(*journal.Fault))
	case journal.ProcessClosing:
		for _, h := range s.Handlers {
			if h.Process == event.Process && !h.Ended {
				c.draining[attemptID{h.DeliveryID, h.Number}] = h.Process
				c.Exercise.Checked++
			}
		}
	case journal.Wrote:
		isReap := event.Data.(*journal.Write).Point == string(protocol.Reap)
		if isReap && s.Attempt != nil && s.Attempt.After.Code == engine.CodeWorkerLost {
			c.checkReap(s, event, s.Attempt.After)
		}
	case journal.RunEnded:
		if s.Ended == sim.EndedCloseLimit {
			c.violate(event, "expected every process to exit after SIGTERM; saw one that had to be killed")
		}
	}
}

func (c *closingChecker) noteFault(event *journal.Event, fault *journal.Fault) {
	process := event.Process
	switch fault.Kind {
	case history.Restart:
		return
	case faults.Failover:
		process = everyProcess
	}
	c.disturbed[process] = max(c.disturbed[process], event.Time+fault.Span)
}

func (c *closingChecker) checkReap(s *properties.State, event *journal.Event, lost *properties.Attempt) {
	process, ok := c.draining[attemptID{lost.DeliveryID, lost.Number}]
	if !ok {
		return
	}
	lease := lost.LockedUntil - lost.HeartbeatAt
	since := lost.HeartbeatAt - lease
	lastFault := max(c.disturbed[process], c.disturbed[everyProcess])
	if (lastFault > 0 && lastFault >= since) || stallTime(s.Journal, since, lost.LockedUntil) > lease/2 {
		c.Exercise.Checked--
		c.Exercise.Excused++
		c.Exercise.Excuses = []string{"fault or stall"}
		return
	}
	c.violate(event, fmt.Sprintf("expected %s to keep the lease of attempt %d of delivery %s, whose handler ran at SIGTERM; "+
		"saw the attempt become worker_lost", s.Journal.ProcessName(process), lost.Number, lost.DeliveryID))
}

func (c *closingChecker) violate(event *journal.Event, what string) {
	c.Violations = append(c.Violations, reports.Violation{What: what, Step: event.Step, Time: event.Time})
}

// stallTime sums the stalls of the machine or the database that touch an interval.
func stallTime(j *journal.Journal, from, to time.Duration) (sum time.Duration) {
	for _, event := range j.Events {
		stall, ok := event.Data.(*journal.Advance)
		if ok && event.Time >= from && event.Time-stall.Span <= to {
			sum += stall.Span
		}
	}
	return sum
}
