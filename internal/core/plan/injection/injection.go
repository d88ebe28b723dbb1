// Package injection is the contract between the backends and the search. A backend defines each of
// its faults in one place: where it can act, where the search tries it, and with which spans. The
// search reads these definitions, and so names no store.
package injection

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
)

// Definition is one kind of fault, as the search and the judges of a run see it. Its effect stands
// beside it, in its backend.
type Definition struct {
	Kind faults.Kind
	// Traits say what the fault does. Without any, it may affect every process in any way.
	Traits Trait
	// Cause is the word for it in the outcomes of an application.
	Cause Cause
	// Needs says where the fault can act. A plan that puts it elsewhere is reported.
	Needs Requirement
	// Tries lists where the search injects it. Without any, only a given plan does.
	Tries []Try
	// Outage, if set, selects the processes that the fault can hit at any time, alone or together
	// with others. Runs with many faults inject it so.
	Outage Where
	// Isolates says that it cuts the process off from all its peers.
	Isolates bool
	// Counts, if set, returns the values of Fault.Count to try.
	Counts func(faults.Fault) []int
	// Peers, if set, returns the values of Fault.Peers to try.
	Peers func(Site, *Setting) []string
	// FixedSpan says that the span is a setting of the environment, which shrinking leaves alone:
	// SIGTERM without a grace period would be a crash.
	FixedSpan bool
	// Simpler, if set, is the plainer kind that shrinking tries in its place, with the same span.
	Simpler faults.Kind
	// OptIn says that the search tries the fault only in a world that asks for it.
	OptIn bool
	// FollowUps are the second faults that are worth trying after it, besides those in its
	// recovery.
	FollowUps []FollowUp
	// Lasts says how long it can make calls fail.
	Lasts Duration
	// Harmless says that it only chooses among the schedules of a healthy machine.
	Harmless bool
	// Loses says that its process is gone for good if the span is zero. Damages says that the
	// process restarts, but counts as lost.
	Loses, Damages bool
}

// Duration says how long a fault is active.
type Duration int

// The durations.
const (
	ForItsSpan   Duration = iota
	UntilRestart          // a program may give up on its disk, and wait for an operator
	UntilHealed           // it has no end of its own
)

// FollowUp is a second fault that shows what the first has caused.
type FollowUp struct {
	At Moment
	// After, if set, selects the first faults.
	After func(faults.Fault) bool
	// Faults returns the second faults at a site of the moment.
	Faults func(Site, *Setting) []faults.Fault
}

// Moment is a part of a run with one fault.
type Moment int

// The moments.
const (
	Recovery    Moment = iota // the calls that the fault-free run does not make
	During                    // the fault's own visit: a second fault there fires as the first ends
	NextCall                  // of the same process
	Reread                    // the reads of files after a restart
	LaterInLife               // the next call to a peer, and the last call before the process ends
	Moments                   // how many there are
)

// CrashBefore is the follow-up of a delay. What the process has left half done shows only if it
// dies before it catches up.
func CrashBefore(s Site, _ *Setting) []faults.Fault { return []faults.Fault{s.Crash(faults.Before)} }

// Tried returns the follow-up that injects a kind where its own definition would.
func Tried(kind faults.Kind, keep func(faults.Fault) bool) func(Site, *Setting) []faults.Fault {
	return func(s Site, x *Setting) (all []faults.Fault) {
		d, _ := Lookup(kind)
		for _, try := range d.Tries {
			all = append(all, d.At(try, s, x)...)
		}
		return slices.DeleteFunc(all, func(f faults.Fault) bool { return keep != nil && !keep(f) })
	}
}

// Try is a set of sites at which the search injects a fault, once with each span.
type Try struct {
	Position faults.Position
	At       Where
	Spans    Spans // nil if the fault has none
	Priority Priority
}

// Priority says when the search gets to a Try.
type Priority int

// The priorities.
const (
	// Enumerated faults are each tried alone.
	Enumerated Priority = iota
	// First is Enumerated, but comes before the other single faults at each call site. A bug that
	// several faults lead to is then more often explained by the plainest, a crash.
	First
	// Sampled faults occur only in random plans, since they rarely matter alone.
	Sampled
	// Noise is added to random plans by the toss of a coin, at the start of each process.
	Noise
)

// Requirement is the condition under which a fault has an effect. The zero value always holds.
type Requirement struct {
	What  string
	Holds Where
}

// Met reports whether the requirement holds at the site.
func (r Requirement) Met(s Site, x *Setting) bool { return r.Holds == nil || r.Holds(s, x) }

// definitions is in the order of the catalogue, so it does not depend on that of imports.
var definitions []Definition

// Define adds a fault of the catalogue. Backends call it while the program initializes.
func Define(d Definition) {
	catalogue := slices.Concat(faults.Catalogue, faults.UserCode)
	index := func(d Definition) int {
		return slices.IndexFunc(catalogue, func(e faults.Entry) bool { return e.Kind == d.Kind })
	}
	if _, defined := Lookup(d.Kind); defined || index(d) < 0 {
		panic("injection: " + d.Kind + " is defined twice, or is not in the catalogue")
	}
	if d.Cause == 0 {
		panic("injection: " + d.Kind + " has no Cause")
	}
	definitions = append(definitions, d)
	slices.SortFunc(definitions, func(a, b Definition) int { return index(a) - index(b) })
}

// All lists the definitions of the backends that the program links.
func All() []Definition { return definitions }

// Lookup returns the definition of a kind. That of a backend which is not linked can act nowhere.
func Lookup(kind faults.Kind) (_ Definition, defined bool) {
	for i := range definitions { // by index: they are large, and -race checks each copy
		if definitions[i].Kind == kind {
			return definitions[i], true
		}
	}
	never := func(Site, *Setting) bool { return false }
	return Definition{Kind: kind, Needs: Requirement{"a store that this world does not have", never}}, false
}

// At returns the faults of one of the definition's tries at a site, if it fits.
func (d Definition) At(try Try, s Site, x *Setting) (all []faults.Fault) {
	if !try.At(s, x) || !d.Needs.Met(s, x) {
		return nil
	}
	spans := []time.Duration{0}
	if try.Spans != nil {
		spans = try.Spans(s, x)
	}
	for _, span := range spans {
		all = append(all, d.Variants(s, try.Position, span, x)...)
	}
	return all
}

// Variants returns the fault with each of its counts and peers.
func (d Definition) Variants(s Site, position faults.Position, span time.Duration, x *Setting) (all []faults.Fault) {
	fault, counts, peers := s.Fault(d.Kind, position), []int{0}, []string{""}
	if fault.Span = span; d.Counts != nil {
		counts = d.Counts(fault)
	}
	if d.Peers != nil {
		peers = d.Peers(s, x)
	}
	for _, fault.Count = range counts {
		for _, fault.Peers = range peers {
			all = append(all, fault)
		}
	}
	return all
}
