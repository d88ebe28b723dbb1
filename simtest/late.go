package simtest

// Telling what is late from what is lost, by a second run that lasts longer.

import (
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
)

// lateNote says whether an overdue failure is still there in a longer run. It returns "" if that
// run has no verdict.
func lateNote(failure *finding.Failure) string {
	s, ok := failure.Subject.(subject)
	v := failure.Violation
	if !ok || !v.Overdue || s.test != nil || isSlow(failure) {
		return ""
	}
	atLimit := s.options.Limit > 0 && v.Time >= s.options.Limit
	if s.seen.isTable.Load() && !atLimit {
		return lateInTable(s, failure)
	}
	limit := max(30*time.Minute, (2 * v.Time).Round(time.Minute))
	outcome, err := s.run(runner.Longer(failure.Outcome.Plan, failure.Outcome.Seed, limit))
	if err != nil || outcome.Abandoned != "" {
		return ""
	}
	same := func(other finding.Violation) bool { return other.SameFinding(v) && other.Subject == v.Subject }
	if slices.ContainsFunc(outcome.Violations, same) {
		return fmt.Sprintf("\nnot late  A run with a limit of %v fails in the same way.\n", limit)
	}
	if len(outcome.Violations) > 0 {
		return lateDespite(outcome.Outcome, v, limit)
	}
	end := outcome.Journal.Events[len(outcome.Journal.Events)-1].Time
	return fmt.Sprintf("\nlate      This is late, not lost: with Options{Limit: %s} the same plan passes, and ends after %v. "+
		"Raise the limit if that is soon enough.\n", durationLiteral(limit), end.Round(time.Second))
}

// lateDespite is the note for a longer run that has only other violations.
func lateDespite(longer *finding.Outcome, v finding.Violation, limit time.Duration) string {
	// A run that does not finish reports that only if no other violation explains it.
	unfinished := slices.ContainsFunc(longer.Violations, func(other finding.Violation) bool { return other.Overdue })
	ended := longer.Journal.Ended()
	if (v.Property == "done" && unfinished) || (ended != world.EndedClosed && ended != world.EndedCloseLimit) {
		return ""
	}
	other := longer.Violations[0]
	return fmt.Sprintf("\nlate      This is late, not lost: with Options{Limit: %s} it does not occur. That run violates %q instead: %s\n",
		durationLiteral(limit), other.PlainName(), clip.FirstLine(other.What))
}

func lateInTable(s subject, failure *finding.Failure) string {
	run, err := crashtable.Simulate(s.run).Patiently(failure.Outcome.Plan, failure.Outcome.Seed)
	if err != nil || run == nil {
		return ""
	}
	if slices.ContainsFunc(run.Harms, crashtable.Harm.Overdue) {
		return fmt.Sprintf("\nnot late  A run that waits %v longer fails in the same way.\n", run.LongWait())
	}
	return fmt.Sprintf("\nlate      This is late, not lost: a longer run recovers %v after the fault. "+
		"Raise Claims.Recovery if that is soon enough.\n", run.Recovered().Round(time.Second))
}
