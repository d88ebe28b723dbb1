package simtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// Inferring lease durations from a run. A lease is how long a crashed or frozen process can block
// others. Faults must outlast it, and a run must continue until it has expired.

func implausibleLease(d time.Duration) bool { return d < operation.MinLease || d > operation.MaxLease }

// leases returns the lease durations that appear in the documents and commands of a run.
func leases(j *journal.Journal) (all []time.Duration) {
	start := startOf(j)
	for i := range j.Events {
		switch event := &j.Events[i]; data := event.Data.(type) {
		case journal.Changer:
			all = append(all, data.Change().Durations(start.Add(event.Time))...)
		case *journal.Command:
			all = append(all, data.Operation().Leases...)
		}
	}
	return slices.DeleteFunc(all, implausibleLease)
}

// ttlMonitorPeriod is how long an expired document can remain. Source: MongoDB's manual, "TTL
// Indexes".
const ttlMonitorPeriod = time.Minute

// pauses returns the gaps between a process's commands that are as long as a lease.
func pauses(j *journal.Journal) (all []time.Duration) {
	last := map[int]time.Duration{} // by process
	for i := range j.Events {
		if event := &j.Events[i]; event.Kind == journal.Issued {
			all = append(all, event.Time-last[event.Process])
			last[event.Process] = event.Time
		}
	}
	return slices.DeleteFunc(all, implausibleLease)
}

// assumedLease is used if a run shows no lease, as when the code compares timestamps itself.
const assumedLease = 36 * time.Second

// faultSpans returns the fault durations worth trying: one that a retry survives, and some that
// outlast the configured lease and the leases and pauses of the run.
func faultSpans(j *journal.Journal, configured time.Duration) []time.Duration {
	all := []time.Duration{injection.ShortSpan}
	outlast := func(d time.Duration) {
		longer := (d + d/4).Round(time.Second)
		if !slices.ContainsFunc(all, func(known time.Duration) bool { return longer < known*3/2 && known < longer*3/2 }) {
			all = append(all, longer)
		}
	}
	if configured > 0 {
		outlast(configured)
	}
	observed := leases(j)
	for _, durations := range [][]time.Duration{observed, pauses(j)} {
		if slices.Sort(durations); len(durations) > 0 {
			outlast(durations[len(durations)-1])
			outlast(durations[len(durations)/2])
		}
	}
	if len(observed) > 0 && hasTTL(j) {
		longest := observed[len(observed)-1]
		// End just after the TTL monitor removes the document: the next holder may finish soon.
		all = append(all, longest.Truncate(ttlMonitorPeriod)+ttlMonitorPeriod+2*injection.ShortSpan)
		outlast(longest + ttlMonitorPeriod)
	}
	if len(observed) == 0 && configured == 0 {
		outlast(assumedLease)
	}
	// Rounding, or a similar span, may have left none that outlasts the longest lease.
	if longest := slices.Max(append(observed, configured)); slices.Max(all) <= longest {
		all = append(all, (longest + longest/4).Round(time.Millisecond))
	}
	return all
}

// hasTTL reports whether the run created a TTL index.
func hasTTL(j *journal.Journal) bool {
	return slices.ContainsFunc(j.Events, func(event journal.Event) bool {
		command, is := event.Data.(*journal.Command)
		return is && command.Operation().Has(operation.ExpiresLate)
	})
}

// extendLimit returns how much longer a run without Options.Limit must continue for its longest
// lease to expire three times. A long fault implies a lease too: its span was derived from one that
// this run may not show.
func (w *World) extendLimit() time.Duration {
	if w.finished && w.violatedAt != nil && w.Now()-*w.violatedAt < time.Minute && w.core.OnlyRestartsHoldRun() {
		return 0 // a process is in a loop of accepted panics, and more time would only repeat them
	}
	lease := w.lease
	for _, fault := range w.faults {
		if fault.Span != faults.Forever {
			lease = max(lease, fault.Span*4/5)
		}
	}
	for _, d := range leases(w.core.Journal()) {
		lease = max(lease, d)
	}
	limit := 3 * lease
	if len(w.faults) > search.FewFaults { // together they may have used up the time to recover in
		quiet := max(limit, ordinaryLimit)
		if w.until == nil {
			quiet /= 2 // such a run may always last until its limit
		}
		limit = max(limit, w.calmSince().Round(time.Second)+quiet)
	}
	if len(w.scripts) > 0 { // its gaps, and the time that its calls take, come on top
		limit = max(limit, min(w.core.Disrupted(), 2*w.calmSince()).Round(time.Second)+ordinaryLimit, w.lastCallEnd()) + w.idle
	}
	if limit > w.Now() {
		w.autoLimit = limit
	}
	return limit - w.Now()
}

// calmSince returns when the faults that have fired so far are over.
func (w *World) calmSince() (calm time.Duration) {
	for _, event := range w.core.Journal().Events {
		if fault, is := event.Data.(*journal.Fault); is && fault.Span != faults.Forever {
			calm = max(calm, event.Time+fault.Span)
		}
	}
	return calm
}

const limitHintStart = ". The run was over after "

// withLimitHint adds a remark to a violation of a run that has reached its limit, if a longer run
// might have avoided it: a process was stuck, a lease had not expired, Until did not hold, or there
// was no fault.
func (w *World) withLimitHint(v finding.Violation, stuck stuckCause) finding.Violation {
	over := fmt.Sprintf("%s%v (Options.Limit)", limitHintStart, w.limit())
	lease := w.pendingLease()
	hint := ""
	switch {
	case lease != "":
		hint = over + lease
	case w.until != nil && !w.finished:
		hint = over + ", since the condition of World.Until never held"
	case len(w.faults) == 0 || w.awaitsJobs:
		hint = over
	}
	if stuck.String() == "" {
		v.What += hint
		return v
	}
	headline := clip.FirstLine(v.What)
	v.What = headline + over + ", and " + stuck.String() + lease + v.What[len(headline):]
	return v
}

// pendingLease names a document whose lease has outlasted the run, or returns "".
func (w *World) pendingLease() string {
	seen := map[[2]string]bool{} // by collection and key
	for _, event := range slices.Backward(w.core.Journal().Events) {
		changer, is := event.Data.(journal.Changer)
		if !is {
			continue
		}
		write := changer.Change()
		if seen[[2]string{write.Collection, write.Key}] {
			continue
		}
		seen[[2]string{write.Collection, write.Key}] = true
		for _, lease := range write.Durations(w.start.Add(event.Time)) {
			if lease > w.limit()/3 && lease > w.Now()-event.Time && lease <= 24*time.Hour {
				return fmt.Sprintf(", and %s %s shows a time of %v: if a process waits for that, let runs last longer",
					write.Collection, write.Key, lease.Round(time.Second))
			}
		}
	}
	return ""
}
