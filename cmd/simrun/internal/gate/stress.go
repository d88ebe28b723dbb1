package gate

// The section "stress".

import (
	"context"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/stress"
)

func (r reader) stress(entries []value) (steps []step) {
	for _, entry := range entries {
		fields := entry.fields("packages", "budget", "timeout", "margin", "faults", "race", "no-race", "no-real-runs", "short", "run", "skip", "tags", "seed")
		var packages []string
		for _, pattern := range fields["packages"].items() {
			packages = append(packages, pattern.text())
		}
		if len(packages) == 0 {
			entry.fail("packages is empty; list patterns for go test, such as [./...]")
		}
		delete(fields, "packages")
		config := parseEntry(entry, fields, r.parse.Stress)
		steps = append(steps, func(ctx context.Context) error {
			config.Packages, config.Report, config.Keep = packages, r.Report, true
			outcome, err := config.Search(ctx, r.stderr, func(t *stress.Test, _, _ int) {
				if t.Kept != "" {
					r.kept = append(r.kept, t.Kept)
				}
			})
			if err != nil {
				return err
			}
			r.findings.Results = append(r.findings.Results, outcome.Results()...)
			return outcome.Broken()
		})
	}
	return steps
}
