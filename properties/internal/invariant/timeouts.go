package invariant

// A handler's timeout, which a workload repeats in a remark when the handler starts. I14 judges it:
// the history would record a timeout that has not happened, or hide one that has.

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

func (s *State) noteTimeout(event *journal.Event, remark *journal.Remark) {
	if remark.Text != protocol.TimeoutRemark {
		return
	}
	if h := s.Running(event); h != nil {
		h.timeout, _ = time.ParseDuration(remark.Detail) // zero checks nothing
	}
}

// checkTimeout judges a handler that is cancelled now, or that returns without having been.
func checkTimeout(s *State, event *journal.Event) {
	h := s.Running(event)
	if h == nil || h.timeout == 0 || (event.Kind == journal.HandlerEnded && h.Cancelled) {
		return
	}
	s.checked()
	// The timer is set with the handler's task, so a pause before its first step counts too.
	timerSet := s.taskStarts[h.Task]
	ran := s.Now - timerSet
	// A clock may drift by a tenth, and a process that cannot run cannot measure or cancel either.
	tolerance := h.timeout/10 + s.stallTime(h.Process, timerSet, s.Now)
	due := max(timerSet+h.timeout, s.thawed[h.Process])
	switch {
	case causeTimeout.begins(h.cause) && ran < h.timeout-tolerance:
		s.Violate("expected the handler of attempt %d of delivery %s to get its timeout of %v; saw it cancelled after %v",
			h.Number, h.DeliveryID, h.timeout, ran)
	case s.Now > due+tolerance+goroutineSteps && !s.Frozen(h.Process):
		s.Violate("expected the handler of attempt %d of delivery %s to be cancelled at its timeout of %v; saw it run for %v",
			h.Number, h.DeliveryID, h.timeout, ran)
	}
}
