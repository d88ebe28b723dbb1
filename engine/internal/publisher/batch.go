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
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// Limits of one command. A server takes messages of up to 48 MB.
const (
	maxBatchEvents = 1000
	maxBatchBytes  = 16 << 20
)

// Result is what PublishAll has done with the leading messages.
type Result struct {
	IDs []string
	// Reused has the indexes of the messages that were not stored, because their key's event has
	// other data.
	Reused []int
}

// PublishAll stores events in batches. After an error it returns the result of the stored batches.
func (p *Publisher) PublishAll(ctx context.Context, topic string, messages []Message) (result Result, err error) {
	if p.isClosedFor(ctx) {
		return result, process.ErrClosed
	}
	for len(messages) > 0 {
		count := p.Sizes.Of(sizes.PublishBatch, batchLength(messages))
		p.Sizes.CrossedIf(sizes.PublishBatch, len(result.IDs) > 0)
		ids, known, err := p.publishBatch(ctx, topic, messages[:count])
		if err != nil && len(result.IDs) > 0 {
			return result, afterStoring(err)
		}
		if err != nil {
			return result, err
		}
		for i, id := range ids {
			if known.conflicts(id, messages[i]) {
				result.Reused = append(result.Reused, len(result.IDs))
			}
			result.IDs = append(result.IDs, id)
		}
		messages = messages[count:]
	}
	return result, nil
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
func (p *Publisher) publishBatch(ctx context.Context, topic string, messages []Message) (ids []string, known knownKeys, err error) {
	var events []lifecycle.NewEvent
	var keyed, unkeyed []string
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
			keyed = append(keyed, event.ID)
		}
		event.Marked = inTransaction || message.Key != ""
		events = append(events, event)
	}
	if inTransaction {
		known, err = p.storeInTransaction(ctx, events, keyed)
		return ids, known, err
	}
	sent := p.Now()
	visible, someExisted, err := p.storeBatch(ctx, events)
	// If the reply came quickly, no stamp can be late. Stamps have a resolution of one second.
	write := p.write(sent, visible)
	switch isQuick := write.Took < (discovery.Window-1)*time.Second; {
	case err != nil:
	case isQuick && !someExisted:
		p.settleLater(keyed, visible)
	case !isQuick && len(unkeyed) > 0:
		err = afterStoring(p.restampLate(ctx, unkeyed, write))
	}
	known = knownKeys{}
	if err == nil && someExisted {
		known, err = p.readKeys(ctx, keyed, visible)
		if err == nil && len(known) < len(keyed) {
			err = errDeleted
		}
		err = afterStoring(err)
	}
	if err != nil {
		return nil, nil, err
	}
	p.published(ctx, topic, ids...)
	return ids, known, nil
}

func idsOf(events []lifecycle.NewEvent) []string {
	return lifecycle.Map(events, func(event lifecycle.NewEvent) string { return event.ID })
}

// storeBatch is storeOne for a batch. It returns a cluster time at which all events were visible.
func (p *Publisher) storeBatch(ctx context.Context, events []lifecycle.NewEvent) (visible bson.Timestamp, someExisted bool, err error) {
	reply, duplicate := p.send(ctx, p.Commands.PublishAll(events))
	if !store.IsDuplicateKey(duplicate) {
		return reply.Time, false, duplicate
	}
	reply, err = p.Run(ctx, p.Commands.AwaitAllPublished(idsOf(events)))
	if err == nil && int(reply.Matched) < len(events) {
		return reply.Time, true, explainMissing(duplicate)
	}
	return reply.Time, true, afterStoring(err)
}

// storeInTransaction leaves out keyed events that exist: a duplicate key would abort the caller's
// transaction. A concurrent publication is a write conflict, which the caller retries.
func (p *Publisher) storeInTransaction(ctx context.Context, events []lifecycle.NewEvent, keyed []string) (knownKeys, error) {
	known, err := p.readKeys(ctx, keyed, bson.Timestamp{})
	events = slices.DeleteFunc(events, func(event lifecycle.NewEvent) bool { return known.has(event.ID) })
	if err != nil || len(events) == 0 {
		return known, err
	}
	_, err = p.Run(ctx, p.Commands.PublishAll(events))
	return known, err
}
