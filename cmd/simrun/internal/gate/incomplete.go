package gate

import (
	"fmt"
	"strings"

	"github.com/fencepost-sim/fencepost/reports"
)

// strictness is a result that fails if any other is incomplete or skipped, so that every report
// shows why the gate has failed.
func strictness(results []reports.Result) reports.Result {
	var names []string
	for _, r := range results {
		if r.Skipped != "" && !r.Fails() && !r.IsExcused {
			names = append(names, r.Name)
		}
	}
	check := reports.Check{Name: "nothing is incomplete"}
	if len(names) > 0 {
		what := fmt.Sprintf("%d incomplete or skipped: %s", len(names), strings.Join(names, ", "))
		check.Violations = []reports.Violation{{What: what, Fix: "Remove the reason of each, or run the gate without strict."}}
	}
	return reports.Result{Kind: "section", Name: "strict", Checks: []reports.Check{check}}
}
