package campaign

import (
	"testing"

	"github.com/fencepost-sim/fencepost/internal/search"
)

func TestEveryStrategyOfTheEngineHasARunner(t *testing.T) {
	for _, name := range search.Engine.Names() {
		if runners[search.Engine.Strategy(name).Name] == nil {
			t.Errorf("%s has no runner", name)
		}
	}
}
