package injection

// What a fault does, so that the code which judges or explains a run needs no list of kinds.

import "github.com/fencepost-sim/fencepost/faults"

// Trait is a set of things that a kind of fault does.
type Trait uint32

// The traits.
const (
	// Local faults affect only their own process. Any other fault may affect every process.
	Local Trait = 1 << iota
	// OneCall faults leave the other calls of their process alone.
	OneCall
	// Kills ends an incarnation of the process, and Graceful lets it shut down first.
	Kills
	Graceful
	// Holds stops a process or a call, which then goes on as if no time had passed.
	Holds
	// Suspends keeps the code of the process from running.
	Suspends
	// Resumable faults are delays that a plan can end at any time, by its choice of the span.
	Resumable
	// Slows adds up to the span to every call of the process.
	Slows
	// Corrupts changes a clock or undoes a write. It keeps nobody from renewing a lease.
	Corrupts
	// Interleaves lets other clients run in the middle of a command.
	Interleaves
	// Drops loses notifications. The fault fires once for each of them.
	Drops
)

// Has reports whether the set has all of the given traits.
func (t Trait) Has(traits Trait) bool { return t&traits == traits }

// TraitsOf returns the traits of a kind.
func TraitsOf(kind faults.Kind) Trait {
	definition, _ := Lookup(kind)
	return definition.Traits
}
