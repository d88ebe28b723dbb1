package executor

import (
	"errors"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/sizes"
)

// completer ends the deliveries of successful attempts in batches, while workers go on with other
// events. Reconciliation ends those that a crash or an error leaves pending.
type completer struct {
	queue   []completion
	running bool
}

type completion struct {
	delivery lifecycle.Delivery
	attempt  lifecycle.Attempt // without its outcome, if a batch recorded that
	written  bson.Timestamp    // the cluster time of that batch
}

func (e *Executor) completeLater(c completion) {
	e.completer.queue = append(e.completer.queue, c)
	if !e.completer.running {
		e.completer.running = true
		e.Go("endings", e.completeQueued)
	}
}

// completeQueued ends the first queued deliveries immediately, then pauses between batches so that
// more can accumulate.
func (e *Executor) completeQueued() {
	for len(e.completer.queue) > 0 {
		queue := e.completer.queue
		e.completer.queue = nil
		_ = e.Supervise(func() (failures error) {
			for batch := range sizes.Chunk(e.Sizes, sizes.CompletionBatch, maxBatch, queue) {
				failures = errors.Join(failures, e.completeBatch(batch))
			}
			return failures
		})
		pause := process.MinPause
		// The next event of an ordering key waits for the end of its predecessor.
		if len(queue) > 1 && !slices.ContainsFunc(queue, func(c completion) bool { return c.delivery.Key.Ordered }) {
			pause = protocol.MaxEndingDelay
		}
		_ = e.Host.Sleep(e.UntilClosing, pause)
	}
	e.completer.running = false
}

func (e *Executor) completeBatch(batch []completion) error {
	defer func(all []completion) {
		for _, c := range all {
			topic := e.topics.Find(c.delivery.Topic)
			topic.Completing = slices.DeleteFunc(topic.Completing, func(id string) bool { return id == c.delivery.ID })
		}
	}(batch)
	var reply store.Reply
	err := e.readOutcomes(batch)
	if err == nil { // an attempt that was not found has expired with its delivery
		batch = slices.DeleteFunc(slices.Clone(batch), func(c completion) bool { return c.attempt.Status != lifecycle.Success })
	}
	if err == nil && len(batch) > 0 {
		attempts := lifecycle.Map(batch, func(c completion) lifecycle.Attempt { return c.attempt })
		reply, err = e.Run(e.Context, e.Commands.SucceedDeliveries(attempts))
	}
	if err != nil {
		return err
	}
	for i, c := range batch {
		if int64(i) < reply.Matched { // the reply does not say which ones matched
			e.Telemetry.DeliveryEnded(e.Context, c.delivery.Topic, lifecycle.Success)
		}
		e.maintenance.DeliveryEnded(c.delivery)
	}
	return e.maintenance.Promote(e.Context, lifecycle.Map(batch, func(c completion) lifecycle.Delivery { return c.delivery }))
}

// readOutcomes fills in the attempts that a batch has ended, since its reply has no documents.
func (e *Executor) readOutcomes(batch []completion) error {
	var ids []string
	var written bson.Timestamp
	unread := map[string]*completion{}
	for i, c := range batch {
		if c.attempt.Status != lifecycle.Success {
			ids, unread[c.attempt.ID] = append(ids, c.attempt.ID), &batch[i]
		}
		if c.written.After(written) {
			written = c.written
		}
	}
	if len(ids) == 0 {
		return nil
	}
	reply, err := e.Run(e.Context, e.Commands.Outcomes(ids, written))
	for _, attempt := range lifecycle.DecodeAttempts(reply.Documents) {
		unread[attempt.ID].attempt = attempt
		e.Telemetry.AttemptEnded(e.Context, attempt)
	}
	return err
}
