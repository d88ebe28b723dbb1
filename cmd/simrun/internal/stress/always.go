package stress

// A flaky failure that now occurs in every run is new. The searches say that of a whole line, and
// of a slow test after a few runs. So both sides check it again, in the same way.

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// recheckAlways keeps the difference only if the failure's subtest shows it.
func (pr *pullRequest) recheckAlways(ctx context.Context, pairings []*pairing) error {
	var worse []*pairing
	var inTree, atRevision []*aim
	for _, p := range pairings {
		if p.before != nil && p.after.FailsForReal && !p.before.FailsForReal {
			worse = append(worse, p)
			inTree = append(inTree, aimAtRow(p.after, p.after.Violation.Test))
			atRevision = append(atRevision, aimAtRow(p.before, p.partner.test))
		}
	}
	if len(worse) == 0 {
		return nil
	}
	pr.announce("checking whether the flaky failures now occur in every run")
	config := pr.seeking(pr.stage / 2)
	config.TriesAllSchedules = true
	config.NoRealRuns = true
	if err := config.seek(ctx, pr.listener, inTree); err != nil || ctx.Err() != nil {
		return err
	}
	if err := pr.atRevision(func() error { return config.seek(ctx, pr.listener, atRevision) }); err != nil {
		return err
	}
	for i, p := range worse {
		switch {
		case inTree[i].hasClass(core.Fails):
			p.after.FailsForReal = false
		case atRevision[i].hasClass(core.AlwaysFails):
			before := *p.before // other rows may have it too
			before.FailsForReal = true
			p.before = &before
		}
	}
	return nil
}

// aimAtRow accepts any message, and starts with the test's first run.
func aimAtRow(f *Finding, subtest string) *aim {
	symptom := f.Violation.Identity()
	symptom.Test = subtest
	a := aimAt(f)
	a.target.Symptoms = []finding.Identity{symptom}
	a.hints = nil
	return a
}

// hasClass reports whether the search has judged a failure so.
func (a *aim) hasClass(class core.Class) bool {
	if a.searched == nil {
		return false
	}
	return slices.ContainsFunc(a.searched.progress(a.race).state.Failing, func(line core.FailingLine) bool { return line.Class == class })
}
