package engine_test

import (
	"os"
	"strings"
	"testing"

	"fmt"

	"github.com/fencepost-sim/fencepost/engine"
)

// Command counts are deterministic. A redundant command breaks no invariant, so only a count finds
// it.
func TestTheManualSaysWhatEventsCost(t *testing.T) {
	text, err := os.ReadFile("../docs/figures.md")
	if err != nil {
		t.Fatal(err)
	}
	unordered, ordered := engine.SubscribeOptions{Unordered: true}, engine.SubscribeOptions{}
	idle := countCommands(t, burst{}, ordered)
	per := func(published burst, options engine.SubscribeOptions) float64 {
		return float64(countCommands(t, published, options)-countCommands(t, burst{}, options)) / float64(published.events)
	}
	for _, row := range []string{
		fmt.Sprintf("| burst of 400 by `PublishAll`, unordered / ordered, per event | %.2f / %.2f |",
			per(burst{400, true}, unordered), per(burst{400, true}, ordered)),
		fmt.Sprintf("| burst of 400, unordered / ordered, per event | %.2f / %.2f |", per(burst{400, false}, unordered),
			per(burst{400, false}, ordered)),
		fmt.Sprintf("| one isolated event, unordered / ordered | %.0f / %.0f |", per(burst{1, false}, unordered),
			per(burst{1, false}, ordered)),
		fmt.Sprintf("| idle, per poll | %.2f |", float64(idle)/(measuredSpan.Seconds()/3)),
		fmt.Sprintf("| 20 processes, one isolated event | %.1f |", float64(countFleet(t, 20, 20)-countFleet(t, 20, 0))/20),
	} {
		if !strings.Contains(string(text), "\n"+row) {
			t.Errorf("docs/figures.md lacks the row %s", row)
		}
	}
}
