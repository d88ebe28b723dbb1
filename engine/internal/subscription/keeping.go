package subscription

// A higher version of the policy may keep less. But a deploy can be rolled back, and its version
// stays stored. So a replica with a lower version stores what it keeps beside the policy, and the
// longer applies. Only a running replica of the stored version takes that back.

import (
	"context"
	"log/slog"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// ReviewKeeping compares what a subscription keeps with what this process has asked for. Each poll
// calls it for the subscriptions that have a version.
//
// While replicas of both versions run, they overrule each other. The higher version waits for as
// long as a deploy may take, so that is rare, and the other answers at its next poll.
func (r *Registry) ReviewKeeping(ctx context.Context, topic *Topic, stored lifecycle.Subscription) error {
	if topic.Wanted.Version < stored.Policy.Version {
		return r.keepAtLeast(ctx, stored, topic.Wanted.Keeping)
	}
	keepsMore := stored.Policy.Keeping != (lifecycle.Keeping{}) && stored.Replica.Keeping != stored.Policy.Keeping
	switch {
	case !keepsMore || topic.Wanted.Version > stored.Policy.Version:
		topic.Timers.Overrule = 0
	case topic.Timers.Overrule == 0:
		topic.Timers.Overrule = r.Now() + protocol.DeployWindow
	case r.Now() >= topic.Timers.Overrule:
		topic.Timers.Overrule = 0
		return r.keep(ctx, stored, stored.Policy.Keeping)
	}
	return nil
}

// keepAtLeast makes a subscription of a higher version keep all that this process wants kept.
func (r *Registry) keepAtLeast(ctx context.Context, stored lifecycle.Subscription, wanted lifecycle.Keeping) error {
	kept := stored.Keeping()
	if kept.AtLeast(wanted) == kept {
		return nil
	}
	r.Log(slog.LevelWarn, "fencepost: a higher SubscribeOptions.Version has a shorter retention or ExpireUnfinished; "+
		"the group keeps what this replica asks for", slog.String("topic", stored.Topic))
	return r.keep(ctx, stored, kept.AtLeast(wanted))
}

func (r *Registry) keep(ctx context.Context, stored lifecycle.Subscription, kept lifecycle.Keeping) error {
	_, err := r.Run(ctx, r.Commands.KeepBeside(stored, kept))
	return err
}
