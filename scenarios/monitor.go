package scenarios

import (
	"context"
	"errors"
	"strings"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// monitor calls Health in every interval of HealthEvery, as a monitoring system does, and puts each
// answer about the topics into the journal.
func (r replica) monitor(ctx context.Context, m *member) error {
	remark := func(text, detail string) {
		world := r.actions.world
		world.RecordTask(journal.Remarked, world.Current(), &journal.Remark{Text: text, Detail: detail})
	}
	for m.process.Sleep(ctx, r.HealthEvery) == nil {
		isMember := m.subscriptions != nil
		remark(protocol.AsksHealth, m.engine.Options().ConsumerGroup)
		err := m.engine.Health(ctx)
		if errors.Is(err, engine.ErrClosed) {
			break
		}
		if topics, ok := stuckTopics(err); ok && isMember && m.subscriptions != nil {
			remark(protocol.HealthNames, strings.Join(topics, " "))
		}
	}
	return nil
}

// stuckTopics lists the topics that an error of Health names. It reports false if Health has failed
// for another reason, which says nothing about them.
func stuckTopics(err error) (topics []string, ok bool) {
	switch err := err.(type) {
	case nil:
		return nil, true
	case *engine.StuckError:
		return []string{err.Topic}, true
	case *engine.BlockedError:
		return []string{err.Topic}, true
	case interface{ Unwrap() []error }:
		for _, part := range err.Unwrap() {
			named, ok := stuckTopics(part)
			if !ok {
				return nil, false
			}
			topics = append(topics, named...)
		}
		return topics, len(topics) > 0
	}
	return nil, false
}
