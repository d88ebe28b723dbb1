package stress

// Which failures of the working tree the revision has too.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/text/redact"
	core "github.com/fencepost-sim/fencepost/internal/stress"
	"github.com/fencepost-sim/fencepost/internal/tables/page"
)

// dropOldFailures removes the failures that occur at the revision too. An old failure excuses no
// other subtest or message of its line, so those are compared as well.
func (pr *pullRequest) dropOldFailures(ctx context.Context) error {
	findings := slices.DeleteFunc(pr.findings(), func(f *Finding) bool { return !pr.isCompared(f) })
	pairings, err := pr.seekAtRevision(ctx, findings)
	if err != nil || ctx.Err() != nil {
		return err
	}
	if err := pr.sampleMessages(ctx, pairings); err != nil || ctx.Err() != nil {
		return err
	}
	for _, p := range pairings {
		p.setWordings(pr.oldWordings(p.trace))
	}
	variants, err := pr.findVariants(ctx, pairings)
	if err != nil || ctx.Err() != nil {
		return err
	}
	more, err := pr.seekAtRevision(ctx, variants)
	if err != nil || ctx.Err() != nil {
		return err
	}
	for _, p := range more {
		p.setWordings(pr.oldWordings(p.trace))
	}
	pairings = append(pairings, more...)
	if err := pr.pairAndControl(ctx, pairings); err != nil || ctx.Err() != nil {
		return err
	}
	if err := pr.recheckAlways(ctx, pairings); err != nil || ctx.Err() != nil {
		return err
	}
	for _, p := range pairings {
		if p.before != nil {
			pr.onBothSides = append(pr.onBothSides, p.before)
		}
		pr.gone = slices.DeleteFunc(pr.gone, func(g goneFailure) bool {
			isReworded := p.old.vary() && p.old[0].SameStatement(statementOf(g.before))
			id := variantOf(g.before)
			return id.importPath == p.variant().importPath && (isReworded || slices.Contains(p.taken, id.key))
		})
	}
	for _, p := range pairings {
		pr.judge(p)
	}
	for _, g := range pr.gone {
		pr.Comparisons = append(pr.Comparisons, g.comparison)
	}
	return nil
}

// seekAtRevision returns each finding with its first candidates. Similar failures are sought only
// after a twin, since a search ends at its first match.
func (pr *pullRequest) seekAtRevision(ctx context.Context, findings []*Finding) ([]*pairing, error) {
	if len(findings) == 0 {
		return nil, nil
	}
	var pairings []*pairing
	for _, f := range findings {
		pairings = append(pairings, &pairing{trace: traceOf(f, pr.rev)})
	}
	pr.announce("seeking the failures at %s", pr.Against)
	if err := pr.seekFirst(ctx, pairings); err != nil || ctx.Err() != nil {
		return nil, err
	}
	var open []*pairing
	var aims []*aim
	for _, p := range pairings {
		p.anyRow = pr.rev.EditsTest(p.after.Test.Package.Dir, topLevel(p.after.testName()))
		p.anyMessage = p.anyRow || p.isRewritten()
		mayBeSimilar := p.anyMessage || p.mayBeOtherRow()
		if len(p.candidates) == 0 && mayBeSimilar && p.first.buildError == "" {
			open = append(open, p)
			aims = append(aims, p.nextAim())
		}
	}
	return pairings, pr.seekCandidates(ctx, open, aims)
}

func (pr *pullRequest) seekFirst(ctx context.Context, pairings []*pairing) error {
	var aims []*aim
	for _, p := range pairings {
		p.first = p.aim()
		aims = append(aims, p.first)
	}
	return pr.seekCandidates(ctx, pairings, aims)
}

// seekCandidates takes an aim for each pairing.
func (pr *pullRequest) seekCandidates(ctx context.Context, pairings []*pairing, aims []*aim) error {
	possible := slices.DeleteFunc(slices.Clone(aims), func(a *aim) bool { return len(a.target.Symptoms) == 0 })
	if len(possible) == 0 {
		return nil
	}
	config := pr.seeking(pr.stage)
	config.NotesVariants = true
	err := pr.atRevision(func() error { return config.seek(ctx, pr.listener, possible) })
	for i, p := range pairings {
		p.addCandidates(aims[i])
	}
	return err
}

// pairAll searches the revision until each failure has a candidate of its own, or no new one shows.
func (pr *pullRequest) pairAll(ctx context.Context, pairings []*pairing) error {
	const maxSearches = 5 // a message may differ in every run
	pair(pairings)
	for range maxSearches {
		var open []*pairing
		var aims []*aim
		for _, p := range pairings {
			if p.before == nil && p.mayHaveMore {
				open = append(open, p)
				aims = append(aims, p.nextAim())
			}
		}
		if err := pr.seekCandidates(ctx, open, aims); err != nil || ctx.Err() != nil {
			return err
		}
		pair(pairings)
	}
	return nil
}

