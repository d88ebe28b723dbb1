package crashtable

// The claims of a test, as a table lists them, and those that all front ends have.

import (
	"fmt"
	"time"
)

// Guarantee is a claim of the user.
type Guarantee struct {
	// Name has the field of the claims, with its value unless that is true.
	Name string
	// Invariant is what a driver passes to Run.Exercise. It is empty if every run checks the claim.
	Invariant string
	// Needs says what a run needs to exercise the claim, and which setting may prevent that.
	Needs string
}

// Guarantees collects the claims that are set.
type Guarantees []Guarantee

// Add adds a claim that every table exercises.
func (g *Guarantees) Add(claimed bool, name string) { g.AddChecked(claimed, name, "", "") }

// AddChecked adds a claim that counts as checked only if a run exercises its invariant.
func (g *Guarantees) AddChecked(claimed bool, name, invariant, needs string) {
	if claimed {
		*g = append(*g, Guarantee{name, invariant, needs})
	}
}

// The claims that this package exercises.
const (
	timesOut         = "a call times out"
	toleratesLatency = "latency costs no lease"
	worksAlone       = "a worker works alone"
	exits            = "a worker exits"
)

// WellBehaved is the invariant of the checks that fit every subject.
const WellBehaved = "processes are well behaved"

// AddWellBehaved adds the claim of that name, which every subject has.
func (g *Guarantees) AddWellBehaved() {
	g.Add(true, "WellBehaved")
	g.AddChecked(true, "WellBehaved at the last SIGTERM", exits,
		"options that neither exclude nor accept a crash or SIGTERM, and a world without its own Client or Until")
}

// AddAlone adds the part of Recovery that takes the stop of another worker.
func (g *Guarantees) AddAlone(worker string) {
	g.AddChecked(true, "Recovery of each "+worker+" alone", worksAlone,
		"the stop of the other "+worker+", which is left out if the options exclude or accept its crash or SIGTERM")
}

// AddLatency adds the claim, with the given name, that a healthy holder keeps its lease.
func (g *Guarantees) AddLatency(name string, latency time.Duration) {
	g.AddChecked(latency > 0, fmt.Sprintf("%s, Latency: %v", name, latency), toleratesLatency,
		"the fault latency, which the options have left out")
}

// AddCallTimeout adds the claim of that name.
func (g *Guarantees) AddCallTimeout(timeout time.Duration) {
	g.AddChecked(timeout > 0, fmt.Sprint("CallTimeout: ", timeout), timesOut, "the fault stall, which the options have left out")
}

// DefaultLatency is that of a network between regions, under load.
const DefaultLatency = 200 * time.Millisecond

// CheckLatency validates Claims.Latency.
func CheckLatency(latency time.Duration) error {
	if latency != 0 && (latency < time.Millisecond || latency > 10*time.Second) {
		return fmt.Errorf("Claims.Latency is %v, but must be from 1ms to 10s, or 0 for the default of %v", latency, DefaultLatency)
	}
	return nil
}

// CheckCallTimeout validates Claims.CallTimeout.
func CheckCallTimeout(timeout, recovery time.Duration) error {
	if most := max(time.Hour, 10*recovery); timeout < 0 || timeout > most {
		return fmt.Errorf("Claims.CallTimeout is %v, but must be from 0 to %v", timeout, most)
	}
	return nil
}

// Claim returns the invariant if it is claimed, and otherwise "".
func Claim(claimed bool, invariant string) string {
	if claimed {
		return invariant
	}
	return ""
}
