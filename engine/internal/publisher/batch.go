package publisher

import (
	"context"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/discovery"
	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// Limits of one command. A server takes messages of up to 48 MB.
const (
	maxBatchEvents = 1000
	maxBatchBytes  = 16 << 20
)

// PublishAll stores events in batches. After an error it returns the IDs of the stored batches.
func (p *Publisher) PublishAll(ctx context.Context, topic string, messages []Message) (ids []string, err error) {
	if p.isClosedFor(ctx) {
		return nil, process.ErrClosed
	}
	for len(messages) > 0 {
		count := p.Sizes.Of(sizes.PublishBatch, batchLength(messages))
		p.Sizes.CrossedIf(sizes.PublishBatch, len(ids) > 0)
		stored, err := p.publishBatch(ctx, topic, messages[:count])
		if err != nil && len(ids) > 0 {
			return ids, afterStoring(err)
		}
		if err != nil {
			return nil, err
		}
		ids, messages = append(ids, stored...), messages[count:]
	}
	return ids, nil
}

// batchLength is how many of the messages fit into one command: at least the first.
func batchLength(messages []Message) (count int) {
	for size := 0; count < min(len(messages), maxBatchEvents); count++ {
		size += messages[count].Size
		if count > 0 && size > maxBatchBytes {
			break
		}
	}
	return count
}

// publishBatch stores one batch. Keyed events are marked, like those of transactions: a publisher
// that finds its event already stored cannot know whether the stamp became visible in time, and a
// new stamp could deliver an old event again.
func (p *Publisher) publishBatch(ctx context.Context, topic string, messages []Message) (ids []string, err error) {
	var events []lifecycle.NewEvent
	var unkeyed []string
	inTransaction, keys := p.InTransaction(ctx), map[string]bool{}
	for _, message := range messages {
		event := p.newEvent(topic, message)
		ids = append(ids, event.ID)
		switch {
		case message.Key == "":
			unkeyed = append(unkeyed, event.ID)
		case keys[message.Key]:
			continue
		default:
			keys[message.Key] = true
		}
		event.Marked = inTransaction || message.Key != ""
		events = append(events, event)
	}
	if inTransaction {
		return ids, p.storeInTransaction(ctx, events, len(keys) > 0)
	}
	sent := p.Now()
	visible, err := p.storeBatch(ctx, events)
	// If the reply came quickly, no stamp can be late. Stamps have a resolution of one second.
	if write := p.write(sent, visible); err == nil && len(unkeyed) > 0 && write.Took >= (discovery.Window-1)*time.Second {
		err = afterStoring(p.restampLate(ctx, unkeyed, write))
	}
	if err != nil {
		return nil, err
	}
	p.published(ctx, topic, ids...)
	return ids, nil
}

func idsOf(events []lifecycle.NewEvent) []string {
	return lifecycle.Map(events, func(event lifecycle.NewEvent) string { return event.ID })
}

// storeBatch is storeOne for a batch. It returns a cluster time at which all events were visible.
func (p *Publisher) storeBatch(ctx context.Context, events []lifecycle.NewEvent) (visible bson.Timestamp, err error) {
	reply, duplicate := p.send(ctx, p.Commands.PublishAll(events))
	if !store.IsDuplicateKey(duplicate) {
		return reply.Time, duplicate
	}
	reply, err = p.Run(ctx, p.Commands.AwaitAllPublished(idsOf(events)))
	if err == nil && int(reply.Matched) < len(events) {
		return reply.Time, explainMissing(duplicate)
	}
	return reply.Time, afterStoring(err)
}

// storeInTransaction leaves out keyed events that exist: a duplicate key would abort the caller's
// transaction. A concurrent publication is a write conflict, which the caller retries.
func (p *Publisher) storeInTransaction(ctx context.Context, events []lifecycle.NewEvent, keyed bool) error {
	if keyed {
		reply, err := p.Run(ctx, p.Commands.ExistingEvents(idsOf(events)))
		stored := map[string]bool{}
		for _, event := range reply.Documents {
			stored[document.Text(event, "_id")] = true
		}
		events = slices.DeleteFunc(events, func(event lifecycle.NewEvent) bool { return stored[event.ID] })
		if err != nil || len(events) == 0 {
			return err
		}
	}
	_, err := p.Run(ctx, p.Commands.PublishAll(events))
	return err
}
