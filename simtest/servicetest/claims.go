package servicetest

import (
	"fmt"
	"time"

	"github.com/fencepost-sim/fencepost/internal/core/history"
	"github.com/fencepost-sim/fencepost/internal/tables/crashtable"
	"github.com/fencepost-sim/fencepost/simtest/servicetest/internal/traffic"
)

// What a test may claim of its service.

// Claims is what a service guarantees. Recovery is required. By itself it claims that each
// request is accepted, and then has its effect at least once, as with an outbox.
type Claims struct {
	// Recovery is the longest that a key stays blocked, or an accepted request waits for its
	// effect, while no fault is active. It must cover the lease of a key, the poll of a relay and
	// the longest delay of a retry. Faults last a quarter longer.
	Recovery time.Duration
	// Deduplicates says that a request which is sent again has no second effect. The exception is a
	// fault between the effect and its record, or one that holds a replica up until another has
	// taken its request over. No store of keys can help there. An outage that may outlast the
	// record excuses a repeat too.
	Deduplicates bool
	// NeverRepeats is Deduplicates without that exception. It holds if the effect commits together
	// with its record, or if the receiver checks a key.
	NeverRepeats bool
	// CallTimeout is how long the service waits for a call that never returns. After that, all
	// other claims hold. With 0, such a call may do any harm, which the table shows in lower case.
	CallTimeout time.Duration
}

// The invariants of a service, for [simtest.Finding].
const (
	// RequestsAreAccepted says that no key stays blocked, and that no failure is replayed for good.
	RequestsAreAccepted = "every request is accepted in the end"
	// EffectsHappen says that no accepted request is lost.
	EffectsHappen = "every accepted request has its effect"
	// EffectsHappenOnce is the claim Deduplicates or NeverRepeats.
	EffectsHappenOnce = "no effect repeats"
	// ReplicasRecover says that once the faults are over, each replica that lives serves requests,
	// and does its background work.
	ReplicasRecover = "every replica serves later requests"
	// WellBehaved is always checked. A process exits after SIGTERM, repeats no call without a
	// pause, piles up no connections, and is as fast after a fault as before. With Deduplicates,
	// its shutdown repeats no effect. In an application, no idle connection keeps a lock or a
	// transaction; see also Service.WellBehaved. The outcome, such as "spins", is the subject of
	// most of its findings.
	WellBehaved = crashtable.WellBehaved
)

func (c Claims) check() error {
	if c.Recovery < time.Second || c.Recovery > 24*time.Hour {
		return fmt.Errorf("the claim Recovery is %v, but must be from 1s to 24h", c.Recovery)
	}
	return crashtable.CheckCallTimeout(c.CallTimeout, c.Recovery)
}

func (c Claims) deduplicates() bool { return c.Deduplicates || c.NeverRepeats }

func (c Claims) guarantees() crashtable.Guarantees {
	var g crashtable.Guarantees
	g.Add(true, fmt.Sprint("Recovery: ", c.Recovery))
	g.Add(c.Deduplicates, "Deduplicates")
	g.Add(c.NeverRepeats, "NeverRepeats")
	g.AddCallTimeout(c.CallTimeout)
	g.AddWellBehaved()
	return g
}

// subject returns what all tables of a service have in common.
func (c Claims) subject(workers [][]string, effects []history.NamedEffect) crashtable.Subject {
	return crashtable.Subject{
		Title: "service", Guarantees: c.guarantees(), Workers: workers, Helpers: []string{traffic.Client, traffic.Observer}, TableDespiteFailure: true,
		Rules: history.Rules{
			Recovery: c.Recovery, CallTimeout: c.CallTimeout,
			Effects: effects, Deduplicates: c.Deduplicates, NeverRepeats: c.NeverRepeats,
		},
		Liveness: []history.Checker{history.Once, history.Served}, Manners: history.Manners,
		Invariants: map[history.Guarantee]string{
			history.Accepts:     RequestsAreAccepted,
			history.Finishes:    EffectsHappen,
			history.Recovers:    ReplicasRecover,
			history.HappensOnce: EffectsHappenOnce,
			history.Behaves:     WellBehaved,
		},
	}
}
