package crashtable

// The user's lines about the outcomes of an application: which are missing, and which are out of
// date.

import (
	"cmp"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
)

// reviewApprovals needs every run of the table, or it would call a line needless that a missing run
// uses.
func (t *Filler) reviewApprovals(byCell [][]Verdict) {
	lacksRuns := func(i int) bool { return len(byCell[i]) < t.Table.Cells[i].Plans }
	var verdicts []*outcome.Verdict
	for i, ofCell := range byCell {
		if t.Subject.Approvals == nil || t.Shard.Of > 1 || t.selection.lacks() != "" || lacksRuns(i) {
			return
		}
		for _, v := range ofCell {
			for _, harm := range v.harms {
				if harm.ending != nil {
					verdicts = append(verdicts, harm.ending)
				}
			}
		}
	}
	review := t.Subject.Approvals.Review(verdicts)
	t.Table.review = &review
	t.Table.Remarks = review.Unmatched
	t.Warnings = append(t.Warnings, review.Gone...)
}

// missingLines returns the lines with a verb that would cover every finding.
func (t *Table) missingLines(verb string) (lines []string) {
	for _, f := range t.Findings {
		if f.Name != "" && !f.IsKnown {
			lines = append(lines, f.linesFor(verb)...)
		}
	}
	return lines
}

// HowToApprove returns the end of a table's text, or "" if the test's lines are as they should be.
// With writes, it changes the test's file.
func (t *Table) HowToApprove(folder runner.Folder, writes bool) string {
	if writes {
		return Record(t, folder, outcome.Approve)
	}
	text := Advice(t, folder)
	if missing := t.missingLines(outcome.Approve); len(missing) > 0 {
		text += "\nThese lines approve every finding that has a name:\n" + strings.Join(missing, "\n")
	}
	return text
}

// Advice says where the lines of the findings belong, and which of the test's lines are too broad.
func Advice(t *Table, folder runner.Folder) string {
	text := cmp.Or(t.review, &outcome.Review{}).Narrower()
	if text != "" {
		text += "\nFENCEPOST_APPROVE=1 writes them."
	}
	if cmp.Or(t.review, &outcome.Review{}).Stale() > 0 {
		text += "\nFENCEPOST_APPROVE=known turns the lines that match nothing into comments."
	}
	if len(t.missingLines(outcome.Know)) > 0 {
		path, _, _ := folder.ReadBeside(runner.ApprovedFile) // the test has reported an error
		text += "\nTo pass with a finding, copy its known line or its approve lines into " + path +
			". FENCEPOST_APPROVE=known writes all the former, and FENCEPOST_APPROVE=1 all the latter."
	}
	return text
}

// Record adds the findings to the test's file under a verb, and says what it has done.
func Record(t *Table, folder runner.Folder, verb string) string {
	missing := t.missingLines(verb)
	review := cmp.Or(t.review, &outcome.Review{})
	text := review.Narrower()
	if len(missing) == 0 && text == "" && review.Stale() == 0 {
		return ""
	}
	path, file, err := folder.ReadBeside(runner.ApprovedFile)
	if err == nil {
		err = folder.WriteBeside(runner.ApprovedFile, outcome.Appended(review.Rewritten(file), missing))
	}
	if err != nil {
		return "\n\nThe findings could not be recorded: " + err.Error()
	}
	if text != "" {
		text += "\nThey are now in " + path + "."
	}
	if review.Stale() > 0 {
		text += "\n\nIn " + path + ", a comment has replaced " + counted(review.Stale(), "line") + " that no run has needed."
	}
	if len(missing) > 0 {
		text += "\n\nThese lines were added to " + path + ". Review them, and commit the file:\n" + strings.Join(missing, "\n")
	}
	return text
}
