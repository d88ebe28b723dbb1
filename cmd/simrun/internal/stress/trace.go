package stress

// What a failure of the working tree may have been at the revision. Its twin there has the same
// subtest, statement and message. If the change has edited the test or renamed its subtests,
// another failure of that statement may be the same one too, and is called similar.

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
)

// trace is where the parts of a failure are at the revision.
type trace struct {
	after *Finding
	// test is the name of the subtest in the revision's copy.
	test string
	// site follows the lines that fail, and call the test's line that leads to a failed assertion.
	site []revision.Moved
	call revision.Moved
	// anyRow and anyMessage say that the change may have altered the subtest and the message.
	anyRow, anyMessage bool
	rows               rows
}

// traceOf returns a trace that accepts only twins.
func traceOf(f *Finding, rev *revision.Revision) trace { return traceVia(f, f.Violation.Origin(), rev) }

// traceVia takes the result of finding.Violation.Origin, for a failure that may lack its stack.
func traceVia(f *Finding, origin finding.Source, rev *revision.Revision) trace {
	t := trace{
		after: f,
		test:  rev.InCopy(f.Violation.Test),
		site:  follow(f, rev.ToRevision),
		call:  revision.Moved{Places: []finding.Lines{{}}}, // any call will do
		rows:  rows{tree: rowsInTree(f, rev), isFlaky: !f.FailsForReal},
	}
	if origin.Line > 0 {
		// It is the test's call that must stay in its function. A helper behind it may be new.
		t.call = rev.ToRevision(origin)
		t.site = follow(f, rev.ToRevisionOrHelper)
	}
	return t
}

func topLevel(test string) string {
	top, _, _ := strings.Cut(test, "/")
	return top
}

func (t trace) isRewritten() bool {
	return t.call.Rewritten || slices.ContainsFunc(t.site, func(m revision.Moved) bool { return m.Rewritten })
}

func (t trace) mayBeOtherRow() bool { return t.anyRow || t.rows.mayHaveHadOtherName(t.test) }

// aim has no symptom if the revision lacks the statement.
func (t trace) aim() *aim {
	symptom := finding.Identity{Kind: t.after.Violation.Kind()}
	if !t.mayBeOtherRow() {
		symptom.Test = t.test
	}
	if !t.anyMessage && !t.rows.mayHaveBeenRenamed(t.test) {
		symptom.Message = t.after.Violation.Gist()
	}
	a := aimAt(t.after)
	for _, place := range t.call.Places {
		symptom.Via = place
		a.target.Symptoms = append(a.target.Symptoms, atEachPlace(symptom, t.site)...)
	}
	return a
}

func (t trace) hasRowOf(c candidate) bool { return t.test == "" || t.test == c.test }

func (t trace) hasMessageOf(c candidate) bool {
	return finding.HasMessage(c.message, t.after.Violation.Gist())
}

func (t trace) isTwin(c candidate) bool {
	return t.hasRowOf(c) && t.hasMessageOf(c) && finding.HasMessage(t.after.Violation.Gist(), c.message)
}

// resembles reports whether the change may account for all in which a candidate differs.
func (t trace) resembles(c candidate) bool {
	if t.rows.mayBeRenamed(c.test, t.test) {
		return true // a message often repeats the name of its row
	}
	isEdited := t.anyRow && topLevel(t.test) == topLevel(c.test)
	mayBeRow := t.hasRowOf(c) || isEdited || t.rows.mayBeRenumbered(c.test, t.test)
	return mayBeRow && (t.anyMessage || t.hasMessageOf(c))
}
