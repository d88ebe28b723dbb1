package simtest

import (
	"fmt"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/diagnose"
	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/runtime/antithesis"
	"github.com/fencepost-sim/fencepost/internal/core/search"
)

var errNoInvariant = fmt.Errorf("%w: there is no invariant; "+
	"say what must hold with World.Always, World.Finally, or a helper such as World.ExactlyOnce. "+
	"If assertions on t are the only checks, add a World.Sometimes to show that a run reaches them", ErrNothingHappens)

// checkEvaluated rejects a search that relied on the SDK's assertions, and met none. Code whose
// assertions are meant to stay unreached passes, but only in part.
func (s subject) checkEvaluated(report *Report) error {
	if s.seen.invariants.Load() || s.seen.sdk.evaluated() || report.engine {
		return nil
	}
	const none = "no run evaluated an assertion of the Antithesis SDK"
	if len(declaredAssertions()) > 0 && !slices.ContainsFunc(declaredAssertions(), antithesis.Call.MayBeUnreached) {
		return fmt.Errorf("%w; %s", errNoInvariant, none)
	}
	report.warn(none + ", and there is no other invariant")
	return nil
}

// checkBaseline rejects a world without an engine whose search would pass vacuously.
func (s subject) checkBaseline(j *journal.Journal) error {
	for i := range j.Processes {
		if diagnose.CrashLooping(j, i+1) {
			return errKeepsFailing(j, i+1)
		}
	}
	switch {
	case !s.seen.invariants.Load() && !s.seen.linksAssertions.Load() && !s.seen.sdk.evaluated() && !ownCodeAsserts():
		return errNoInvariant
	case len(search.Calls(j)) == 0 && (!s.seen.concurrent.Load() || s.seen.dialWarning() != ""):
		return fmt.Errorf("%w: no process called a database or a server, so no fault can be injected%s", ErrNothingHappens, diagnose.LastError(j))
	}
	return nil
}

// checkStarts rejects a fault-free run whose only failure is that the time ran out, while a program
// failed at each start. Replays would only start it some thousand times more.
func (s subject) checkStarts(outcome *finding.Outcome) error {
	inTime := func(v finding.Violation) bool { return !v.Overdue }
	if len(outcome.Violations) == 0 || slices.ContainsFunc(outcome.Violations, inTime) {
		return nil
	}
	j, programs := outcome.Journal, s.seen.programs.Load()
	for i, name := range j.Processes {
		if programs != nil && slices.Contains(*programs, name) && diagnose.CrashLooping(j, i+1) {
			return errKeepsFailing(j, i+1)
		}
	}
	return nil
}

func errKeepsFailing(j *journal.Journal, process int) error {
	return fmt.Errorf("%w: process %s keeps failing, even without faults%s%s",
		ErrNothingHappens, j.ProcessName(process), diagnose.LastWords(j, process), diagnose.LastOutput(j, process))
}

func usesUnsupported(j *journal.Journal) bool {
	return slices.ContainsFunc(search.Calls(j), func(s search.Site) bool { return s.Has(operation.Unsupported) })
}
