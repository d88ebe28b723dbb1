package crashtable

// Which calls of a run do work, and which only poll. A poll does what it also does while the
// application is idle: the same command from the same line, with the same kind of result.

import (
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/finding"
	"github.com/fencepost-sim/fencepost/internal/core/journal"
	"github.com/fencepost-sim/fencepost/internal/core/plan/faultspec"
	"github.com/fencepost-sim/fencepost/internal/core/plan/operation"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/core/window"
	"github.com/fencepost-sim/fencepost/internal/core/world"
	"github.com/fencepost-sim/fencepost/internal/core/world/simdisk"
)

// Deed is a call with what it has done.
type Deed struct {
	call
	window.Touch
	// IsIdle says that the idle application makes it too, with that result.
	IsIdle bool
	// Period is the time between two such calls of the idle application, whatever their result. It
	// is 0 if it makes fewer.
	Period time.Duration
	// OnFile describes an operation on a file, with the file's name.
	OnFile string
}

// deedsOf takes the stretch in which the application of a run is idle.
func deedsOf(j *journal.Journal, sites []search.Site, idle Span) []Deed {
	type poll struct {
		process string
		key     callKey
	}
	type result struct {
		poll
		documents int64
		changes   bool
		reply     string
	}
	touches := window.Touches(j)
	var deeds []Deed
	var results []result
	idleResults, last, periods := map[result]bool{}, map[poll]time.Duration{}, map[poll]time.Duration{}
	for _, c := range allCallsOf(j, sites) {
		if c.Point == simdisk.PointRead || c.Point == simdisk.PointClose {
			continue
		}
		touch := touches[c.Event]
		r := result{poll: poll{c.Process, c.key}, documents: c.Documents, changes: touch.Changes}
		if c.Backend.Is(faultspec.Keys) { // which counts no documents
			r.documents = 0
			r.reply = kindOfReply(touch.Reply)
			touch.Uses = slices.Clone(touch.Uses)
			for i, use := range touch.Uses {
				touch.Uses[i].Object = finding.Pattern(use.Object)
			}
		}
		deed := Deed{call: c, Touch: touch}
		if command, ok := j.Events[c.Event].Data.(*journal.Command); ok && c.Of(faultspec.Files) && !c.Has(operation.PartOfCall) {
			deed.OnFile = command.Detail
		}
		deeds = append(deeds, deed)
		results = append(results, r)
		if !idle.contains(c) {
			continue
		}
		idleResults[r] = true
		if before, ok := last[r.poll]; ok {
			periods[r.poll] = max(periods[r.poll], c.Time-before)
		}
		last[r.poll] = c.Time
	}
	for i, r := range results {
		deeds[i].IsIdle = idleResults[r]
		deeds[i].Period = periods[r.poll]
	}
	includeEndsOfTransactions(deeds, j.Statements)
	return deeds
}

// kindOfReply tells an empty reply of Redis from any other, and leaves out its times and counts.
func kindOfReply(text string) string {
	first, _, _ := strings.Cut(text, " ")
	if first == "0" {
		return first
	}
	return finding.Pattern(text)
}

// Deeds returns the calls of the workers so far. The application has been idle since a time.
func (r *Run) Deeds(idleSince time.Duration) []Deed {
	j := r.world.Journal()
	from, _ := slices.BinarySearchFunc(j.Events, idleSince, func(e journal.Event, at time.Duration) int { return int(e.Time - at) })
	idle := Span{Shape: Idle, From: Moment{Event: from}, To: r.moment()}
	return slices.DeleteFunc(deedsOf(j, search.Sites(j), idle), func(d Deed) bool { return !r.Subject.isWorker(d.Process) })
}

// CallsOf returns the calls of one process so far.
func (r *Run) CallsOf(process string) []Deed {
	j := r.world.Journal()
	return slices.DeleteFunc(deedsOf(j, search.Sites(j), Span{}), func(d Deed) bool { return d.Process != process })
}

// HasCalled reports whether one of some processes has made a call at one of some points since a
// time.
func (r *Run) HasCalled(processes, points []string, since time.Duration) bool {
	j := r.world.Journal()
	return slices.ContainsFunc(callsOf(j, search.Sites(j)), func(c call) bool {
		return c.Time >= since && slices.Contains(points, c.Point) && slices.Contains(processes, c.Process)
	})
}

// TraceCalls makes the run record the stack of each call, which is costly. The result returns the
// user's lines behind the call at an index of the journal, from the innermost.
func (r *Run) TraceCalls() (linesOf func(event int) []finding.Source) {
	stacks := map[int][]uintptr{}
	r.world.Hooks.Calling = func(event int, by world.Caller) { stacks[event] = by.Stack }
	return func(event int) []finding.Source { return finding.UserLines(stacks[event]) }
}
