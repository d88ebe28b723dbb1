package simtest

// Why a job was done twice. No program can close the window between an outside effect and its
// record, so users accept that, and it must not hide the repeats that they can prevent.
//
// We do not know which call is the record. But before it a crash repeats the job, and after it a
// crash does not. So we replace the first fault after the effect by a crash, and see.
//
// Nor can a program keep a process that was held up from acting after its lease. That is the cause
// if the repeat needs a delay before the first effect and no later fault, and a crash will not do.

import (
	"slices"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

// classifyRepeats sets the Window of each repeated job, if the options tell windows apart.
func (e execution) classifyRepeats(outcome *finding.Outcome) {
	wanted := e.options.KeepGoing || slices.ContainsFunc(e.options.Accept, func(f Finding) bool { return f.Window != "" })
	if !wanted || e.Patient || e.WithoutJumps || len(outcome.Plan.Faults) == 0 {
		return
	}
	for i, v := range outcome.Violations {
		if v.First != (finding.Effect{}) {
			outcome.Violations[i].Window = e.windowOf(outcome, v)
		}
	}
}

func (e execution) windowOf(outcome *finding.Outcome, v finding.Violation) finding.Window {
	if isDisturbed(outcome.Journal, v.First.Task) { // the caller may never have learned of the effect
		return finding.InsideWindow
	}
	strict := e.subject
	strict.options.Accept = nil
	repeatsWith := func(all []faults.Fault) bool {
		request := runner.Aside(outcome.Plan, outcome.Seed)
		request.Plan.Faults = all
		request.KeepGoing = true
		request.StopAt = &v
		crashed, err := strict.executionOf(request).simulate()
		repeats := func(other finding.Violation) bool {
			return other.Property == v.Property && finding.Pattern(other.Subject) == finding.Pattern(v.Subject)
		}
		return err == nil && slices.ContainsFunc(crashed.Violations, repeats)
	}
	if slices.ContainsFunc(e.crashesInPlace(outcome.Journal, v), repeatsWith) {
		return finding.InsideWindow
	}
	fired, delayed := faultsBefore(outcome.Journal, v.First)
	for _, i := range delayed {
		without := slices.Delete(slices.Clone(fired), i, i+1)
		crashed := append(slices.Clone(without), injection.VisitOf(fired[i]).Crash(fired[i].Position))
		if !repeatsWith(without) && !repeatsWith(crashed) && repeatsWith(fired) {
			return finding.StaleWindow
		}
	}
	return finding.OutsideWindow
}

// faultsBefore returns the faults that have fired before the first effect, and the indexes of the
// delays among them that last until that effect, or until just before it.
func faultsBefore(j *journal.Journal, first finding.Effect) (fired []faults.Fault, delayed []int) {
	for i := range first.Event {
		fault, injected := search.FaultOf(&j.Events[i])
		if !injected || slices.Contains(fired, fault) {
			continue
		}
		lasts := j.Events[first.Event].Time-j.Events[i].Time-injection.ShortSpan <= fault.Span
		delays := injection.TraitsOf(fault.Kind).Has(injection.Local | injection.Holds)
		if lasts && fault.Point != "" && delays {
			delayed = append(delayed, len(fired))
		}
		fired = append(fired, fault)
	}
	return fired, delayed
}

// isDisturbed reports whether a task's call has had a fault or an error. Task 0 has no call.
func isDisturbed(j *journal.Journal, task int) bool {
	return task != 0 && slices.ContainsFunc(j.Events, func(event journal.Event) bool {
		reply, ok := event.Data.(*journal.Reply)
		return event.Task == task && (event.Kind == journal.FaultStruck || (ok && reply.Error != ""))
	})
}

// crashesInPlace returns the faults of a plan for each process that is disturbed between the two
// effects: those that have fired before, and a crash where it is first disturbed.
func (s subject) crashesInPlace(j *journal.Journal, v finding.Violation) (plans [][]faults.Fault) {
	calls := map[int]search.Site{} // by event
	for _, call := range search.Calls(j) {
		calls[call.Event] = call
	}
	var skipped []string
	if drivers := s.seen.drivers.Load(); drivers != nil {
		skipped = slices.Clone(*drivers)
	}
	var fired []faults.Fault
	var harmful []*journal.Event
	for i := 0; i < len(j.Events) && j.Events[i].Step <= v.Step; i++ {
		event := &j.Events[i]
		fault, injected := search.FaultOf(event)
		definition, _ := injection.Lookup(fault.Kind)
		harms := injected && !definition.Harmless
		call, isCall := calls[i]
		var crash faults.Fault
		switch process := j.ProcessName(event.Process); {
		case i < v.First.Event || slices.Contains(skipped, process):
		case harms && fault.Point != "":
			crash = injection.VisitOf(fault).Crash(fault.Position)
		case isCall && suffers(j, i, harmful):
			crash = call.Crash(faults.Before)
		}
		if crash.Kind != "" {
			plans = append(plans, append(slices.Clone(fired), crash))
			skipped = append(skipped, j.ProcessName(event.Process))
		}
		if injected && !slices.Contains(fired, fault) {
			fired = append(fired, fault)
		}
		if harms {
			harmful = append(harmful, event)
		}
	}
	return plans
}

// suffers reports whether the call at an index of the journal is hurt by one of the earlier faults:
// it fails or is slow, or its process is cut off. The sender of a packet notices none of that.
func suffers(j *journal.Journal, index int, earlier []*journal.Event) bool {
	if len(earlier) == 0 {
		return false
	}
	issued := &j.Events[index]
	for _, event := range earlier {
		fault, _ := search.FaultOf(event)
		definition, _ := injection.Lookup(fault.Kind)
		if (definition.Isolates || fault.Peers != "") && issued.Time-event.Time < fault.Span {
			return true
		}
	}
	for _, event := range j.Events[index:] {
		if event.Task == issued.Task && event.Kind == journal.Answered {
			return event.Data.(*journal.Reply).Error != "" || event.Time-issued.Time >= injection.ShortSpan
		}
	}
	return true
}

func windowNote(v finding.Violation) string {
	switch v.Window {
	case finding.InsideWindow:
		return "\nwindow    A fault fell between the first effect and its record. " +
			"Only an idempotency key at the receiver, or one transaction for both, prevents that.\n"
	case finding.StaleWindow:
		return "\nwindow    A process was held up before the first effect, and went on after another try had done its job. " +
			"If it had no lease, or a longer one than the delay, that is a bug. " +
			"Past its lease, only a key or a fencing token that the receiver checks prevents it.\n"
	case finding.OutsideWindow:
		return "\nwindow    No fault fell between the first effect and its record: a crash in its place would not repeat the job.\n"
	}
	return ""
}
