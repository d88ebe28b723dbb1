package subscription

import (
	"context"
	"log/slog"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
)

// This file has what only the subscriptions that older releases have stored need.

// recordOlderTakeover stores the predecessors of a group that has taken over without recording
// them, as release 0.4 did.
func (r *Registry) recordOlderTakeover(ctx context.Context, own *lifecycle.Subscription, lineage []lifecycle.Predecessor) error {
	// Release 0.5 records a poll interval. Without one, only releases that pass their own
	// group's key to guards have run here.
	lineage[0].SeparateKeys = own.PollInterval == 0
	reply, err := r.Run(ctx, r.Commands.RecordPredecessors(own.ID, lineage))
	own.Predecessors = lifecycle.DecodeSubscription(reply.Document).Predecessors
	return err
}

// warnOfTruncatedDelay is for a stored policy that equals Request.Truncated.
func (r *Registry) warnOfTruncatedDelay(topic string) {
	r.Log(slog.LevelWarn, "fencepost: the group retries without a delay, since an earlier release has rounded "+
		"RetryDelay down to zero; raise SubscribeOptions.Version to round it up", slog.String("topic", topic))
}
