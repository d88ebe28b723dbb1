package guards

import (
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

var unwedged = Invariant{
	ID: "U4", Name: "no-wedge", Stores: []string{inRedis},
	Statement: "An abandoned claim blocks its key for at most one lease. " +
		"A claim that is granted after its caller timed out is released promptly.",
	Check: checkNoWedge,
}

func checkNoWedge(s *State, event *journal.Event) {
	g := s.Guards
	if g.Script == nil || g.Script.Name != "claim" || g.Script.Reply != "in flight" ||
		!s.checkedUnless(byFault, g.clockSet) {
		return
	}
	o := g.owners[g.records[g.Script.Key].Token]
	if o != nil && !o.working && o.late > 0 && s.Now > o.idleSince+o.late+releaseSlack &&
		!g.releaseImpeded(s, o.Process, o.idleSince-o.late) {
		s.Violate("expected a late claim to be released; saw %s blocked on %s, which %s got %v late and kept for %v",
			s.Journal.ProcessName(event.Process), g.Script.Key, s.Journal.ProcessName(o.Process), o.late, s.Now-o.idleSince)
	}
	if o != nil && !o.working && s.Now > o.idleSince+g.Lease {
		s.Violate("expected an abandoned claim to expire; saw %s blocked on %s after %v, with a lease of %v",
			s.Journal.ProcessName(event.Process), g.Script.Key, s.Now-o.idleSince, g.Lease)
	}
}

// releaseSlack is how long a release may take, beyond the owner's wait between two tries.
const releaseSlack = 2 * time.Second

// releaseImpeded reports whether a fault may have kept the process from releasing a claim that it
// requested at the given time.
func (g *Guards) releaseImpeded(s *State, process int, requested time.Duration) bool {
	until, paused := g.pausedUntil[process]
	return s.Excused(byStall, s.StalledSince(process, requested-g.Lease)) ||
		s.Excused(byFault, paused && until >= requested-g.Lease || g.wasFaulted(s, process, requested))
}
