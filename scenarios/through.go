package scenarios

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mongodriver"
	"github.com/fencepost-sim/fencepost/sim"
)

// Through selects how the engines of a run reach the database.
type Through string

const (
	// ThroughModel, the default, passes the engine's commands directly to the model.
	ThroughModel Through = ""
	// ThroughDriver is the production path: mongostore, the official driver, the wire protocol, and
	// then the same model. Requests and replies are lost on the wire, so the driver's retries are
	// part of the run.
	ThroughDriver Through = "driver"
)

// ParseThrough parses "model" or "driver".
func ParseThrough(text string) (Through, error) {
	if text == "model" {
		return ThroughModel, nil
	}
	_, err := Through(text).connector()
	return Through(text), err
}

func (t Through) connector() (func(*sim.World) func(*sim.Process) store.Store, error) {
	switch t {
	case ThroughModel:
		return nil, nil
	case ThroughDriver:
		return mongodriver.Through, nil
	}
	return nil, fmt.Errorf("%w way to the database %q; must be one of: model, driver", ErrUnknown, string(t))
}
