// Package sqlpool has the fault replace-connections, which ends the life of each connection that a
// process has open through database/sql. The pool then replaces it as it does after
// SetConnMaxLifetime: once it is idle, and without an error. Each SQL backend imports this package.
package sqlpool

import (
	"database/sql"

	"github.com/fencepost-sim/fencepost/faults"
	in "github.com/fencepost-sim/fencepost/internal/core/plan/injection"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simos"
)

// Embedded is a connection that no server can end.
type Embedded interface {
	// HoldsData reports whether its database is in memory, and so could end with it.
	HoldsData() bool
}

func init() {
	// A second request at the same time is enough to make a pool open another connection.
	in.Define(in.Definition{Kind: faults.ReplaceConnections, Cause: in.NoFault, Traits: in.Local})
	world.SetEffect(faults.ReplaceConnections, func(t *world.Task, _ faults.Fault) { t.Process().RetireConnections() })

	type patched interface {
		SimRetire(func(session any) func(isPinned bool) bool)
	}
	if hook, ok := any(new(sql.DBStats)).(patched); ok {
		hook.SimRetire(watch)
	}
}

// watch takes a new connection. isPinned says that its pool has only one, and no limit on its age.
func watch(session any) func(isPinned bool) bool {
	inst := world.InstanceOf(simos.Current())
	if inst == nil {
		return nil
	}
	round := inst.PoolRound()
	return func(isPinned bool) bool {
		if round == inst.PoolRound() {
			return false
		}
		embedded, ok := session.(Embedded)
		if ok && (isPinned || embedded.HoldsData()) {
			round = inst.PoolRound()
			return false
		}
		return true
	}
}
