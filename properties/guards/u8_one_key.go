package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var oneKey = Invariant{
	ID: "U8", Name: "one-key", Stores: []string{inRedis}, SkipsCommands: true,
	Statement: "Every execution of an event gets the same claim key to pass to a provider, " +
		"across takeovers, removals and upgrades.",
	Check: checkOneKey,
}

func checkOneKey(s *State, event *journal.Event) {
	if event.Kind != journal.ExecutionStarted {
		return
	}
	now := s.Guards.ofHandler[event.Task]
	for _, x := range s.Guards.Executions {
		if x == now || x.Key == "" || now.Key == "" || !x.isFor(s, now.Group, now.Topic, now.EventID) {
			continue // U6 judges an execution without a claim
		}
		s.Checked()
		if x.Key != now.Key {
			s.Violate("expected one key for event %s; saw %s in %s, and then %s in %s", now.EventID,
				x.Key, s.Journal.ProcessName(x.Process), now.Key, s.Journal.ProcessName(now.Process))
		}
		return
	}
}
