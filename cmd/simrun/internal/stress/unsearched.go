package stress

// The tests of a pull request for which the simulation has no verdict. A real run shows whether the
// change has broken one. If not, it is listed as "not checked", since it was not searched.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/runner"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

// clearlySlower is how many times as long a run must take for the change to count as its cause.
const clearlySlower = 2

// mayBeBroken reports whether a test fails or does not end in simulation, and is not known to need
// something that the simulation lacks.
func (t *Test) mayBeBroken() bool {
	isUnfinished := t.unfinished && t.Members == nil // a group is slow by its size
	return t.Class() == core.NotSimulated && !t.inPart && (isUnfinished || t.Doubtful != nil)
}

// needsRealMachine reports whether a test uses something that the simulation lacks.
func (t *Test) needsRealMachine() bool {
	return t.Class() == core.NotSimulated && t.Members == nil && !t.inPart && !t.mayBeBroken()
}

// judgeUnsearched gives each test that may be broken one simulated run at the revision. If that is
// too slow or fails only in simulation too, the change is not to blame.
func (pr *pullRequest) judgeUnsearched(ctx context.Context) error {
	var aims []*aim
	for _, t := range pr.Tests() {
		failsForReal := t.needsRealMachine() && ctx.Err() == nil && pr.runForReal(ctx, t) == nil
		if (failsForReal || t.mayBeBroken()) && !t.passesForReal() {
			aims = append(aims, &aim{of: t, members: t.Members, race: pr.Race})
		}
	}
	if len(aims) == 0 {
		return nil
	}
	pr.announce("trying the tests without a verdict at %s", pr.Against)
	once := pr.auxiliary(time.Millisecond)
	once.NoRealRuns = true
	if err := pr.atRevision(func() error { return once.seek(ctx, pr.listener, aims) }); err != nil {
		return err
	}
	for _, a := range aims {
		isAsBefore := a.searched != nil && a.searched.Class() == core.NotSimulated && a.of.stock == nil
		if ctx.Err() != nil || isAsBefore {
			continue
		}
		if err := pr.judgeForReal(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// judgeForReal takes a test that has failed for real, that has run to its end at the revision, or
// that is not there.
func (pr *pullRequest) judgeForReal(ctx context.Context, a *aim) error {
	t, old := a.of, a.searched
	ranBefore := old != nil && (old.Status == core.Searched || old.Class() == core.NotSimulated)
	if !ranBefore && t.Doubtful == nil && t.stock == nil {
		return nil // a new test that is slow in simulation
	}
	comparison := Comparison{Test: t.FullName(), Reason: t.Reason, Change: Unknown, Before: sideOf(nil, a.tests())}
	if ranBefore {
		comparison.Before = Side{Why: "it runs to its end in simulation"}
	}
	if err := pr.runForReal(ctx, t); err != nil {
		// A slow test may be just within the limit on one side, and just beyond it on the other.
		if ranBefore && (t.Doubtful != nil || t.Took > clearlySlower*old.Took) {
			comparison.After = Side{Why: "it was not run for real: " + err.Error()}
			pr.add(comparison)
		}
		return nil
	}
	if t.passesForReal() || ctx.Err() != nil {
		return nil
	}
	isNew := !timedOut(t.stock) && a.buildError == ""
	if ranBefore {
		err := pr.atRevision(func() error { return pr.runForReal(ctx, old) })
		if err != nil {
			return err
		}
		if t.needsRealMachine() && !old.passesForReal() { // this machine may lack its server
			return nil
		}
		isNew = old.passesForReal() && (!timedOut(t.stock) || t.stock.Took > clearlySlower*old.stock.Took)
		comparison.Before = Side{Why: realEnding(old.stock)}
	}
	comparison.After = Side{Fails: true, Why: realEnding(t.stock)}
	if isNew {
		comparison.Change = New
		comparison.Reason = pr.failForReal(t).Reason()
	}
	pr.add(comparison)
	return nil
}

// runForReal sets Test.stock, unless the test has run for real already.
func (s *session) runForReal(ctx context.Context, t *Test) error {
	switch {
	case t.stock != nil:
		return nil
	case s.NoRealRuns:
		return errNoRealRuns
	}
	s.announce("running %s for real (--no-real-runs prevents that)", t.Name)
	binary, err := confirm.Build(ctx, s.realTest(t.Package, false))
	if err != nil {
		return err
	}
	defer binary.Close()
	t.stock = new(binary.Run(ctx, s.timeout(), "-run="+s.selecting(t)))
	return nil
}

func (t *Test) passesForReal() bool { return t.stock != nil && t.stock.Ending == confirm.Passed }

func timedOut(run *confirm.Outcome) bool {
	return run.Ending == confirm.Blocked || run.Ending == confirm.TooSlow
}

func realEnding(run *confirm.Outcome) string {
	switch {
	case run.Ending == confirm.Passed:
		return "it passes in go test"
	case timedOut(run):
		return fmt.Sprintf("it does not end within %v in go test", run.Took.Round(time.Second))
	}
	return "it fails in go test"
}

// failForReal gives a test the failure of its real run.
func (s *session) failForReal(t *Test) *Finding {
	v := finding.Violation{Property: core.Succeeds, What: realEnding(t.stock), Test: t.Name}
	details := lastLines(t.stock.Output)
	if timedOut(t.stock) {
		v.Property = core.Ends
		details = "simulated: " + t.Reason
	}
	test := s.realTest(t.Package, false)
	test.Flags = append([]string{"-run=" + s.selecting(t)}, test.Flags...)
	record := runner.Record{Violation: v, TestName: t.Name, Text: details + "\n\n", Reproduce: test.Command("-count=1")}
	record.Cause.Place = finding.InTest
	f := &Finding{Finding: core.Finding{Record: record, Class: core.Fails, Run: 1}, Test: t}
	f.Real = &confirm.Result{Failed: 1, Runs: 1, Command: record.Reproduce}
	t.Doubtful = nil
	t.Findings = append(t.Findings, f)
	return f
}

// uncheckedText names each test that go test runs, and of which the gate has seen no passing run.
func (o *Outcome) uncheckedText() string {
	var text strings.Builder
	for _, p := range o.Packages {
		byReason := map[string][]string{}
		var reasons []string
		add := func(reason, name string) {
			if !slices.Contains(reasons, reason) {
				reasons = append(reasons, reason)
			}
			byReason[reason] = append(byReason[reason], name)
		}
		for _, t := range p.Tests {
			if reason := t.whyUnchecked(); reason != "" {
				add(reason, t.Name)
			}
		}
		for _, name := range p.LeftOut {
			add("examples and fuzz tests are left out", name)
		}
		for _, reason := range reasons {
			fmt.Fprintf(&text, "not checked: %s %s: %s\n", p.ImportPath, strings.Join(byReason[reason], ", "), reason)
		}
	}
	return text.String()
}

func (t *Test) whyUnchecked() string {
	hasNote := func(kind core.NoteKind) bool {
		return slices.ContainsFunc(t.Notes, func(n core.Note) bool { return n.Kind == kind })
	}
	switch class := t.Class(); {
	case t.Fails(), t.isReplaced():
		return ""
	case t.Gap != "":
		return t.Gap
	case t.NeverPassed && hasNote(core.Old):
		return "an old failure in every run may hide a new one"
	case class != core.Passes && class != core.Timing:
		return string(cmp.Or(class, "not run"))
	case hasNote(core.Incomplete):
		return "simulated only in part"
	}
	return ""
}
