package executor

import (
	"cmp"
	"context"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/lineage"
)

// withLineage prepares the context for guards, if replaced groups share the event.
func (x *execution) withLineage(ctx context.Context, event lifecycle.Event) context.Context {
	sharers := x.sharers(event)
	if len(sharers) == 1 && x.delivery.KeyGroup == "" {
		return ctx
	}
	resolve := func(rebuilt bool) (groups []string, keyGroup string, err error) {
		x.Host.Enter(func() {
			if x.delivery.KeyGroup == "" {
				err = x.recordKeyGroup(ctx, event, rebuilt)
			}
			groups, keyGroup = x.sharers(event).Groups(), x.delivery.KeyGroup
		})
		return groups, keyGroup, err
	}
	return lineage.With(ctx, lineage.Lineage{Groups: sharers.Groups(), Resolve: resolve, Attempt: ctx})
}

func (x *execution) sharers(event lifecycle.Event) lifecycle.Sharers {
	return lifecycle.SharersOf(event, x.Group, x.topic.Predecessors)
}

// recordKeyGroup rereads the subscription first: a process that already knows of a removal passes
// its own group's key without recording that.
func (x *execution) recordKeyGroup(ctx context.Context, event lifecycle.Event, rebuilt bool) error {
	reply, err := x.Run(ctx, x.Commands.KeyEvidence(event, x.sharers(event), x.ClusterTime))
	if err != nil {
		return err
	}
	for _, found := range reply.Documents {
		if current := lifecycle.DecodeSubscription(found).Predecessors; current != nil {
			x.topic.Predecessors = current
		}
	}
	chosen := x.sharers(event).KeyGroup(reply.Documents, x.attempt.ID, rebuilt)
	reply, err = x.Run(ctx, x.Commands.RecordKeyGroup(x.delivery, chosen))
	if err == nil {
		x.delivery.KeyGroup = cmp.Or(lifecycle.DecodeDelivery(reply.Document).KeyGroup, chosen)
	}
	return err
}
