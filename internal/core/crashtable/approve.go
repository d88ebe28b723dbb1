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
		if t.Subject.Approvals == nil || t.Shard.Of > 1 || lacksRuns(i) {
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

// HowToApprove returns the end of a table's text, or "" if the test's lines are as they should be.
// With writes, it changes the test's file.
func (t *Table) HowToApprove(folder runner.Folder, writes bool) string {
	missing := t.linesOf(outcome.Approve, Ending.fails)
	review := cmp.Or(t.review, &outcome.Review{})
	if len(missing) == 0 && review.Narrower() == "" {
		return ""
	}
	path, file, err := folder.ReadBeside(runner.ApprovedFile)
	text := review.Narrower()
	lines := "\n" + strings.Join(missing, "\n")
	if !writes {
		if text != "" {
			text += "\nFENCEPOST_APPROVE=1 writes them."
		}
		if len(missing) > 0 {
			text += "\n\nCopy each line into " + path + ", without the causes that are harmful. For a bug that you fix later, write known in place of approve:" + lines
		}
		return text
	}
	if err == nil {
		err = folder.WriteBeside(runner.ApprovedFile, outcome.Appended(review.Narrowed(file), missing))
	}
	if err != nil {
		return "\n\nThe outcomes could not be approved: " + err.Error()
	}
	if text != "" {
		text += "\nThey are now in " + path + "."
	}
	if len(missing) > 0 {
		text += "\n\nThese lines were added to " + path + ". Delete each cause that is harmful, or move it to a line that begins with known:" + lines
	}
	return text
}
