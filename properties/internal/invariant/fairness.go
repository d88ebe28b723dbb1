package invariant

import (
	"maps"
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
)

// The bounds leave room for batches and races, so the check need not know how claims are made.
var fairness = Property{
	ID: "I12", Name: "fairness", Conformance: true,
	Statement: "Younger attempts and other topics overtake a due, unordered attempt only a bounded number " +
		"of times, given a free slot, successful claims and no command that hangs.",
	New: func() Checker {
		return &fairnessChecker{attempts: map[string]overtakes{}, topics: map[subscriber]overtakes{}}
	},
}

const (
	maxAttemptOvertakes = 4  // by younger attempts of the same topic
	maxTopicOvertakes   = 16 // by handlers of each other topic
)

type fairnessChecker struct {
	attempts map[string]overtakes // by ID, since the attempt was last written
	topics   map[subscriber]overtakes
}

// overtakes counts how often something that waits was overtaken.
type overtakes struct {
	count int
	last  time.Duration
}

// countOvertake adds one to the key's count, unless the last was at most gap ago. It reports
// whether that exceeds the limit, and then starts over.
func countOvertake[K comparable](s *State, counts map[K]overtakes, key K, gap time.Duration, limit int) bool {
	o := counts[key]
	if o.count > 0 && s.Now <= s.latest(o.last+gap) {
		return false
	}
	counts[key] = overtakes{(o.count + 1) % (limit + 1), s.Now}
	return o.count == limit
}

func (f *fairnessChecker) Observe(s *State, event *journal.Event) {
	switch event.Kind {
	case journal.Wrote:
		if c := s.Attempt; c != nil {
			delete(f.attempts, c.After.ID)
			if pointOf(event) == string(protocol.AttemptClaim) {
				f.claimed(s, c.After)
			}
		}
	case journal.HandlerStarted:
		f.started(s, event.Process, event.Data.(*journal.Attempt))
	case journal.Answered:
		if reply := event.Data.(*journal.Reply); reply.Point == string(protocol.AttemptClaim) && reply.Error != "" {
			f.reset(event.Process)
		}
	case journal.ProcessDied:
		f.reset(event.Process)
	}
}

func (f *fairnessChecker) reset(process int) {
	maps.DeleteFunc(f.topics, func(key subscriber, _ overtakes) bool { return key.process == process })
}

// claimed counts a claim against the older attempts that wait. Claims that can stem from one scan
// count once.
func (f *fairnessChecker) claimed(s *State, claimed *Attempt) {
	contested := false
	for _, other := range s.Attempts {
		if !other.unclaimed(claimed.Group, claimed.Topic) {
			continue
		}
		contested = true
		if other.Due < claimed.Due &&
			countOvertake(s, f.attempts, other.ID, protocol.CandidateLifetime, maxAttemptOvertakes) {
			s.Violate("expected the oldest waiting attempt of topic %s to be claimed; "+
				"saw the one due at %v overtaken %d times", other.Topic, other.Due, maxAttemptOvertakes+1)
		}
	}
	if contested {
		s.checked()
	}
}

// started counts a handler against the process's other topics that wait. Handlers that take no time
// count once.
func (f *fairnessChecker) started(s *State, process int, attempt *journal.Attempt) {
	limit := maxTopicOvertakes * len(s.Subscriptions)
	for _, engine := range s.Engines {
		if engine.Process != process || engine.Life != s.Life(process) || engine.Group != attempt.Group || engine.closing {
			continue
		}
		for _, slots := range engine.Limits {
			switch waiter := (subscriber{process, attempt.Group, slots.Topic}); {
			case slots.Topic == attempt.Topic, !s.hasWorkAndSlot(waiter, slots.Most), s.mayHang(process):
				delete(f.topics, waiter)
			case s.running(process, attempt.Topic) == 1 && s.running(process, slots.Topic) > 0:
				// Every topic is entitled to one worker.
			default:
				s.checked()
				if countOvertake(s, f.topics, waiter, 0, limit) {
					s.Violate("expected topics to take turns; "+
						"saw %s start %d handlers of other topics while topic %s was due",
						s.Journal.ProcessName(process), limit+1, slots.Topic)
				}
			}
		}
	}
}

// hasWorkAndSlot reports whether an unordered topic has a due attempt that the process could start.
func (s *State) hasWorkAndSlot(w subscriber, slots int) bool {
	subscription := s.SubscriptionOf(w.group, w.topic)
	return subscription != nil && !subscription.Ordered && !s.heldBack(w.process, subscription) &&
		s.running(w.process, w.topic) < slots &&
		slices.ContainsFunc(s.Attempts, func(a *Attempt) bool {
			return a.unclaimed(w.group, w.topic) && s.latest(a.Due) <= s.Now
		})
}

// unclaimed reports whether the attempt is of that group and topic, and waits for a claim. A
// suspect one may have to wait for another to end.
func (a *Attempt) unclaimed(group, topic string) bool {
	return a.Status == "pending" && a.Token == "" && !a.Gone && !a.suspect && a.Topic == topic && a.Group == group
}

func (s *State) running(process int, topic string) (handlers int) {
	for _, h := range s.unendedHandlers {
		if h.Process == process && h.Topic == topic {
			handlers++
		}
	}
	return handlers
}

func (*fairnessChecker) Finish(*State) {}
