package world

// A failover that ends no connection. The old primary goes on as a read replica, and its name leads
// to the new one. So a pooled connection passes every ping, and refuses every write.

import (
	"github.com/fencepost-sim/fencepost/faults"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/world/backend"
)

func init() {
	// It has no Tries, since only the table of an application injects it.
	demotes := func(s site, _ *setting) bool { return s.Call && s.Backend.Store().Demotes }
	in.Define(definition{
		Kind: faults.ReadOnlyFailover, Cause: in.Outage,
		Needs: in.Requirement{What: "a call to a store that can become a read replica", Holds: demotes},
	})
}

// demote spares the connections of the test's own code.
func (r *Relay) demote() {
	for _, c := range r.conns {
		if session, ok := c.session.(backend.Demoter); ok && c.owner != nil {
			session.Demote()
		}
	}
}
