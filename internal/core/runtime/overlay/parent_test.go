package overlay

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/core/text/live"
)

func TestARebuiltTestGetsTheVariableThatLiveReads(t *testing.T) {
	if consoleVariable != live.ConsoleVariable {
		t.Errorf("got %s, want %s", consoleVariable, live.ConsoleVariable)
	}
}
