package stress

// Which failures of the working tree the revision has too.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/page"
	core "github.com/fencepost-sim/fencepost/internal/core/stress"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
)

// dropOldFailures removes the failures that occur at the revision too. An old failure excuses no
// other subtest or message of its line, so those are compared next.
func (pr *pullRequest) dropOldFailures(ctx context.Context) error {
	findings := slices.DeleteFunc(pr.findings(), func(f *Finding) bool { return !pr.isCompared(f) })
	if err := pr.compareWithRevision(ctx, findings); err != nil || ctx.Err() != nil {
		return err
	}
	variants, err := pr.findVariants(ctx, findings)
	if err != nil || ctx.Err() != nil {
		return err
	}
	return pr.compareWithRevision(ctx, variants)
}

func (pr *pullRequest) compareWithRevision(ctx context.Context, findings []*Finding) error {
	if len(findings) == 0 {
		return nil
	}
	pr.announce("seeking the failures at %s", pr.Against)
	aims := map[*Finding]*aim{}
	var possible []*aim
	for _, f := range findings {
		aims[f] = aimAtRevision(f, pr.rev)
		if len(aims[f].target.Symptoms) > 0 {
			possible = append(possible, aims[f])
		}
	}
	err := pr.atRevision(func() error { return pr.seeking(pr.stage).seek(ctx, pr.listener, possible) })
	if err != nil || ctx.Err() != nil {
		return err
	}
	for _, f := range findings {
		pr.claim(f, aims[f])
	}
	for _, f := range findings {
		pr.judge(f, aims[f])
	}
	return nil
}

// claim records the failure at the revision that stands for one of the working tree. A row with
// another name stands for only one, so a second finding loses its match.
func (pr *pullRequest) claim(f *Finding, a *aim) {
	before := a.match()
	if before == nil {
		return
	}
	isSame := func(other *Finding) bool { return other.Violation.Variant() == before.Violation.Variant() }
	if before.Violation.Test != f.Violation.Test && slices.ContainsFunc(pr.onBothSides, isSame) {
		a.searched.Findings = nil
		return
	}
	pr.onBothSides = append(pr.onBothSides, before)
}

// judge takes a failure of the working tree, and the search for it at the revision.
func (pr *pullRequest) judge(f *Finding, a *aim) {
	if a.buildError != "" {
		pr.undecided = errors.New("at " + pr.Against + ", " + a.buildError)
	}
	comparison := compared(a.match(), a.tests(), f, []*Test{f.Test})
	switch {
	case len(a.target.Symptoms) == 0:
		comparison.Before.Why = "the statement that fails is not there"
	case a.searched != nil && a.searched.failsOtherwise():
		comparison.Before.Why = "not in " + page.Plural(a.searched.Runs, "run") + "; " + comparison.Before.Why
	}
	if why := pr.whyNoEvidence(f, a); why != "" && f.Fails() {
		comparison.Change = Unknown
		comparison.Before = Side{Why: why}
	}
	pr.add(comparison)
	if comparison.Change != New && comparison.Change != Unknown && f.Fails() {
		f.Test.Findings = slices.DeleteFunc(f.Test.Findings, func(other *Finding) bool { return other == f })
		f.Test.addNote(core.Note{Kind: core.Old, Subject: f.Reason()})
	}
}

// whyNoEvidence returns "" if the search at the revision shows whether a failure is there.
func (pr *pullRequest) whyNoEvidence(f *Finding, a *aim) string {
	before, old := a.match(), a.searched
	borrowed := pr.change.Borrows[f.Test.Package.ImportPath]
	lacking := pr.change.Lacks[f.Test.Package.ImportPath]
	switch {
	case a.buildError != "":
		return "the tests do not build"
	case before != nil && borrowed != "":
		return "it fails too, but is built with " + borrowed + " of the working tree"
	case before != nil && before.FailsForReal && lacking != "":
		return "it fails in every run, but lacks " + lacking + ", of which git has no earlier state"
	case before != nil, old == nil:
		return ""
	case old.Class() == core.NotSimulated && !(f.FailsForReal && old.passesForReal()):
		return "the test is not simulated: " + old.Reason
	case old.plain.state.Passed > 0:
		return ""
	}
	for _, other := range old.plain.state.Others {
		if pr.mayComeBefore(other, f, a) {
			return fmt.Sprintf("no run passes, and a failure at %s may end the test before that line", siteOf(other))
		}
	}
	return ""
}

// mayComeBefore reports whether a failure at the revision may keep its run from the line of a
// finding.
func (pr *pullRequest) mayComeBefore(other finding.Violation, f *Finding, a *aim) bool {
	ofOtherSubtest := other.Assertion && !strings.HasPrefix(f.testName()+"/", other.Test+"/") && f.Violation.Test != ""
	isPast := func(s finding.Identity) bool {
		return other.At.Function == f.Violation.At.Function && other.At.File() == s.At.File && other.At.Line >= s.At.From
	}
	// The working tree gets to the line in spite of a failure that it has too.
	isShared := func(old *Finding) bool { return old.Violation.Site == other.Site && old.Violation.Test == other.Test }
	switch {
	case other.Kind() == finding.ARace, ofOtherSubtest:
		return false
	case slices.ContainsFunc(a.target.Symptoms, isPast), slices.ContainsFunc(pr.onBothSides, isShared):
		return false
	}
	return true
}

// findVariants searches the working tree for the other subtests and messages of the lines that were
// compared, and adds them to their tests. A test that fails the gate already needs none.
func (pr *pullRequest) findVariants(ctx context.Context, compared []*Finding) ([]*Finding, error) {
	var aims []*aim
	for _, t := range pr.where(func(t *Test) bool { return t.wasSearched() && !t.Fails() }) {
		aims = append(aims, pr.variantsOf(t, compared)...)
	}
	if len(aims) == 0 {
		return nil, nil
	}
	pr.announce("seeking other failures at the lines of the old ones")
	if err := pr.seeking(pr.stage/2).seek(ctx, pr.listener, aims); err != nil {
		return nil, err
	}
	var variants []*Finding
	for _, a := range aims {
		f := a.match()
		switch {
		case f != nil && f.Fails():
			f.Test = a.of
			f.Test.Findings = append(f.Test.Findings, f)
			variants = append(variants, f)
		case f == nil:
			symptom := a.target.Symptoms[0]
			a.of.unchecked(fmt.Sprintf("a failure of %s was met, but not judged: %s", symptom.Test, redact.Text(symptom.Message)))
		}
	}
	return variants, nil
}

func (pr *pullRequest) variantsOf(t *Test, compared []*Finding) []*aim {
	var aims []*aim
	variants := t.plain.state.Variants
	if len(variants) == core.MaxVariants {
		t.unchecked(fmt.Sprintf("only the first %d of its failures were compared", core.MaxVariants))
	}
	for _, variant := range variants {
		wasCompared := func(f *Finding) bool { return f.Test.Package == t.Package && variant.Is(f.Violation) }
		if slices.ContainsFunc(compared, wasCompared) {
			continue
		}
		aims = append(aims, aimAtVariant(t, variant, pr.Race))
	}
	return aims
}

// unchecked notes a part of a test of which the gate knows nothing.
func (t *Test) unchecked(what string) { t.addNote(core.Note{Kind: core.Incomplete, Subject: what}) }
