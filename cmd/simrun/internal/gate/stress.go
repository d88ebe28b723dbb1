package gate

// The section "stress".

import (
	"context"
	"errors"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
)

// stress returns one step for all entries, since their causes are ranked together.
func (r reader) stress(entries []value) []step {
	var configs []*stress.Config
	for _, entry := range entries {
		fields := entry.fields(sectionKeys["stress"]...)
		var packages []string
		for _, pattern := range fields["packages"].items() {
			packages = append(packages, pattern.text())
		}
		if len(packages) == 0 {
			entry.fail("packages is empty; list patterns for go test, such as [./...]")
		}
		delete(fields, "packages")
		config := parseEntry(entry, fields, r.parse.Stress)
		if config != nil {
			config.Packages = packages
			configs = append(configs, config)
		}
	}
	if len(configs) == 0 {
		return nil
	}
	return []step{func(ctx context.Context) error { return r.runStress(ctx, configs) }}
}

func (g *Gate) runStress(ctx context.Context, configs []*stress.Config) error {
	var outcomes []*stress.Outcome
	var undecided error
	for _, config := range configs {
		config.Report = g.Report
		config.Keep = config.Against == ""
		outcome, err := config.Search(ctx, &stress.Status{Out: g.stderr})
		if outcome == nil {
			return err
		}
		outcomes = append(outcomes, outcome)
		if outcome.Interrupted {
			break // the outcome says that
		}
		undecided = errors.Join(undecided, err)
	}
	outcome := stress.Merge(outcomes...)
	g.kept = append(g.kept, outcome.KeptPlans()...)
	err := outcome.WriteFiles(g.Report, "")
	g.findings.Results = append(g.findings.Results, outcome.Results()...)
	return errors.Join(err, undecided, outcome.Broken())
}
