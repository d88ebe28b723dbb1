package invariant

import (
	"slices"
	"strings"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// A program's own collection can have a name like "shop.deliveries", and an event's ID as a key.
// The invariants judge only the collections of the engines that a run opens.

// prefixesIn lists the collection prefixes of a journal's engines. It reads ahead, since documents
// can be stored before their engine opens.
func prefixesIn(j *journal.Journal) (prefixes []string) {
	for i := range j.Events {
		if j.Events[i].Kind != journal.EngineOpened {
			continue
		}
		if prefix := j.Events[i].Data.(*journal.Engine).Prefix; !slices.Contains(prefixes, prefix) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes
}

// unknownPrefix is that of an uninstrumented service, whose journal has only engines' collections.
const unknownPrefix = ""

// reportsEngine reports whether the process is known to run this module's engine. Of any other
// worker, only the protocol can be required.
func (s *State) reportsEngine(process int) bool {
	return slices.ContainsFunc(s.Engines, func(e *Engine) bool { return e.Process == process && e.Prefix != unknownPrefix })
}

// ofEngine reports whether the write is to an engine's events, subscriptions, deliveries or
// history. Its fifth collection, coordination, does not count.
func (s *State) ofEngine(write *journal.Write) bool {
	for _, suffix := range []string{".events", ".subscriptions", ".deliveries", ".history"} {
		if prefix, ok := strings.CutSuffix(write.Collection, suffix); ok {
			return slices.Contains(s.prefixes, prefix) || slices.Contains(s.prefixes, unknownPrefix)
		}
	}
	return false
}
