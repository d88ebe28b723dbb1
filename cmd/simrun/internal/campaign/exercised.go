package campaign

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/reports"
)

// Minimums are what the gate demands of a search.
type Minimums struct {
	Coverage  float64        // percentage of the injection points reached
	Exercised map[string]int // runs, by invariant ID
}

// exerciseTable says in how many runs each invariant judged a case, and names those that never did.
func (r *searchResult) exerciseTable() string {
	if r.uncounted {
		return "  runs that exercised each invariant: unknown, since a shard is from an earlier version\n"
	}
	all := properties.Everything()
	slices.SortStableFunc(all, func(a, b properties.Property) int { return properties.CompareIDs(a.ID, b.ID) })
	var b strings.Builder
	var never []string
	heading := ""
	for _, p := range all {
		runs := r.Exercised[p.ID]
		if runs.Exercised == 0 && runs.Excused == 0 {
			never = append(never, p.ID)
			continue
		}
		kind := "guarantee"
		if p.Conformance {
			kind = "conformance check"
		}
		if kind != heading {
			heading = kind
			fmt.Fprintf(&b, "  runs that exercised each %s:\n", kind)
		}
		fmt.Fprintf(&b, "    %7d  %s", runs.Exercised, properties.Label(p.ID, p.Name))
		if runs.Excused > 0 {
			fmt.Fprintf(&b, "; %d with an excuse", runs.Excused)
		}
		b.WriteString("\n")
	}
	if len(never) > 0 {
		fmt.Fprintf(&b, "  not exercised: %s\n", reports.NameInvariants(never...))
	}
	return b.String()
}

func (r *searchResult) minimumExercise(minimums map[string]int) reports.Check {
	check := reports.Check{Name: "exercised", Statement: "Each invariant is exercised in the required number of runs."}
	var short []string
	for _, p := range properties.Everything() {
		if runs, required := r.Exercised[p.ID].Exercised, minimums[p.ID]; runs < required {
			short = append(short, fmt.Sprintf("%s in %d runs, required: %d", properties.Plain(p.ID+" "+p.Name), runs, required))
		}
	}
	if len(short) > 0 {
		check.Violations = []reports.Violation{{What: strings.Join(short, "; "), Fix: "Raise the search's runs, or lower exercised."}}
	}
	return check
}
