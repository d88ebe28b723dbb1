package engine_test

import (
	"fmt"
	"testing"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/testutil/golden"
)

// Command counts are deterministic. A redundant command breaks no invariant, so only a count finds
// it.
func TestCommandCounts(t *testing.T) {
	unordered, ordered := engine.SubscribeOptions{Unordered: true}, engine.SubscribeOptions{}
	idle := countCommands(t, burst{}, ordered)
	per := func(published burst, options engine.SubscribeOptions) float64 {
		return float64(countCommands(t, published, options)-countCommands(t, burst{}, options)) / float64(published.events)
	}
	both := func(format string, published burst) string {
		return fmt.Sprintf(format+" / "+format, per(published, unordered), per(published, ordered))
	}
	fleet := float64(countFleet(t, 20, 20)-countFleet(t, 20, 0)) / 20
	golden.Table(t, "../docs/figures.md", "### Database commands", [][]string{
		{"load", "commands"},
		{"burst of 400, unordered / ordered, per event", both("%.2f", burst{400, false})},
		{"burst of 400 by `PublishAll`, unordered / ordered, per event", both("%.2f", burst{400, true})},
		{"one isolated event, unordered / ordered", both("%.0f", burst{1, false})},
		{"idle, per poll", fmt.Sprintf("%.2f", float64(idle)/(measuredSpan.Seconds()/3))},
		{"20 processes, one isolated event", fmt.Sprintf("%.1f", fleet)},
	})
}
