package guards

import "github.com/fencepost-sim/fencepost/internal/enginetest/journal"

var scoped = Invariant{
	ID: "U3", Name: "scope", Stores: []string{inRedis},
	Statement: "A handler never gets the result of another event, topic or consumer group.",
	Check:     checkScope,
}

func checkScope(s *State, event *journal.Event) {
	g := s.Guards
	if g.Script == nil || g.Script.Name != "claim" || g.Script.Reply != "replay" {
		return
	}
	h, x := s.Running(event), g.byToken(g.records[g.Script.Key].Token)
	if h == nil || x == nil {
		return
	}
	s.Checked()
	// Its group may have left the succession since.
	wasFor := x.Topic == h.Topic && x.EventID == h.EventID && x.origin == s.OriginOf(h.Group, h.Topic)
	if !wasFor && !x.isFor(s, h.Group, h.Topic, h.EventID) {
		s.Violate("expected the result of event %s; saw a replay of event %s",
			h.EventID, x.EventID)
	}
}
