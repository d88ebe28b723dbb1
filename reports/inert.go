package reports

// The text of a test reaches every format through one filter, so that printing a report cannot
// drive a terminal or a CI runner.

import (
	"io"
	"slices"

	"github.com/fencepost-sim/fencepost/internal/core/text/inert"
)

// filtered lets a format write a copy of the results, whose text is inert.
func filtered(write func(io.Writer, []Result) error) func(io.Writer, []Result) error {
	return func(out io.Writer, results []Result) error { return write(out, inertResults(results)) }
}

func makeInert(texts ...*string) {
	for _, text := range texts {
		*text = inert.Text(*text)
	}
}

// changed returns a copy of a slice, in which change has been applied to each element.
func changed[T any](all []T, change func(*T)) []T {
	all = slices.Clone(all)
	for i := range all {
		change(&all[i])
	}
	return all
}

func inertLines(lines []string) []string {
	return changed(lines, func(line *string) { makeInert(line) })
}

func inertResults(results []Result) []Result {
	return changed(results, func(r *Result) {
		makeInert(&r.Name, &r.Note, &r.Skipped, &r.Reproduce)
		r.Checks = changed(r.Checks, func(c *Check) {
			makeInert(&c.Name, &c.Statement)
			c.Notes = inertLines(c.Notes)
			c.Violations = changed(c.Violations, func(v *Violation) {
				makeInert(&v.What, &v.Story, &v.Reproduce)
				v.Plan = inertLines(v.Plan)
				v.Path = changed(v.Path, func(t *Turn) { makeInert(&t.What) })
			})
		})
		r.Causes = changed(r.Causes, func(c *Cause) {
			makeInert(&c.Title, &c.Evidence, &c.Story, &c.Confirmation, &c.Patch, &c.Reproduce)
			c.Failures = inertLines(c.Failures)
			c.Steps = inertLines(c.Steps)
		})
		r.Margins = changed(r.Margins, func(m *Margin) { makeInert(&m.What, &m.Story, &m.Reproduce) })
	})
}
