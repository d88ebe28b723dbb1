package simtest

// From the shrunk failures of a Check to one report for each cause.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// explained is a shrunk failure with what is known about it.
type explained struct {
	*finding.Failure
	story  finding.Story
	cause  finding.Cause
	replay freshReplay
}

// explain tells the story of each failure, and replays those of a search in a fresh process: see
// replayFailures. An error says why that was impossible.
func (c checkID) explain(t testing.TB, failures []*finding.Failure) (all []explained, err error) {
	var runs []recordedRun
	var replayed []int
	var searched subject
	for i, f := range failures {
		story := finding.StoryOf(f)
		all = append(all, explained{Failure: f, story: story, cause: finding.CauseOf(f, story)})
		if s, ours := f.Subject.(subject); ours && s.options.Plan == "" && f.Outcome.Journal != nil && f.Violation.Property != noSpinning {
			searched, runs, replayed = s, append(runs, recordFailure(f)), append(replayed, i)
		}
	}
	verdicts, err := c.replayFailures(t, searched, runs)
	for i, v := range verdicts {
		all[replayed[i]].replay = v
	}
	return all, err
}

// reportCauses fails the test once for each cause, and returns their ranked list.
func (c checkID) reportCauses(t testing.TB, failures []*finding.Failure) (list string) {
	t.Helper()
	all, err := c.explain(t, failures)
	if err != nil {
		t.Log(err)
	}
	groups, number := finding.ByCause(all, func(e explained) finding.Cause { return e.cause }), 0
	for i, group := range groups {
		var text strings.Builder
		for k, e := range group {
			if k == 0 {
				text.WriteString("violated: " + describeWith(e.Failure, e.story) + isolationNote(e.Failure) + e.replay.note() + otherWaits(e.Failure))
			} else {
				fmt.Fprintf(&text, "\nalso      the same cause violates %s\n", headlineOf(e.Violation.String()))
			}
			accept := ""
			if s, ours := e.Subject.(subject); ours && s.options.KeepGoing && e.Outcome.Journal != nil {
				number++
				c.finding, accept = number, acceptLine(e.Violation)
			}
			text.WriteString(c.replayLine(e.Failure) + accept + c.writeReport(e.Failure, e.story) + keep(t, e.Failure))
		}
		t.Error(text.String())
		title, v := cmp.Or(group[0].cause.Title, "no fault or named switch"), group[0].Violation
		list += "\n" + fitted(fmt.Sprintf("%2d. %s: violates %q: %s", i+1, title, v.PlainName(), headline(v)))
	}
	if len(groups) < 2 {
		return ""
	}
	return fmt.Sprintf("%d causes:%s", len(groups), list)
}

// otherWaits names the other calls that have waited for the mutex of a failure, in any run.
func otherWaits(f *finding.Failure) string {
	s, ours := f.Subject.(subject)
	if !ours || f.Violation.Lock == "" {
		return ""
	}
	var others []string
	for _, wait := range s.seen.waits.list() {
		if subject, same := strings.CutPrefix(wait, f.Violation.Lock+"\n"); same && subject != symptomOf(f.Violation) {
			others = append(others, subject)
		}
	}
	if len(others) == 0 {
		return ""
	}
	return "\nalso      behind the same mutex: " + strings.Join(slices.Compact(others), ", ") + "\n"
}

func symptomOf(v finding.Violation) string { return cmp.Or(v.Subject, "a deadlock at "+v.Site) }

// headline is one line about a violation, with its source line.
func headline(v finding.Violation) string {
	first := strings.TrimSpace(headlineOf(v.What))
	if v.Site != "" && !strings.Contains(first, v.Site) {
		return v.Site + ": " + first
	}
	return first
}

// fitted cuts a line to the width of a terminal.
func fitted(line string) string { return clip.To(line, 119) }
