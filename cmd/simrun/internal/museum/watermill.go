package museum

import (
	"context"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
)

// A consumer that claims a message from a dead consumer also deletes that consumer. Redis then
// drops its other pending messages, which can never be claimed again. Fixed: a consumer is deleted
// only if it has no pending messages.
var watermill = Exhibit{
	Name:    "watermill-redisstream-24",
	Source:  "https://github.com/ThreeDotsLabs/watermill-redisstream/issues/24",
	Story:   "a consumer is deleted with messages that are pending for it",
	Promise: "every message is handled",
	Strikes: "a consumer dies for good with three messages in hand",
	// Four updates fetch all messages, and the fifth is the first acknowledgement.
	Faults: []faults.Fault{{Kind: faults.Crash, Process: "consumer-1", Point: "driver.update", Position: faults.Before, Occurrence: 5}},
	build: func(w *simtest.World, fixed bool) {
		everyJobEnds(w, "every message is handled")
		add(w, "new", "message-1", "message-2", "message-3")
		w.Go("consumer-1", func(ctx context.Context, p *simtest.Process) error { return watermillConsumer(ctx, p, fixed) })
		w.Go("consumer-2", func(ctx context.Context, p *simtest.Process) error {
			time.Sleep(10 * time.Second) // starts later
			return watermillConsumer(ctx, p, fixed)
		})
	},
}

func watermillConsumer(ctx context.Context, p *simtest.Process, fixed bool) error {
	var tasks errgroup.Group
	tasks.Go(func() error {
		return every(ctx, 5*time.Second, func() error { return claimIdle(ctx, p, fixed) })
	})
	tasks.Go(func() error {
		return every(ctx, time.Second, func() error {
			if err := setAll(ctx, p, bson.D{elem("state", "new")}, elem("state", "pending"), elem("owner", p.Name()),
				elem("since", time.Now())); err != nil {
				return err
			}
			mine, err := find(ctx, p, bson.D{elem("state", "pending"), elem("owner", p.Name())})
			for _, message := range mine {
				time.Sleep(time.Second) // work
				pending := bson.D{elem("_id", message.ID), elem("state", "pending")}
				if _, err := set(ctx, p, pending, elem("state", completed)); err != nil {
					return err
				}
			}
			return err
		})
	})
	return tasks.Wait()
}

// claimIdle takes over one message that has been pending for another consumer for a long time, and
// deletes that consumer.
func claimIdle(ctx context.Context, p *simtest.Process, fixed bool) error {
	idle := bson.D{elem("state", "pending"), elem("owner", bson.D{elem("$ne", p.Name())}), elem("since", before(30*time.Second))}
	found, err := find(ctx, p, idle)
	if len(found) == 0 || err != nil {
		return err
	}
	claimed, err := set(ctx, p, append(bson.D{elem("_id", found[0].ID)}, idle...), elem("owner", p.Name()), elem("since", time.Now()))
	if !claimed || err != nil || fixed && len(found) > 1 {
		return err
	}
	// XGROUP DELCONSUMER: the consumer's pending messages are now neither pending nor new.
	return setAll(ctx, p, bson.D{elem("state", "pending"), elem("owner", found[0].Owner)}, elem("state", "unclaimable"))
}
