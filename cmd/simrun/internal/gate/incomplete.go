package gate

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/reports"
	"github.com/fencepost-sim/fencepost/simtest"
)

// caveats match what simtest logs about a pass that vouches for less than was asked: its search ran
// out of budget, its runs do not replay, it lacked the runtime, it used something unsimulated, or
// it dialed an address that the world lacks.
var caveats = regexp.MustCompile(`(?m)(?:` + regexp.QuoteMeta(simtest.CutShort) +
	`|nondeterminism: two runs |not simulated without the deterministic runtime: ` +
	`|\.go:\d+: (?:not simulated: |a process dialed |a connection string of p\.URI )).*$`)

var locationPrefix = regexp.MustCompile(`^\.go:\d+: `)

// incomplete says why the pass of a test is incomplete. It returns "" if it is not.
func incomplete(output string) string {
	var reasons []string
	for _, found := range caveats.FindAllString(output, -1) {
		if found = locationPrefix.ReplaceAllString(found, ""); !slices.Contains(reasons, found) {
			reasons = append(reasons, found)
		}
	}
	if len(reasons) == 0 {
		return ""
	}
	return "incomplete: " + strings.Join(reasons, "; ")
}

// strictness is a result that fails if any other is incomplete or skipped, so that every report
// shows why the gate has failed.
func strictness(results []reports.Result) reports.Result {
	var names []string
	for _, r := range results {
		if r.Skipped != "" && !fails(r) {
			names = append(names, r.Name)
		}
	}
	check := reports.Check{Name: "nothing is incomplete"}
	if len(names) > 0 {
		what := fmt.Sprintf("%d incomplete or skipped: %s", len(names), strings.Join(names, ", "))
		check.Violations = []reports.Violation{{What: what}}
	}
	return reports.Result{Kind: "section", Name: "strict", Checks: []reports.Check{check}}
}
