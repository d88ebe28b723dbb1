package checkers_test

import (
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/internal/enginetest/searchtest"
)

func TestAFailureQuotesItsGuaranteeAndNamesTheCommands(t *testing.T) {
	run := mutantRun(t, "completion-without-status")
	text := searchtest.Explain(run, searchtest.VerdictOf(run, "I4").Violations[0])
	for _, want := range []string{
		"the guarantee: An outcome never changes", "sends attempt.reap, and in history sets status=error",
		"sends attempt.succeed, and in history sets status=success",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the explanation lacks %q:\n%s", want, text)
		}
	}
}

// I4 sees the outcome change. But the crash table shows I3, which must not say that fencing held.
func TestOverwritingTheOutcomeOfAReapedAttemptBreaksFencing(t *testing.T) {
	violationIn(t, mutantRun(t, "completion-without-status"), "I3", "whose lease has ended")
}
