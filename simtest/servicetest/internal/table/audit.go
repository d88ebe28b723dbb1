package table

// In Fencepost's own tests, a finding that its run contradicts ends the test with an error.

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/internal/core/outcome"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/audit"
)

func (r *trial) audit(v *outcome.Verdict) {
	if !audit.IsOn || v.Status == outcome.Approved {
		return
	}
	run := audit.Run{
		Journal: audit.Journal{
			Observation: r.seen, Calls: r.player.Calls(r.run.Now), Restart: r.player.Restart(),
			HasGivenRival: r.entry.HasGivenRival(),
		},
		Usual: audit.Journal{Observation: r.surveyed, Calls: r.surveyed.Calls},
	}
	if err := run.Check(v.Ending); err != nil {
		r.run.Refuse(fmt.Errorf("servicetest: in a run of the scene %s that ends with %q: %w", r.run.Scene, v.Line(), err))
	}
}
