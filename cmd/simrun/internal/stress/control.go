package stress

// A similar failure is either the old one in an edited test, or a new one in place of a fixed one.
// The control search tests that: it runs the working tree's tests against the revision's code. If
// the failure does not occur there, the change of the code has caused it.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/revision"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// control is the result of the control search for one failure.
type control int

const (
	notControlled control = iota
	// oldCodeFails says that the revision's code fails the edited test in the same way.
	oldCodeFails
	// oldCodeFailsOtherwise says that it fails at that statement, but with another message.
	oldCodeFailsOtherwise
	oldCodePasses
	// inconclusive is for tests that need the new code, for example to compile.
	inconclusive
)

// pairAndControl repeats pairAll until each similar failure has had its control search.
func (pr *pullRequest) pairAndControl(ctx context.Context, pairings []*pairing) error {
	for ctx.Err() == nil {
		if err := pr.pairAll(ctx, pairings); err != nil {
			return err
		}
		// Those without a partner are included, since they may inherit that of another.
		open := slices.DeleteFunc(slices.Clone(pairings), func(p *pairing) bool { return !p.needsControl() })
		if !slices.ContainsFunc(open, func(p *pairing) bool { return p.isSimilar }) {
			return nil
		}
		if err := pr.searchControl(ctx, open); err != nil {
			return err
		}
	}
	return nil
}

func (p *pairing) needsControl() bool {
	hasTwin := p.before != nil && !p.isSimilar
	isEdited := p.anyMessage // otherwise the control would only repeat the search at the revision
	return p.control == notControlled && isEdited && !hasTwin && len(p.candidates) > 0 && !p.old.vary()
}

// searchControl sets the field control of each pairing.
func (pr *pullRequest) searchControl(ctx context.Context, pairings []*pairing) error {
	rev, err := revision.Open(ctx, pr.Against)
	if err != nil {
		return err
	}
	defer rev.Close()
	if _, err := rev.ShareIgnored(ctx, slices.Sorted(maps.Keys(pr.change.Lacks)), pr.buildFlags(false)); err != nil {
		return err
	}
	var folders []string
	for _, p := range pairings {
		folders = append(folders, p.after.Test.Package.Dir)
	}
	for _, folder := range union(folders, nil) {
		if err := rev.AdoptTestEdits(folder); err != nil {
			return err
		}
		if err := rev.PruneTests(ctx, folder, pr.buildFlags(false)); err != nil {
			return err
		}
	}
	// Its tests have the lines of the working tree, whose failures thus end none of them early.
	mixed := &pullRequest{session: pr.session, rev: rev, stage: pr.stage, onBothSides: pr.findings()}
	var controls []*pairing
	for _, p := range pairings {
		t := traceOf(p.after, rev)
		t.anyMessage = t.isRewritten()
		controls = append(controls, &pairing{trace: t})
	}
	pr.announce("seeking the failures at %s, with the tests of the working tree", pr.Against)
	if err := mixed.seekFirst(ctx, controls); err != nil {
		return err
	}
	for i, p := range pairings {
		p.setControl(mixed.resultOf(controls[i]))
	}
	return nil
}

func (pr *pullRequest) resultOf(p *pairing) control {
	isPruned := p.call.Rewritten || (p.isRewritten() && !p.after.Violation.InCode)
	switch {
	case isPruned:
		return inconclusive
	case p.first.match() != nil:
		return oldCodeFails
	case p.first.searched == nil, p.first.searched.reachesPrunedCode():
		return inconclusive
	case pr.whyNoEvidence(p) != "", p.rows.mayHaveHadOtherName(p.test):
		return inconclusive
	case slices.ContainsFunc(p.first.searched.plain.state.Others, p.isAtStatement):
		return oldCodeFailsOtherwise
	}
	return oldCodePasses
}

// reachesPrunedCode reports whether a run has, as one does that fails and then calls a new helper.
func (t *Test) reachesPrunedCode() bool {
	isStub := func(v core.Variant) bool { return strings.Contains(v.Violation.What, revision.Pruned) }
	return slices.ContainsFunc(t.plain.state.Variants, isStub) || slices.ContainsFunc(t.withRace.state.Variants, isStub)
}

// setControl also withdraws the allowances of the trace that the result does not support. A flaky
// failure keeps more of them: the code may have reworded a value that a rewritten statement prints,
// or renamed an option that names a row.
func (p *pairing) setControl(result control) {
	isFlaky := !p.after.FailsForReal
	if result == oldCodeFailsOtherwise && !(isFlaky && p.isRewritten()) {
		result = oldCodePasses
	}
	p.control = result
	switch result {
	case oldCodePasses:
		p.anyRow = false
		p.anyMessage = false
		if !isFlaky {
			p.rows = rows{}
		}
	case inconclusive:
		p.anyMessage = p.isRewritten()
	}
}

// isAtStatement takes a failure of the control search.
func (p *pairing) isAtStatement(other finding.Violation) bool {
	isThere := func(s finding.Identity) bool { return s.At.Contain(other.At) }
	return other.Test == p.test && slices.ContainsFunc(p.first.target.Symptoms, isThere)
}
