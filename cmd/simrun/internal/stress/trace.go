package stress

// What a failure of the working tree may have been at the revision. It has the same subtest,
// statement and message there, apart from what the change has done to those.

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
	// site follows the lines that fail, call the test's line that leads to a failed assertion, and
	// declaration the test function.
	site              []revision.Moved
	call, declaration revision.Moved
}

func traceOf(f *Finding, rev *revision.Revision) trace {
	top, _, _ := strings.Cut(f.Violation.Test, "/")
	t := trace{
		after:       f,
		test:        rev.InCopy(f.Violation.Test),
		site:        follow(f, rev.ToRevision),
		call:        revision.Moved{Places: []finding.Lines{{}}}, // any call will do
		declaration: rev.FunctionToRevision(f.Test.Package.Dir, top),
	}
	if origin := f.Violation.Origin(); origin.Line > 0 {
		// It is the test's call that must stay in its function. A helper behind it may be new.
		t.call = rev.ToRevision(origin)
		t.site = follow(f, rev.ToRevisionOrHelper)
	}
	return t
}

func (t trace) isRewritten() bool {
	return slices.ContainsFunc(t.site, func(m revision.Moved) bool { return m.Rewritten })
}

// mayBeInOtherRow reports whether the change may have renumbered or renamed the subtest.
func (t trace) mayBeInOtherRow() bool {
	return strings.Contains(t.test, "/") && (t.declaration.InChangedFile || t.call.InChangedFile)
}

// rewording returns the strings that the change has reworded around the failure.
func (t trace) rewording() string {
	text := t.declaration.Rewording + t.call.Rewording
	for _, line := range t.site {
		text += line.Rewording
	}
	return text
}

// aim accepts each failure of which resembles may hold. Its target has no symptom if the revision
// lacks the statement.
func (t trace) aim() *aim {
	v := t.after.Violation
	symptom := finding.Identity{Kind: v.Kind(), Test: t.test}
	if !t.isRewritten() {
		symptom.Message = v.Gist()
	}
	symptoms := []finding.Identity{symptom}
	if t.mayBeInOtherRow() {
		symptom.MayBeRenumbered = true
		symptom.Verbatim = t.after.FailsForReal // a row that always fails has the same values too
		if t.rewording() != "" {
			symptom.Test = ""
		}
		symptoms = append(symptoms, symptom)
	}
	a := aimAt(t.after)
	for _, symptom := range symptoms {
		for _, place := range t.call.Places {
			symptom.Via = place
			a.target.Symptoms = append(a.target.Symptoms, atEachPlace(symptom, t.site)...)
		}
	}
	return a
}

// resembles reports whether the change explains how a failure that the aim has accepted differs
// from the traced one. A rewritten statement may print more than before, or less.
func (t trace) resembles(c candidate) bool {
	words := func(text string, withNumbers bool) []string {
		isReworded := func(word string) bool { return strings.Contains(t.rewording(), word) }
		return slices.DeleteFunc(finding.Words(text, withNumbers), isReworded)
	}
	if t.test != "" && !slices.Equal(words(t.test, false), words(c.test, false)) {
		return false
	}
	if !t.isRewritten() {
		return true
	}
	withNumbers := t.after.FailsForReal && c.test != t.test // as with Verbatim in the aim
	before := words(c.message, withNumbers)
	after := words(t.after.Violation.Gist(), withNumbers)
	if t.rewording() == "" && (len(before) == 0 || len(after) == 0) {
		return len(before) == len(after) // a message without words is a part of any other
	}
	return isSubsequence(before, after) || isSubsequence(after, before)
}

func isSubsequence(part, whole []string) bool {
	for _, word := range whole {
		if len(part) > 0 && part[0] == word {
			part = part[1:]
		}
	}
	return len(part) == 0
}
