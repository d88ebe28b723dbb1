package runner

// Before plans had a line of rules, comments in a kept file said how it was to run.

import (
	"strings"

	"github.com/fencepost-sim/fencepost/faults"
)

// rulesOfOldFile returns the rules of a kept file that states none. A rule that is newer than the
// line of rules does not belong here: such a file has to run without it.
func rulesOfOldFile(text string) *faults.Rules {
	// A file that a user has written has no line for its test, and never had the last two marks.
	wasSaved := strings.Contains(text, "\n# test: ")
	isOfMissingJob := strings.Contains(firstLine(text), ": 0 times")
	return &faults.Rules{
		WaitForJobs: !isOfMissingJob || strings.Contains(text, "# the run waits for missing jobs"),
		Checkup:     !wasSaved || strings.Contains(text, "# the run ends with a checkup"),
		StoreTimers: !wasSaved || strings.Contains(text, "# TCP's timers run on connections to stores"),
	}
}
