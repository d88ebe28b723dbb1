// Package outline reads what one slow run shows about a workload: its steps, the data that each
// touches, and how long its work in the background takes. The other runs are paced and aimed by
// that.
package outline

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/observed"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// Outline is that of one version. The zero value has no steps.
type Outline struct {
	Steps, Reads []Step
	Pauses       []observed.Pause
	hostReplies  []observed.HostReply
	// renumbered and reseeded have the requests of AddRenumbered and of AddReseeded.
	renumbered, reseeded []Step
	// waiting has the steps of AddWaiting.
	waiting []history.Place
}

// Step is one of a run without faults.
type Step struct {
	observed.Step
	// Handling has the calls that its answer waits for, and Background those that follow from it.
	Handling, Background []observed.Call
	// Lag is how long the background may take, with the poll that starts it.
	Lag time.Duration
	// SharesMemory says that its program synchronizes goroutines while it handles the request.
	SharesMemory bool
}

// Of reads an observation that has its calls.
func Of(run *observed.Observation, recovery time.Duration) (o Outline) {
	if !run.IsComplete() {
		return o
	}
	o.hostReplies = run.HostReplies
	sent := run.Sent()
	for i, s := range sent {
		var next observed.Step
		if i+1 < len(sent) {
			next = sent[i+1]
		}
		o.Steps = append(o.Steps, StepIn(run, s, next, recovery))
	}
	for _, read := range run.Reads {
		if read.IsSent() {
			isOther := func(c observed.Call) bool { return c.Event < read.Released().Event || c.Event > read.Answered().Event }
			o.Reads = append(o.Reads, stepOf(run, read, slices.DeleteFunc(slices.Clone(run.Calls), isOther), 0))
		}
	}
	for _, pause := range run.Pauses {
		for _, c := range run.Calls {
			at := pause.RunBegins.Add(c.Time)
			if (c.Writes || c.Changes) && c.Backend != faultspec.Network && at.After(pause.Begins) && at.Before(pause.Ends) {
				pause.Work = append(pause.Work, at)
			}
		}
		o.Pauses = append(o.Pauses, pause)
	}
	return o
}

// StepIn reads one request of a run. next is the one that is sent after it, or the zero value.
func StepIn(run *observed.Observation, s, next observed.Step, recovery time.Duration) Step {
	end := s.Answered().Time + traffic.Gap + recovery
	if next.IsSent() {
		end = min(end, next.Released().Time)
	}
	isOther := func(c observed.Call) bool { return c.Event < s.Released().Event || c.Time >= end }
	return stepOf(run, s, slices.DeleteFunc(slices.Clone(run.Calls), isOther), recovery)
}

// requests has the steps and the reads, in the order of the flow.
func (o Outline) requests() []Step {
	all := slices.Concat(o.Steps, o.Reads)
	slices.SortFunc(all, func(a, b Step) int { return a.Place.Compare(b.Place) })
	return all
}

func stepOf(run *observed.Observation, sent observed.Step, calls []observed.Call, recovery time.Duration) Step {
	s := Step{Step: sent, SharesMemory: len(run.SyncsIn(sent)) > 0}
	answered := s.Answered()
	serving := []string{s.Role}
	for _, c := range calls {
		handles := c.Event < answered.Event && slices.Contains(serving, c.Process)
		isPacket := c.Backend == faultspec.Network
		switch {
		case isPacket && handles:
			serving = append(serving, c.Peer)
		case isPacket, c.IsHandshake:
		case handles:
			s.Handling = append(s.Handling, c)
		default:
			s.Background = append(s.Background, c)
		}
	}
	var period time.Duration
	for _, c := range s.Background {
		period = max(period, c.Period)
		if c.Changes {
			s.Lag = min(recovery, max(0, c.Time-answered.Time)+period)
		}
	}
	return s
}

// SleepsAfter reports whether the flow pauses after so many steps.
func (o Outline) SleepsAfter(steps int) bool {
	return slices.ContainsFunc(o.Pauses, func(p observed.Pause) bool { return p.Steps == steps })
}

// WritesFiles reports whether a program keeps data on its disk, which a second replica would lack.
func (o Outline) WritesFiles(role string) bool {
	writes := func(c observed.Call) bool { return c.Process == role && c.Backend == faultspec.Files && c.Writes }
	return slices.ContainsFunc(o.Steps, func(s Step) bool { return slices.ContainsFunc(slices.Concat(s.Handling, s.Background), writes) })
}

// WritesPlainFiles reports whether a step changes a file other than by a call of an embedded store.
func (o Outline) WritesPlainFiles() bool { return slices.ContainsFunc(o.Steps, Step.WritesPlainFiles) }

// WritesPlainFiles reports whether the step or its work in the background does so.
func (s Step) WritesPlainFiles() bool {
	writes := func(c observed.Call) bool {
		return c.Backend == faultspec.Files && c.Writes && !c.Has(operation.PartOfCall)
	}
	return slices.ContainsFunc(slices.Concat(s.Handling, s.Background), writes)
}

// DoesAllOf reports whether a request is accepted, and makes each write of another run's request.
// A refusal may be an ordinary page, and may write to a log too.
func (s Step) DoesAllOf(usual Step) bool {
	own := s.writes()
	for point, count := range usual.writes() {
		if own[point] < count {
			return false
		}
	}
	return s.Answer.IsAccepted
}

// DoesSomeOf is DoesAllOf for a request that may have less to do, as for another record.
func (s Step) DoesSomeOf(usual Step) bool {
	return s.Answer.IsAccepted && (len(s.writes()) > 0 || len(usual.writes()) == 0)
}

// writes counts the durable calls of its handling by their points, which name no key.
func (s Step) writes() map[string]int {
	counts := map[string]int{}
	for _, c := range s.Handling {
		if c.IsDurable && c.Backend != faultspec.Files {
			counts[c.Point]++
		}
	}
	return counts
}
