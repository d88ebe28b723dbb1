package simtest

// A table that takes long still answers. It prints its findings as they come, and ends before the
// panic of -timeout would lose them.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/crashtable"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/shell"
	"github.com/fencepost-sim/fencepost/internal/core/timeline"
)

// reserveTimeToPrint is called once the world is known to be that of a table.
func (h *searcher) reserveTimeToPrint() {
	if ends := h.subject.options.testEnds; !ends.IsZero() {
		left := time.Until(ends)
		reserve := min(max(left/10, 3*time.Second), 30*time.Second, left/3)
		h.subject.seen.cutOff.Store(new(ends.Add(-reserve)))
	}
}

// endBeforeTimeout shortens the current deadline, whatever the budget is.
func (h *searcher) endBeforeTimeout() {
	if cutOff := h.subject.seen.cutOff.Load(); cutOff != nil && (h.Deadline.IsZero() || cutOff.Before(h.Deadline)) {
		h.Deadline = *cutOff
	}
}

func timeoutText(extent string) string {
	return fmt.Sprintf("the test's -timeout was near after %s. Raise it, or split the test by Options.Shard.", extent)
}

func (t *tableSearch) hasTimedOut(plans []crashtable.Plan) bool {
	return t.subject.seen.isCutOff() && slices.ContainsFunc(plans, func(plan crashtable.Plan) bool {
		result := t.results[plan.Key()]
		return result.verdict == nil && !result.missed
	})
}

// isCutOff reports whether the time that is left belongs to the report.
func (o *observations) isCutOff() bool {
	cutOff := o.cutOff.Load()
	return cutOff != nil && time.Now().After(*cutOff)
}

// waitForSlowRuns abandons no run before the table's own deadline. Each run of an application may
// have an outcome of its own, so a slow machine would otherwise list fewer of them.
func (h *searcher) waitForSlowRuns() {
	never := time.Now().AddDate(1, 0, 0)
	h.subject.seen.deadline.Store(new(cmp.Or(h.Deadline, never)))
}

// announceReference lets the user see a wrong request at once, and not after the whole table.
func (h *searcher) announceReference() {
	if len(h.table.Reference) > 0 && testing.Testing() && testing.Verbose() {
		h.subject.options.progress(strings.Join(h.table.Reference, "\n"))
	}
}

// newsAfter is the time for which a table prints no finding, since its report may follow at once.
const newsAfter = 5 * time.Second

// tableNews has a line for the first run with each kind of harm.
type tableNews struct {
	began time.Time
	known []crashtable.Harm
	held  []string
}

// add takes the verdict of a run that has failed.
func (n *tableNews) add(v *crashtable.Verdict, seed uint64) {
	if v.Harm.Outcome == "" || slices.ContainsFunc(n.known, v.Harm.IsLike) {
		return
	}
	n.known = append(n.known, v.Harm)
	flags := append([]string{fmt.Sprint("-simtest.seed=", seed)}, planFlags(v.Plan())...)
	n.held = append(n.held, fitted("found: "+timeline.Printable(headlineOf(v.Harm.What))), "  "+shell.Join(flags...))
}

// due returns the lines to print now.
func (n *tableNews) due(now time.Time) []string {
	if now.Sub(n.began) < newsAfter {
		return nil
	}
	lines := n.held
	n.held = nil
	return lines
}

// announcing is searcher.recorder for a run of the table. The result waits in a queue, so it must
// not refer to the run's world.
func (t *tableSearch) announcing(trial crashtable.Trial, failures []finding.Failure) func() bool {
	return func() bool {
		if verdict := t.results[trial.Key()].verdict; verdict != nil && len(failures) > 0 {
			t.news.add(verdict, t.Seed)
		}
		for _, line := range t.news.due(time.Now()) {
			t.subject.options.progress(line)
		}
		return t.recorder(failures)()
	}
}

// announceIfCutOff prints a table at once, since what the test logs is lost if it times out after
// all.
func (h *searcher) announceIfCutOff() {
	if h.report.CrashTable != nil && (h.Failed || h.report.timedOut) && h.subject.seen.isCutOff() {
		h.subject.options.progress("-timeout is near, so here is the " + h.report.CrashTable.String())
	}
}