// judge gives a failure of the working tree its verdict.
func (pr *pullRequest) judge(p *pairing) {
	f, a := p.after, p.first
	if a.buildError != "" {
		pr.undecided = errors.New("at " + pr.Against + ", " + a.buildError)
	}
	comparison := compared(p.before, a.tests(), f, []*Test{f.Test})
	switch {
	case len(a.target.Symptoms) == 0:
		comparison.Before.Why = "the statement that fails is not there"
	case p.before == nil && p.control == oldCodePasses:
		comparison.Before = Side{Why: "the statement fails in another way, but not in this one, even with the tests of the working tree"}
	case p.before == nil && len(p.candidates) > 0:
		comparison.Before = Side{Why: "the statement fails, but only for other subtests or messages of the working tree"}
	case a.searched != nil && a.searched.failsOtherwise():
		comparison.Before.Why = "not in " + page.Plural(a.searched.Runs, "run") + "; " + comparison.Before.Why
	}
	if p.isSimilar && comparison.Change == Unchanged {
		comparison.Similar = p.partner.reason()
	}
	if why := pr.whyNoEvidence(p); why != "" && f.Fails() {
		comparison.Change = Unknown
		comparison.Similar = ""
		comparison.Before = Side{Why: why}
	}
	pr.add(comparison)
	if comparison.Change != New && comparison.Change != Unknown && f.Fails() {
		f.Test.Findings = slices.DeleteFunc(f.Test.Findings, func(other *Finding) bool { return other == f })
		f.Test.addNote(core.Note{Kind: core.Old, Subject: f.Reason()})
		p.noteGaps()
		if p.old.vary() {
			const format = "the message of %s at %s was not compared, since it varies at %s too"
			pr.note(fmt.Sprintf(format, f.testName(), siteOf(f.Violation), pr.Against))
		}
	}
}

// whyNoEvidence returns "" if the search at the revision shows whether a failure is there.
func (pr *pullRequest) whyNoEvidence(p *pairing) string {
	f, a := p.after, p.first
	before, old := p.before, a.searched
	borrowed := pr.change.Borrows[f.Test.Package.ImportPath]
	lacking := pr.change.Lacks[f.Test.Package.ImportPath]
	switch {
	case a.buildError != "":
		return "the tests do not build"
	case before != nil && borrowed != "":
		return "it fails too, but is built with " + borrowed + " of the working tree"
	case before != nil && before.FailsForReal && lacking != "":
		return "it fails in every run, but lacks " + lacking + " as it was then, since git has no earlier state of it"
	case before != nil, old == nil:
		return ""
	case p.mayHaveMore:
		return "the statement fails in too many ways to compare"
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
// compared, and adds them to their tests. A line that fails the gate already needs none.
func (pr *pullRequest) findVariants(ctx context.Context, compared []*pairing) ([]*Finding, error) {
	var aims []*aim
	for _, t := range pr.where((*Test).wasSearched) {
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

func (pr *pullRequest) variantsOf(t *Test, compared []*pairing) []*aim {
	var aims []*aim
	variants := t.plain.state.Variants
	mayLackSome := len(variants) == core.MaxVariants
	for i, variant := range variants {
		varies := pr.variesAtRevision(t, variant) // then one message stands for all
		makesNeedless := func(p *pairing) bool {
			isNewLine := len(p.candidates) == 0 && p.after.Test == t && p.after.Violation.SameFinding(variant.Violation)
			isSame := variant.Is(p.after.Violation) || (varies && variant.SameStatement(statementOf(p.after)))
			return isNewLine || (p.after.Test.Package == t.Package && isSame)
		}
		if slices.ContainsFunc(compared, makesNeedless) || (varies && slices.ContainsFunc(variants[:i], variant.SameStatement)) {
			continue
		}
		aims = append(aims, aimAtVariant(t, variant, pr.Race))
		mayLackSome = mayLackSome || (!varies && len(variants) >= core.ManyVariants)
	}
	if mayLackSome && len(aims) > 0 {
		t.unchecked(fmt.Sprintf("only the first %d of its failures were compared", len(variants)))
	}
	return aims
}

// statementOf returns a variant with the fields that core.Variant.SameStatement compares.
func statementOf(f *Finding) core.Variant {
	return core.Variant{Violation: f.Violation, Origin: f.Violation.Origin()}
}

// unchecked notes a part of a test of which the gate knows nothing.
func (t *Test) unchecked(what string) {
	t.addNote(core.Note{Kind: core.Incomplete, Subject: what})
	t.Gap = cmp.Or(t.Gap, what)
}
