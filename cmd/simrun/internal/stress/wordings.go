package stress

// A flaky statement may print other words in each run, as in "got [a c b]". If it does so at the
// revision already, its words cannot make a failure new. An aimed search ends at its first match,
// so it takes a plain search of the revision to see that.

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// wordings has the variants of one statement in one subtest.
type wordings []core.Variant

// vary reports whether different runs have printed different words. The cases of a table that all
// fail in the same run do not count.
func (w wordings) vary() bool {
	return slices.ContainsFunc(w, func(v core.Variant) bool { return v.Hint != w[0].Hint })
}

// differInDetails reports whether two messages differ only in numbers or in later lines.
func (w wordings) differInDetails() bool {
	return slices.ContainsFunc(w, func(v core.Variant) bool { return len(v.Texts) > 1 })
}

// mayVary reports whether the searches so far have shown several messages at the failure's line.
func (p *pairing) mayVary() bool {
	old := p.first.searched
	if old == nil || len(p.candidates)+len(old.plain.state.Others) == 0 {
		return false
	}
	isFlaky := !p.after.FailsForReal
	variants := p.after.Test.plain.state.Variants
	for _, variant := range variants {
		w := wordings(variant.Wordings(variants))
		if variant.Violation.SameFinding(p.after.Violation) && (w.vary() || (isFlaky && w.differInDetails())) {
			return true
		}
	}
	gist := p.after.Violation.Gist()
	isSame := func(c candidate) bool { return c.message == gist }
	return isFlaky && gist != "" && !p.anyMessage && !slices.ContainsFunc(p.candidates, isSame)
}

// sampleMessages searches the revision for any failure of the tests whose messages may vary.
func (pr *pullRequest) sampleMessages(ctx context.Context, pairings []*pairing) error {
	pr.samples = map[*Test]*aim{}
	var aims []*aim
	for _, p := range pairings {
		if pr.samples[p.after.Test] == nil && p.mayVary() {
			a := aimAt(p.after)
			a.target = nil
			pr.samples[p.after.Test] = a
			aims = append(aims, a)
		}
	}
	if len(aims) == 0 {
		return nil
	}
	pr.announce("checking whether the messages vary at %s", pr.Against)
	config := pr.seeking(pr.stage / 2)
	config.NotesVariants = true
	return pr.atRevision(func() error { return config.seek(ctx, pr.listener, aims) })
}

// oldWordings returns the failure that the sample has for the statement and subtest of a trace, and
// its wordings. It may return nothing.
func (pr *pullRequest) oldWordings(t trace) (*Finding, wordings) {
	sample := pr.samples[t.after.Test]
	if sample == nil || sample.searched == nil {
		return nil, nil
	}
	old := sample.searched
	t.rows.revision = rowsOf(t.test, old.rows)
	symptoms := t.aim().target.Symptoms
	for _, variant := range old.plain.state.Variants {
		v := variant.Violation
		isThere := func(s finding.Identity) bool {
			return s.Kind == v.Kind() && s.At.Contain(v.At) && (s.Via.File == "" || s.Via.Contain(variant.Origin))
		}
		isOfRow := v.Test == t.test || t.rows.mayBeRenamed(v.Test, t.test)
		line := slices.IndexFunc(old.Findings, func(f *Finding) bool { return f.Fails() && f.Violation.SameFinding(v) })
		if line >= 0 && isOfRow && slices.ContainsFunc(symptoms, isThere) {
			return old.Findings[line], variant.Wordings(old.plain.state.Variants)
		}
	}
	return nil, nil
}

// variesAtRevision takes a variant of a test of the working tree.
func (pr *pullRequest) variesAtRevision(t *Test, variant core.Variant) bool {
	f := &Finding{Test: t}
	f.Violation = variant.Violation
	_, old := pr.oldWordings(traceVia(f, variant.Origin, pr.rev))
	return old.vary()
}

// setWordings takes the result of oldWordings.
func (p *pairing) setWordings(line *Finding, old wordings) {
	p.old = old
	if !old.vary() {
		return
	}
	p.mayHaveMore = false
	p.candidates = nil
	for _, variant := range old {
		p.candidates = append(p.candidates, candidateOf(line, variant))
	}
}
