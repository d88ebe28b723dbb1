//go:build !fencepost_core

package simtest

// World embeds the simulator's, so it has methods that only the harness should call. These shadow
// them, so that editors and linters know.

import (
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	store "github.com/fencepost-sim/fencepost/internal/core/world/backend"
	"github.com/fencepost-sim/fencepost/sim"
	"github.com/fencepost-sim/fencepost/sim/journal"
)

// Deprecated: [Check] runs the world.
func (w *World) Run() *journal.Journal { return w.World.Run() }

// Deprecated: Use [World.Until].
func (w *World) End(reason string) { w.World.End(reason) }

// Deprecated: Use [World.Until].
func (w *World) EndIf(known func(future uint64) bool) { w.World.EndIf(known) }

// Deprecated: It is for the harness only.
func (w *World) EndedEarly() bool { return w.World.EndedEarly() }

// Deprecated: It is for the harness only.
func (w *World) Outlives(state func() uint64) { w.World.Outlives(state) }

// Deprecated: Use Options.Limit.
func (w *World) LimitTo(limit time.Duration, more func() time.Duration) { w.World.LimitTo(limit, more) }

// Deprecated: Use Report.NotTriggered.
func (w *World) Unstruck() []faults.Fault { return w.World.Unstruck() }

// Deprecated: The plan of a shrunk failure lists its scheduling decisions.
func (w *World) Deviations() []faults.Choice { return w.World.Deviations() }

// Deprecated: It is for the harness only.
func (w *World) Issuing(hook func(event int, stack []uintptr)) { w.World.Issuing(hook) }

// Deprecated: Use package simredis or simpostgres.
func (w *World) Relay(server store.Store, failover faults.Kind, fail func(error)) *sim.Relay {
	return w.World.Relay(server, failover, fail)
}

// Deprecated: It is for the harness only.
func (w *World) Mains() int { return w.World.Mains() }

// Deprecated: It is for the harness only.
func (w *World) Prefixes() []string { return w.World.Prefixes() }

// Deprecated: It is for the harness only.
func (w *World) Members() int { return w.World.Members() }

// Deprecated: It is for the harness only.
func (w *World) Router() time.Duration { return w.World.Router() }

// Deprecated: It is always true.
func (w *World) InBubble() bool { return w.World.InBubble() }

// Deprecated: Use the fault ttl-pass.
func (w *World) ExpireNow() { w.World.ExpireNow() }
