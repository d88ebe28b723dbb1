package properties

import (
	"time"

	"github.com/fencepost-sim/fencepost/sim/journal"
)

var unwedged = Property{
	ID: "U4", Name: "no-wedge", Stores: []string{inRedis},
	Statement: "An abandoned claim blocks its key for at most one lease. " +
		"A claim that is granted after its caller timed out is released promptly.",
	New: func() Checker { return free{} },
}

type free struct{}

func (free) Observe(s *State, event *journal.Event) {
	g := s.Guards
	if g == nil || g.Script == nil || g.Script.Name != "claim" || g.Script.Reply != "in flight" || g.clockSet {
		return
	}
	o := g.owners[g.records[g.Script.Key].Token]
	if o != nil && !o.working && o.late > 0 && s.Now > o.left+o.late+giveBackSlack && !g.hampered(s, o.Process) {
		s.Violate("expected a late claim to be released; saw %s blocked on %s, which %s got %v late and kept for %v",
			s.Journal.ProcessName(event.Process), g.Script.Key, s.Journal.ProcessName(o.Process), o.late, s.Now-o.left)
	}
	if o != nil && !o.working && s.Now > o.left+g.Lease {
		s.Violate("expected an abandoned claim to expire; saw %s blocked on %s after %v, with a lease of %v",
			s.Journal.ProcessName(event.Process), g.Script.Key, s.Now-o.left, g.Lease)
	}
}

// giveBackSlack is what giving back may take beyond what the owner waits between two tries.
const giveBackSlack = 2 * time.Second

// hampered tells whether the process may have been kept from giving something back.
func (g *Guards) hampered(s *State, process int) bool {
	return s.Forced > 0 || g.pausedAt[process] > 0 || g.wasHindered(process)
}

func (free) Finish(*State) {}
