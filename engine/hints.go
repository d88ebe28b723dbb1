package engine

import (
	"context"
	"errors"
	"time"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// Frequent commands name their index. Several indexes fit most of them, and choosing one costs the
// server more than running the command.
const (
	indexID        = "_id_"
	indexDelivery  = "pulse_deliveries_group_event_unique"
	indexHead      = "pulse_deliveries_sequence_acquisition"
	indexAttempts  = "pulse_history_delivery_attempt_unique"
	indexClaimable = "fencepost_history_claimable"
)

const (
	// codeBadValue is the server's answer to a hint that names no index.
	codeBadValue = 2
	// hintPause is how long such a hint is left out.
	hintPause = 10 * time.Minute
)

// run sends one command. An index may have been dropped, or exist under another name: then the
// command is sent again without its hint.
func (c *core) run(ctx context.Context, command store.Command) (store.Reply, error) {
	if until, missing := c.missingIndexes[command.Hint]; missing && c.host.Monotonic() < until {
		command.Hint = ""
	}
	reply, err := c.roundTrip(ctx, command)
	if command.Hint == "" || !store.HasCode(err, codeBadValue) || errors.Is(err, store.ErrUnknownOutcome) {
		return reply, err
	}
	c.missingIndexes[command.Hint], command.Hint = c.host.Monotonic()+hintPause, ""
	return c.roundTrip(ctx, command)
}
