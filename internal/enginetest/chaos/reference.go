package chaos

// The service's own collections are the verdict: a run with a fault must leave what runs without
// faults leave. Package outcome compares them, as it does for a simulated application.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/internal/enginetest/chaos/player"
	"github.com/fencepost-sim/fencepost/reports"
)

// What a run can do to a collection.
const (
	lost    = "lost"
	doubled = "doubled"
	undone  = "undone"
	changed = "changed"
)

// inCollection joins one of those with its collection, in the name of a check.
const inCollection = " in "

const dataStatement = "The service's own collections end as they do without a fault, apart from IDs and times."

// reference is what one load leaves without faults.
type reference struct {
	form *outcome.Form
	want *outcome.Snapshot
	// unsteady has the collections in which even the runs without faults differ.
	unsteady []string
}

// newReference takes the data of several runs. Real runs vary their IDs and times by themselves.
func newReference(runs []player.Data, ignored *outcome.Ignored) *reference {
	samples := []outcome.Sample{{Listing: runs[0].Listing, Axis: outcome.Plain}}
	for _, run := range runs[1:] {
		samples = append(samples, outcome.Sample{Listing: run.Listing, Axis: outcome.Random})
	}
	form, learned := outcome.Learn([][]outcome.Sample{samples}, ignored)
	r := &reference{form: form, want: learned[0].Ends[0]}
	for _, race := range learned[0].Races {
		r.unsteady = append(r.unsteady, race.Subjects()...)
	}
	return r
}

// unchecked names the collections and fields that cannot be compared.
func (r *reference) unchecked() []string {
	_, _, fields := r.form.Normalized()
	return append(fields, r.unsteady...)
}

func (r *reference) compare(data player.Data) outcome.Outcome {
	differences := r.form.Compare(nil, r.want, r.form.Apply(data.Listing))
	return slices.DeleteFunc(differences, func(d outcome.Difference) bool { return slices.Contains(r.unsteady, d.Source) })
}

// isComplete reports whether the data lacks nothing that more time could bring.
func (r *reference) isComplete(data player.Data) bool {
	return !slices.ContainsFunc(r.compare(data), func(d outcome.Difference) bool {
		return harmOf(d) == lost || harmOf(d) == undone
	})
}

// harmOf sorts a difference. A counter that is higher has had an update twice, and a status that
// has another word has not had its last one.
func harmOf(d outcome.Difference) string {
	switch {
	case d.Class == outcome.Missing || d.Kind == outcome.Lower:
		return lost
	case d.Class == outcome.Doubled || d.Kind == outcome.Higher:
		return doubled
	case d.Kind == outcome.NotSet || d.Kind == outcome.OtherWord:
		return undone
	}
	return changed
}

// checks returns a failed check for each harm in each collection, or else one that has passed.
func (r *reference) checks(data player.Data) (checks []reports.Check) {
	for _, d := range r.compare(data) {
		name := harmOf(d) + inCollection + cmp.Or(d.Source, d.Subject)
		violation := reports.Violation{What: d.Line, Story: strings.Join(d.Diff, "\n")}
		i := slices.IndexFunc(checks, func(c reports.Check) bool { return c.Name == name })
		if i < 0 {
			i = len(checks)
			checks = append(checks, reports.Check{Name: name, Statement: dataStatement})
		}
		checks[i].Violations = append(checks[i].Violations, violation)
	}
	if len(checks) == 0 {
		return []reports.Check{{Name: sameData, Statement: dataStatement}}
	}
	return checks
}

// sameData names the check that passes if no collection has come to harm.
const sameData = "same data"

// splitHarm is the inverse of the name of a failed check of the data.
func splitHarm(check *reports.Check) (harm, collection string, ok bool) {
	if check.Statement != dataStatement {
		return "", "", false
	}
	return strings.Cut(check.Name, inCollection)
}

// samples is how many runs without faults make a reference.
const samples = 3

// learnReference runs a load without faults, and returns the first of its rounds too.
func (s *service) learnReference(events int) (*reference, *player.Round, error) {
	rounds := make([]*player.Round, samples)
	err := inParallel(samples, func(i int) (err error) {
		for range rowTries { // a stall can cost a lease, and so is a fault
			rounds[i], err = s.pool.try(player.Sample(events, i == samples-1))
			if err != nil || rounds[i].Slow <= rounds[i].Lease/2 {
				break
			}
		}
		if err == nil && !rounds[i].Settled {
			return fmt.Errorf("%w: without any fault, the service has not finished %d events", player.ErrInconclusive, events)
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	var runs []player.Data
	for _, round := range rounds {
		runs = append(runs, round.Data)
	}
	return newReference(runs, s.Service.Ignored), rounds[0], nil
}
