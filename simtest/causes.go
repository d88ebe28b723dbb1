package simtest

// One report for each cause of a Check.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	"github.com/fencepost-sim/fencepost/internal/core/text/clip"
)

// printCauses fails the test once for each cause, and returns their ranked list.
func (s *worldSearch) printCauses(records []runner.Explained) string {
	s.t.Helper()
	groups := runner.ByCause(records)
	check := s.check
	var list string
	for i, group := range groups {
		var text strings.Builder
		for k := range group {
			record := &group[k]
			if k == 0 {
				text.WriteString("violated: " + describeRecord(record))
				text.WriteString(windowNote(record.Violation) + lateNote(record.Failure))
				text.WriteString(isolationNote(record.Failure) + record.Replay.Note() + otherWaits(record.Failure))
			} else {
				fmt.Fprintf(&text, "\nalso      the same cause violates %s\n", clip.FirstLine(record.Violation.String()))
			}
			accept := ""
			if searched, ok := record.Failure.Subject.(subject); ok && searched.options.KeepGoing && record.Failure.Outcome.Journal != nil {
				check.finding++
				accept = acceptLine(record.Failure, searched.roles())
			}
			text.WriteString(check.replayLine(record) + accept + check.writeReport(record, s.report.CrashTable))
			text.WriteString(keptLine(s.t, *record))
		}
		group[0].Text = text.String()
		failWith(s.t, withIssuers(group[0]))
		title, v := cmp.Or(group[0].Cause.Title, finding.NeedsNothing), group[0].Violation
		list += "\n" + clip.ToTerminal(fmt.Sprintf("%2d. %s: violates %q: %s", i+1, title, v.PlainName(), v.Headline()))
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
	for _, wait := range s.seen.waits.List() {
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
