package reports

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/properties"
)

// Vacuous reports whether the check is an invariant that is known to have judged no case.
func (c *Check) Vacuous() bool {
	return c.Exercise != nil && c.Exercise.Vacuous() || c.Runs != nil && c.Runs.Exercised == 0
}

// exercised returns what the check showed, or "" if its cases were not counted.
func (c *Check) exercised() properties.Status {
	switch {
	case c.Exercise != nil:
		return c.Exercise.Status
	case c.Runs != nil:
		return properties.StatusOf(len(c.Violations) > 0, c.Runs.Exercised, c.Runs.Excused)
	}
	return ""
}

// whyVacuous says why a vacuous check judged no case.
func (c *Check) whyVacuous() string {
	switch {
	case c.Exercise != nil:
		return c.Exercise.String()
	case c.Runs.Excused > 0:
		return fmt.Sprintf("excused in %d runs, and checked in none", c.Runs.Excused)
	}
	return string(properties.NotExercised)
}

// runCount returns in how many runs the check judged a case, or nil if its cases were not counted.
func (c *Check) runCount() *explore.RunCount {
	if c.Exercise == nil {
		return c.Runs
	}
	return &explore.RunCount{Exercised: min(1, c.Exercise.Checked+len(c.Violations)), Excused: min(1, c.Exercise.Excused)}
}

func (r *Result) exercised() explore.Exercised {
	all := explore.Exercised{}
	for i := range r.Checks {
		if runs := r.Checks[i].runCount(); runs != nil {
			all[r.Checks[i].ID] = *runs
		}
	}
	return all
}

// Count adds what further runs exercised. From then on the checks count runs, and not cases.
func (r *Result) Count(more explore.Exercised) {
	r.Checks = slices.Clone(r.Checks) // the first run's page may share them
	for i := range r.Checks {
		check := &r.Checks[i]
		if runs := check.runCount(); runs != nil {
			check.Exercise, check.Runs = nil, new(runs.Plus(more[check.ID]))
		}
	}
}

// Unchecked names the invariants that judged a case in none of the results, or returns "".
func Unchecked(results ...Result) string {
	all := explore.Exercised{}
	for i := range results {
		all.Add(results[i].exercised())
	}
	return UncheckedOf(all)
}

// UncheckedOf is Unchecked for counts that have an entry for each invariant that applies.
func UncheckedOf(all explore.Exercised) string {
	var ids []string
	for _, p := range properties.Everything() {
		if runs, applies := all[p.ID]; applies && runs.Exercised == 0 {
			ids = append(ids, p.ID)
		}
	}
	if len(ids) == 0 {
		return ""
	}
	slices.SortStableFunc(ids, properties.CompareIDs)
	return "Not exercised, or always excused: " + NameInvariants(ids...) + "."
}

// NameInvariants lists invariants by their IDs and their plain names, as in "I3 fencing".
func NameInvariants(ids ...string) string {
	all, titles := properties.Everything(), slices.Clone(ids)
	for i, id := range ids {
		if at := slices.IndexFunc(all, func(p properties.Property) bool { return p.ID == id }); at >= 0 {
			titles[i] = properties.Plain(id + " " + all[at].Name)
		}
	}
	return strings.Join(titles, ", ")
}
