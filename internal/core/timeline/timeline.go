// Package timeline describes the events of a journal in words, for terminals and report pages.
//
// [Describe] covers what every run has: processes, faults and the replica set. Describe a new kind
// of event there, and every timeline shows it. [User] adds what the calls of a user's code mean.
package timeline

import (
	"fmt"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
)

// Describe returns the text of an event that means the same in every view, or "".
func Describe(event *journal.Event) string {
	switch event.Kind {
	case journal.ProcessStarted:
		if life := event.Data.(*journal.Life).Number; life > 1 {
			return fmt.Sprintf("restarts (incarnation %d)", life)
		}
		return "starts"
	case journal.ProcessDied:
		return "✗ DIES (" + Death(event.Data.(*journal.End)) + ")"
	case journal.ProcessFrozen:
		return "✗ FREEZES for " + event.Data.(*journal.Pause).Span.String()
	case journal.ProcessThawed:
		return "thaws"
	case journal.ProcessClosing:
		return "gets SIGTERM"
	case journal.FaultStruck:
		return "✗ FAULT: " + Fault(event.Data.(*journal.Fault).Fault, false)
	case journal.Remarked:
		return event.Data.(*journal.Remark).Text
	case journal.PrimaryElected:
		return fmt.Sprintf("member %d is elected primary", event.Data.(*journal.Member).Number)
	case journal.WritesRolledBack:
		member := event.Data.(*journal.Member)
		return fmt.Sprintf("member %d rejoins as a secondary, and rolls back %d writes", member.Number, member.Undone)
	case journal.RunEnded:
		return "the run ends: " + event.Data.(*journal.End).Reason
	}
	return ""
}

// Death says why a process has ended.
func Death(end *journal.End) string {
	if end.Unhandled {
		return "SIGTERM, not handled"
	}
	return end.Reason
}

// Fault describes a fault, with the catalogue's explanation if explain is set.
func Fault(fault faults.Fault, explain bool) string {
	entry, _ := faults.Lookup(fault.Kind)
	text, separator := string(fault.Kind), ", "
	if at, timed := faultspec.TimeOf(fault.Point); timed {
		text += ", at " + at.String()
	} else if fault.Point != "" {
		text += fmt.Sprintf(", %s %s", fault.Position, fault.Point)
	}
	if fault.Peers != "" {
		text += ", peers " + fault.Peers
	}
	if explain {
		text, separator = text+": "+explanation(fault, entry), "; "
	}
	if fault.Span == faults.Forever {
		return text + separator + "never returns"
	}
	if fault.Span != 0 {
		text += separator + entry.Span + " " + fault.Span.String()
	}
	return text
}

// explanation says what a fault has done, where the catalogue only says what its count would mean.
func explanation(fault faults.Fault, entry faults.Entry) string {
	for _, store := range faultspec.Stores() {
		if store.Failover == string(fault.Kind) && store.ExplainFailover != nil && fault.Count >= 0 {
			return store.ExplainFailover(fault.Count)
		}
	}
	return entry.What
}

// InOrder adapts the texts of all events to journal.Tell, which asks for them in order.
func InOrder(texts []string) func(*journal.Event) string {
	next := -1
	return func(*journal.Event) string {
		next++
		return texts[next]
	}
}
