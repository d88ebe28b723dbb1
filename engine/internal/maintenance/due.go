package maintenance

import (
	"context"
	"slices"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/internal/subscription"
)

// wakeDue wakes the workers for the topics in which they can claim. One query covers all topics
// that may have a waiting attempt, so one that is due tomorrow costs no claim today. It also
// returns how far their changes have been checked.
func (m *Maintenance) wakeDue(ctx context.Context, found findings) (lifecycle.Checked, error) {
	topics := slices.DeleteFunc(m.topics.Subscribed(), func(topic *subscription.Topic) bool {
		return !found.partial && (topic.Paused || !slices.Contains(found.waiting, topic.Name))
	})
	if len(topics) == 0 {
		return lifecycle.Checked{}, nil
	}
	var ordered, unordered []string
	for _, topic := range topics {
		if topic.Unordered {
			unordered = append(unordered, topic.Name)
		} else {
			ordered = append(ordered, topic.Name)
		}
	}
	reply, err := m.Run(ctx, m.Commands.NextAttempts(ordered, unordered))
	idle := lifecycle.DecodeIdleTopics(reply.Documents)
	for _, topic := range topics {
		if !idle[topic.Name] && !topic.Paused { // also after an error
			m.workerHints.Wake(topic)
		}
	}
	return lifecycle.DecodeChecked(reply.Documents), err
}
