package campaign

import (
	"io"
	"slices"

	"github.com/fencepost-sim/fencepost/explore"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
)

// writeAssertions writes what the search has asserted to the file that was asked for, if one was.
func (x *Search) writeAssertions(result *explored) error {
	if x.Assertions == "" {
		return nil
	}
	return writeFile(x.Assertions, func(out io.Writer) error { return reports.WriteAssertions(out, result.assertions()) })
}

// assertions are all properties, and all declared places and branches of recovery if the strategy
// tells which it has reached.
func (r *explored) assertions() (all []reports.Assertion) {
	violated := map[string]explore.Failure{} // looked up only
	for _, failure := range explore.PerProperty(r.failures) {
		violated[failure.Violation.Property] = failure
	}
	for _, p := range properties.Everything() {
		name := p.ID + " " + p.Name
		failure, is := violated[name]
		details := map[string]any{"statement": p.Statement, "runs": r.Runs}
		if is {
			details["violation"] = failure.Violation.String()
		}
		all = append(all, reports.Assertion{Message: name, Hit: r.Runs > 0, Holds: !is, Details: details})
	}
	if r.places == nil {
		return all
	}
	declared := explore.Declared()
	slices.Sort(declared)
	for _, place := range declared {
		all = append(all, reports.Assertion{Message: "fault " + place, Reachable: true, Hit: r.places[place], Holds: r.places[place]})
	}
	for _, branch := range explore.Branches {
		taken := r.branches[branch.Name]
		all = append(all, reports.Assertion{
			Message: "recovery " + branch.Name, Reachable: true, Hit: taken, Holds: taken, Details: map[string]any{"statement": branch.What},
		})
	}
	return all
}
