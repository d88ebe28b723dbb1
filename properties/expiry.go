package properties

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// Who has asked for ExpireUnfinished, which alone lets time delete what is not finished.

// keepsUnfinished reports whether no engine of the group has asked for ExpireUnfinished.
func (s *State) keepsUnfinished(group string) bool {
	return !slices.ContainsFunc(s.Engines, func(e *Engine) bool { return e.Group == group && !e.keepsUnfinished })
}

// publisherSetsTTL reports whether the event's publisher has ExpireUnfinished, or is no engine.
func (s *State) publisherSetsTTL(event *Event) bool {
	return !slices.ContainsFunc(s.enginesOfLife(event.author), func(e *Engine) bool { return e.keepsUnfinished })
}

func (s *State) enginesOfLife(author Claimer) []*Engine {
	return slices.DeleteFunc(slices.Clone(s.Engines), func(e *Engine) bool { return e.Process != author.Process || e.Life != author.Life })
}

// mayBeUnprotected reports whether a TTL that was set at the given time can still be there. A
// replica without ExpireUnfinished removes it within a pass of its collector.
func (s *State) mayBeUnprotected(group, topic string, set time.Duration) bool {
	since := max(set, s.LastFault, s.servedSince(group, topic))
	return !slices.ContainsFunc(s.Engines, func(e *Engine) bool {
		served := s.servedUntil(group, topic) - since - s.stallTime(allProcesses, since, s.Now)
		isSubscribed := slices.Contains(s.service.subscribers, subscriber{e.Process, group, topic})
		return e.keepsUnfinished && isSubscribed && served > 2*(protocol.CollectInterval+e.PollInterval)
	})
}
