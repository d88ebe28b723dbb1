package campaign

import (
	"io"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
)

// writeAssertions writes the file for --assertions, if it is set.
func (x *Search) writeAssertions(result *searchResult) error {
	if x.Assertions == "" {
		return nil
	}
	return writeFile(x.Assertions, func(out io.Writer) error { return reports.WriteAssertions(out, result.assertions()) })
}

// assertions lists all invariants, plus the injection points and recovery branches if the strategy
// measures their coverage.
func (r *searchResult) assertions() (all []reports.Assertion) {
	violated := map[string]explore.Failure{}
	for _, failure := range explore.PerProperty(r.failures) {
		violated[failure.Violation.Property] = failure
	}
	for _, p := range properties.Everything() {
		name := p.ID + " " + p.Name
		failure, failed := violated[name]
		details := map[string]any{"statement": p.Statement, "runs": r.Runs}
		hit := r.Runs > 0
		if runs := r.Exercised[p.ID]; !r.uncounted {
			hit = failed || runs.Exercised > 0
			details["status"] = properties.StatusOf(failed, runs.Exercised, runs.Excused)
			details["exercised"], details["excused"] = runs.Exercised, runs.Excused
		}
		if failed {
			details["violation"] = failure.Violation.String()
		}
		all = append(all, reports.Assertion{Message: name, Hit: hit, Holds: !failed, Details: details})
	}
	if r.points == nil {
		return all
	}
	declared := explore.Declared()
	slices.Sort(declared)
	for _, point := range declared {
		all = append(all, reports.Assertion{Message: "fault " + point, Reachable: true, Hit: r.points[point], Holds: r.points[point]})
	}
	for _, branch := range explore.Branches {
		taken := r.branches[branch.Name]
		all = append(all, reports.Assertion{
			Message: "recovery " + branch.Name, Reachable: true, Hit: taken, Holds: taken,
			Details: map[string]any{"statement": branch.What},
		})
	}
	return all
}
