package subscription

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
)

// maxAgreeTries bounds the retries after other replicas have replaced the policy concurrently.
const maxAgreeTries = 10

// agree returns the group's subscription. The policy with the higher version wins. Equal versions
// that differ are refused.
func (r *Registry) agree(ctx context.Context, topic string, request Request) (stored lifecycle.Subscription, err error) {
	wanted := request.Policy
	refuse := func(remedy string) error {
		return r.Invalid("SubscribeOptions for topic "+topic, wanted.String(),
			"what consumer group "+r.Group+" has stored: "+stored.Policy.String()+"; "+remedy)
	}
	for range maxAgreeTries {
		stored, err = r.findOrCreate(ctx, topic, request)
		if err == nil && stored.Policy.Retention == 0 { // the legacy Pulse library stored it
			err = r.refuseNewerPulse(ctx, topic, "Options.ConsumerGroup", r.Group)
		}
		write, next := r.Commands.ReplacePolicy, wanted
		switch {
		case err != nil:
			return stored, err
		case !stored.Policy.Compatible(wanted):
			return stored, refuse("the order and delivery can only change with another consumer group: see SubscribeOptions.Replaces")
		case wanted.Version < stored.Policy.Version:
			return stored, r.keepAtLeast(ctx, stored, wanted.Keeping)
		case stored.Policy.Matches(wanted), stored.Policy.Matches(request.Truncated):
			write, next = r.Commands.StoreKeeping, stored.Policy
			next.Keeping = wanted.Keeping.AtLeast(stored.Policy.Keeping)
			if next.Keeping == stored.Policy.Keeping && next.Keeping == stored.Replica.Keeping {
				r.warnOfOptionsNotInForce(topic, stored.Policy, wanted)
				return stored, nil
			}
		case stored.Policy.Matches(wanted.Unextended()) && stored.Policy.Extension == (lifecycle.Extension{}):
			write, next = r.Commands.ExtendPolicy, stored.Policy
			next.Extension = wanted.Extension
		case wanted.Version == stored.Policy.Version:
			return stored, refuse("to replace that, use a higher SubscribeOptions.Version")
		}
		reply, err := r.Run(ctx, write(stored, next))
		if err != nil {
			return stored, err
		}
		if reply.Matched == 0 {
			continue
		}
		r.OnNewOptions()
		if next.Version > stored.Policy.Version {
			stored.Policy = next
			stored.Audited = lifecycle.Position{}
			return stored, nil
		}
	}
	return stored, fmt.Errorf("fencepost: the policy of group %s for topic %s keeps changing concurrently", r.Group, topic)
}

// warnOfOptionsNotInForce names the options that a replica of the stored version may differ in.
func (r *Registry) warnOfOptionsNotInForce(topic string, stored, wanted lifecycle.Policy) {
	if stored.Keeping != wanted.Keeping {
		r.Log(slog.LevelWarn, "fencepost: the group keeps the longer retention of another replica; "+
			"raise SubscribeOptions.Version to shorten it", slog.String("topic", topic))
	}
	if stored.RetryDelay != wanted.RetryDelay {
		r.Log(slog.LevelWarn, "fencepost: the group retries without a delay, since an earlier release has rounded "+
			"RetryDelay down to zero; raise SubscribeOptions.Version to round it up", slog.String("topic", topic))
	}
}

// findOrCreate relies on the unique index to make racing replicas agree on one subscription.
func (r *Registry) findOrCreate(ctx context.Context, topic string, request Request) (lifecycle.Subscription, error) {
	wanted, replaces := request.Policy, request.Replaces
	find := r.Commands.FindSubscription(topic)
	if stored, err := r.FindOne(ctx, find); stored != nil || err != nil {
		own := lifecycle.DecodeSubscription(stored)
		if err == nil && replaces != "" {
			err = r.checkReplaced(ctx, topic, replaces, own)
		}
		return own, err
	}
	created := lifecycle.Subscription{ID: r.Host.NewID(), Policy: wanted, PollInterval: r.PollInterval, Replica: request.Replica}
	now := bson.NewDateTimeFromTime(r.ServerNow())
	omitted := 0
	if replaces != "" {
		if err := r.takeOver(ctx, topic, replaces, &created); err != nil {
			return created, err
		}
	} else if wanted.OffsetReset != lifecycle.Earliest {
		var err error
		omitted, err = r.start(ctx, topic, request.DefaultStart, &created)
		if err != nil {
			return created, err
		}
	}
	created.Audited = created.AuditStart(r.ClusterTime)
	switch _, err := r.Run(ctx, r.Commands.CreateSubscription(topic, created, now)); {
	case err == nil:
		r.OnNewOptions()
		r.logOmitted(topic, omitted, request.DefaultStart)
	case !store.IsDuplicateKey(err):
		return created, err
	}
	stored, err := r.FindOne(ctx, find)
	if err == nil && stored == nil {
		err = fmt.Errorf("fencepost: the subscription of group %s to topic %s vanished while it was created", r.Group, topic)
	}
	return lifecycle.DecodeSubscription(stored), err
}

// recordReplica tells a later takeover how long this process may take to see its pause, and
// Health how long its handlers may run. The write also shows a pause that came after the
// subscription was read.
func (r *Registry) recordReplica(ctx context.Context, stored *lifecycle.Subscription, options lifecycle.ReplicaOptions) error {
	if stored.Replica.Timeout == options.Timeout && stored.PollInterval >= r.PollInterval.Truncate(time.Millisecond) {
		return nil
	}
	// Replicas that record nothing are assumed to have the default.
	interval := max(r.PollInterval, cmp.Or(stored.PollInterval, lifecycle.DefaultPollInterval))
	reply, err := r.Run(ctx, r.Commands.RecordReplica(stored.ID, interval, options))
	if reply.Document != nil {
		stored.Paused = lifecycle.DecodeSubscription(reply.Document).Paused
	}
	return err
}

// refuseNewerPulse fails if Pulse 4.5 or later (the TypeScript library that shares these
// collections) has left unfinished deliveries. They would be lost silently: the cursor has passed
// their events, and this engine does not know their statuses.
func (r *Registry) refuseNewerPulse(ctx context.Context, topic, option, group string) error {
	query := r.Commands.OfGroup(group).NewerPulseDeliveries(topic)
	unfinished, err := r.FindOne(ctx, query)
	if err != nil || unfinished == nil {
		return err
	}
	return r.Invalid(option, group,
		"a group without deliveries of topic "+topic+" that Pulse 4.5 or later has not ended; let it end them first")
}
