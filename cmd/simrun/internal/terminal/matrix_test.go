package terminal_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/campaign"
	"github.com/fencepost-sim/fencepost/cmd/simrun/internal/terminal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants/planting"
	"github.com/fencepost-sim/fencepost/properties"
)

func TestTheMatrixOfMutantsFitsATerminal(t *testing.T) {
	results := []planting.Result{{Name: "shy", Caught: "I1", Survived: "mutant shy: I1 was not violated in 101 runs"}}
	for _, p := range properties.Everything() {
		results = append(results, planting.Result{
			Name: "a-mutant-that-only-one-finds", Caught: p.ID, Properties: []string{p.ID}, Runs: 1, Seconds: 0.1,
		})
	}
	results[5].Properties = []string{"I1", "I2", "I3", "I4", "I5", "I6", "I7", "I8", "I9", "I10", "I11", "I12", "I13", "I14"}
	for _, width := range []int{80, 120} {
		var screen bytes.Buffer
		if _, err := terminal.OfWidth(&screen, width).Write([]byte(campaign.Matrix(results, width))); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(screen.String()) {
			if length := len([]rune(strings.TrimSuffix(line, "\n"))); length > width {
				t.Errorf("%d columns on a terminal with %d: %s", length, width, line)
			}
		}
	}
	if wide := campaign.Matrix(results, 0); !strings.Contains(wide, "KILL") || !strings.Contains(wide, "choices    time") {
		t.Errorf("files get\n%s", wide)
	}
}
