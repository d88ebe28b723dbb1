package explore

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/core/search"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/properties"
	"github.com/fencepost-sim/fencepost/sim"
)

// Covered is the coverage of runs: how often each fault fired at each injection point and in each
// protocol state, and which recovery paths were taken.
type Covered struct {
	// Places counts injections by kind of fault, point and position.
	Places map[string]int
	// States counts injections by kind of fault and protocol state.
	States map[string]int
	// Branches counts the recovery paths taken, by name.
	Branches map[string]int
	// Pairs counts the runs in which two features were at work; see FeaturePairs.
	Pairs map[string]int `json:",omitempty"`
}

// NewCovered returns empty coverage.
func NewCovered() *Covered {
	return &Covered{Places: map[string]int{}, States: map[string]int{}, Branches: map[string]int{}, Pairs: map[string]int{}}
}

// Add adds the coverage of a run.
func (c *Covered) Add(j *journal.Journal) {
	for _, pair := range pairsIn(j) {
		c.Pairs[pair]++
	}
	recovery := newBranchFinder(func(name string) { c.Branches[name]++ })
	properties.Fold(j, func(s *properties.State, event *journal.Event) {
		recovery.observe(s, event)
		var fault faults.Fault
		switch event.Kind {
		case journal.FaultStruck:
			fault = event.Data.(*journal.Fault).Fault
		case journal.Withheld: // a notification
			fault = event.Data.(*journal.Obstacle).Fault
		default:
			return
		}
		c.Places[placeName(fault.Kind, fault.Point, fault.Position)]++
		c.States[string(fault.Kind)+" while "+protocolState(s)]++
	})
}

// Merge adds other to c, and returns how many places, states, branches and pairs are new.
func (c *Covered) Merge(other *Covered) (fresh int) {
	for _, cells := range [...]struct{ to, from map[string]int }{
		{c.Places, other.Places}, {c.States, other.States}, {c.Branches, other.Branches}, {c.Pairs, other.Pairs},
	} {
		before := len(cells.to)
		for name, n := range cells.from {
			cells.to[name] += n
		}
		fresh += len(cells.to) - before
	}
	return fresh
}

func placeName(kind faults.Kind, point string, position faults.Position) string {
	return strings.TrimSpace(fmt.Sprintf("%s %s %s", kind, point, position))
}

// Declared lists every combination of fault, point and position that the catalogue and the protocol
// allow.
func Declared() (places []string) {
	for _, fault := range DeclaredFaults() {
		places = append(places, placeName(fault.Kind, fault.Point, fault.Position))
	}
	return places
}

// DeclaredFaults returns a fault for each entry of Declared, at the first visit by any process.
func DeclaredFaults() (all []faults.Fault) {
	everywhere := Terrain{Points: slices.Concat(protocolPoints(), sim.RedisPoints, sim.PostgresPoints)}
	for _, entry := range faults.Catalogue {
		switch {
		case entry.Breaks != "":
		case entry.Stream:
			all = append(all, faults.Fault{Kind: entry.Kind, Process: faults.AnyProcess, Occurrence: 1, Count: 1, Span: safeSpan(entry)})
		default:
			for _, point := range everywhere.pointsFor(entry.Kind) {
				for _, position := range search.PositionsAt(point) {
					if slices.Contains(entry.Positions, position) && appliesAt(entry.Kind, point) {
						all = append(all, faults.Fault{
							Kind: entry.Kind, Process: faults.AnyProcess, Point: point, Position: position,
							Occurrence: 1, Span: safeSpan(entry),
						})
					}
				}
			}
		}
	}
	return all
}

// safeSpan returns a span under which every guarantee still holds.
func safeSpan(entry faults.Entry) time.Duration {
	switch {
	case entry.Span == "":
		return 0
	case entry.Kind == faults.VisibilityGap:
		return 2 * time.Second
	case entry.Kind == faults.RouterClock:
		return 100 * time.Millisecond
	}
	return 5 * time.Second
}

// appliesAt restricts the visibility gap to publishing, the only write that is stamped by the
// server and read by that timestamp.
func appliesAt(kind faults.Kind, point string) bool {
	return kind != faults.VisibilityGap || point == string(protocol.Publish)
}

// protocolState summarizes all deliveries and leases as the set of their distinct states.
func protocolState(s *properties.State) string {
	var states []string
	add := func(state string) {
		if !slices.Contains(states, state) {
			states = append(states, state)
		}
	}
	for _, delivery := range s.Deliveries {
		add(deliveryState(s, delivery))
	}
	if len(s.Events) > len(s.Deliveries) {
		add("undiscovered")
	}
	for _, subscription := range s.Subscriptions {
		if subscription.Order.Until > s.Now {
			add("order held")
		}
		if subscription.Discovery.Until > s.Now {
			add("discovery held")
		}
	}
	slices.Sort(states)
	return strings.Join(states, "+")
}

func deliveryState(s *properties.State, delivery *properties.Delivery) string {
	if delivery.Gone || delivery.Terminal() {
		return "ended"
	}
	attempts := s.AttemptsOf(delivery.ID)
	if len(attempts) == 0 {
		return "no attempt"
	}
	switch last := attempts[len(attempts)-1]; {
	case last.Status != "pending":
		return "torn after " + last.Status
	case last.Token == "":
		return "queued"
	case last.LockedUntil > s.Now:
		return "leased"
	}
	return "lease over"
}
