package campaign

import (
	"fmt"
	"io"
	"strings"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/explore"
	"github.com/fencepost-sim/fencepost/reports"
)

func (x *Search) writeReport(result *searchResult, stderr io.Writer) error {
	if x.Report == "" {
		return nil
	}
	bar := terminal.NewProgress(stderr, 1)
	bar.Say("writing reports")
	defer bar.Clear()
	searched, found := x.result(result)
	return x.seen.WriteFiles(x.Report, []reports.Result{searched}, found)
}

// result converts a search result for package reports.
func (x *Search) result(result *searchResult) (searched reports.Result, found []reports.Found) {
	for _, f := range result.Found {
		found = append(found, reports.Found{Failure: f.failure, Reproduce: f.Reproduce})
	}
	runs := map[*explore.Outcome]bool{} // one can violate several properties
	violations := map[string]int{}
	for _, failure := range result.failures {
		violations[failure.Violation.Property]++
		runs[failure.Outcome] = true
	}
	name := fmt.Sprintf("%s, seed %d", x.Strategy, x.Seed)
	searched = reports.Searched(name, result.Runs, len(runs), found)
	for i := range searched.Checks {
		check := &searched.Checks[i]
		check.Unlisted = violations[check.Title()] - len(check.Violations)
		if !result.uncounted {
			check.Runs = new(result.Exercised[check.ID])
		}
	}
	if result.Interrupted {
		searched.Skipped = result.note()
		searched.Inconclusive = true
	} else if note := result.note(); note != "" {
		searched.Note = sentence(note)
	}
	if verdict := result.mutantVerdict(); verdict != "" {
		searched.Note = strings.TrimSpace(sentence(verdict) + " " + searched.Note)
	}
	if x.Strategy == "places" && result.Complete {
		searched.Checks = append(searched.Checks, result.coverageCheck())
	}
	return searched, found
}

// sentence capitalizes text and appends a period.
func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] + "." }

// coverageCheck is the check that the "places" strategy adds to the invariants.
func (r *searchResult) coverageCheck() reports.Check {
	check := reports.Check{
		Name:       "coverage",
		Statement:  "Every injection point and recovery branch is reached.",
		Violations: []reports.Violation{},
	}
	if r.CoverageFailed {
		check.Violations = append(check.Violations, reports.Violation{
			What: strings.Join(r.Summary, "; "),
			Fix:  "Give the search a workload that reaches each injection point that it names, or remove a step that the engine no longer has.",
		})
	}
	return check
}

func (r *searchResult) minimumCoverage(percent float64) reports.Check {
	check := reports.Check{Name: "coverage", Statement: fmt.Sprintf("At least %g %% of the injection points are reached.", percent)}
	reached, points := 0, explore.Declared()
	for _, point := range points {
		if r.points[point] {
			reached++
		}
	}
	if all := len(points); float64(reached*100) < percent*float64(all) {
		what := fmt.Sprintf("%d of %d injection points were reached (%d %%); required: %g %%", reached, all, reached*100/all, percent)
		check.Violations = append(check.Violations, reports.Violation{
			What: what, Fix: "Raise the search's runs, use the strategy places, which aims at every injection point, or lower coverage.",
		})
	}
	return check
}
