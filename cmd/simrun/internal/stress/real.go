package stress

// Which findings are confirmed on the stock runtime, and when.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/confirm"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	core "github.com/fencepost-sim/fencepost/internal/stress"
)

const (
	// maxConfirmed bounds the builds for confirmations. A cause in the code is tried in any case.
	maxConfirmed = 10
	// maxTestsTried is how many findings of one cause are tried.
	maxTestsTried = 3
)

var errNoRealRuns = errors.New("--no-real-runs is set")

func notTried(why string) *confirm.Result { return &confirm.Result{Why: why} }

// confirmEarly starts the real runs of each cause that needs some. It waits for the first look at a
// package, which may find a quicker test for the same cause. The caller holds the mutex.
func (s *session) confirmEarly(ctx context.Context) {
	if !s.confirmsEarly || (s.Replay && s.Patches == "") {
		return
	}
	for _, cause := range s.Causes {
		f := cause.nextToConfirm()
		if f == nil || !f.Test.Package.hadFirstLook {
			continue
		}
		isFirst := cause.Confirmation() == nil
		why := s.whyNotConfirm(ctx, f, isFirst)
		switch {
		case why == "":
			s.startConfirming(ctx, f, isFirst)
		case isFirst:
			f.Real = s.orFirstRuns(f, notTried(why))
			s.listener.Confirmed(f)
		}
	}
}

// nextToConfirm returns the untried finding that fails soonest, since its real runs are the
// shortest. It returns nil if the cause needs no more runs now.
func (c *Cause) nextToConfirm() *Finding {
	untried := slices.DeleteFunc(slices.Clone(c.Findings), func(f *Finding) bool { return f.Real != nil })
	tried := len(c.Findings) - len(untried)
	if c.confirming || c.Example().Real.Confirmed() || tried >= maxTestsTried || len(untried) == 0 {
		return nil
	}
	return slices.MinFunc(untried, func(a, b *Finding) int { return cmp.Compare(a.Violation.Time, b.Violation.Time) })
}

func (s *session) whyNotConfirm(ctx context.Context, f *Finding, isFirst bool) string {
	switch {
	case s.NoRealRuns:
		return errNoRealRuns.Error()
	case ctx.Err() != nil:
		return "it was interrupted"
	case whyNotRepeat(f.realTests()) != "":
		return whyNotRepeat(f.realTests())
	case core.InjectsErrors(f.ParsedPlan()):
		return "it needs an injected error, which no delay can cause"
	case f.Class == core.Timing && !f.Fails() && s.Patches == "":
		return "a margin is tried only with --patches"
	case isFirst && s.confirmedCauses >= maxConfirmed && f.Cause.Place != finding.InCode:
		return fmt.Sprintf("only the first %d causes are tried", maxConfirmed)
	}
	return ""
}

// realTests returns the tests that a real run of the finding runs. See session.realSelection.
func (f *Finding) realTests() []*Test {
	if f.Violation.Late {
		return f.Test.Package.Tests
	}
	return []*Test{f.Test}
}

// whyNotRepeat returns "" unless each real run of some tests would change a file of the machine.
// The caller holds the mutex.
func whyNotRepeat(tests []*Test) string {
	for _, t := range tests {
		if t.wroteOutside != "" {
			return fmt.Sprintf("%s writes to %s, outside its module and its temporary files, so it is not repeated for real", t.Name, t.wroteOutside)
		}
	}
	return ""
}

func (s *session) startConfirming(ctx context.Context, f *Finding, isFirst bool) {
	f.Group.confirming = true
	if isFirst {
		s.confirmedCauses++
	}
	s.confirming.Go(func() {
		result := s.confirm(ctx, f)
		s.locked(func() {
			f.Real = s.orFirstRuns(f, result)
			f.Group.confirming = false
			s.listener.Confirmed(f)
			s.confirmEarly(ctx)
		})
	})
}

// orFirstRuns replaces a result that has not confirmed the answer of an aimed search, if the real
// runs before that search have shown the failure.
func (o *Outcome) orFirstRuns(f *Finding, result *confirm.Result) *confirm.Result {
	if result.Confirmed() || !f.IsAnswer || !o.Answer.Stock.Failed() {
		return result
	}
	return &confirm.Result{Failed: 1, Runs: o.Answer.Stock.Runs, Command: o.Answer.Stock.Command, Tested: result.Tested}
}

func (s *session) confirm(ctx context.Context, f *Finding) *confirm.Result {
	isolated := f.Isolated && !f.Violation.Late
	if !isolated {
		f.Test.Package.realRuns.Lock()
		defer f.Test.Package.realRuns.Unlock()
	}
	s.realSlots <- struct{}{}
	defer func() { <-s.realSlots }()
	var limit time.Duration
	s.locked(func() { limit = min(s.timeout(), s.budget.forConfirming()) })
	if limit == 0 {
		return notTried("the budget was spent")
	}
	test := s.realTest(f.Test.Package, f.Violation.Property == core.NoRace || (f.Race && f.FailsForReal))
	test.Flags = append(s.realSelection(f), test.Flags...)
	test.Args = slices.Concat(test.Args, f.Test.args)
	s.announceRealRun(f, howConfirmed(f))
	return confirm.Run(ctx, confirm.Finding{Test: test, Violation: f.Violation, Holds: f.Story.Holds, Isolated: isolated}, limit)
}

func howConfirmed(f *Finding) string {
	if len(f.Story.Holds) == 0 {
		return ""
	}
	return " with delays"
}
