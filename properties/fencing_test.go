package properties_test

import "testing"

// I4 sees the outcome change. But the crash table shows I3, which must not say that fencing held.
func TestOverwritingTheOutcomeOfAReapedAttemptBreaksFencing(t *testing.T) {
	violationIn(t, mutantRun(t, "completion-without-status"), "I3", "whose lease has ended")
}
