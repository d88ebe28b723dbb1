// Package guards holds the invariants of the idempotency guards, one per file. Package properties
// checks them in every run that has a guard, beside those of the engine. It is the harness's own;
// users want [simtest].
//
// [simtest]: https://pkg.go.dev/github.com/fencepost-sim/fencepost/simtest
package guards

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// Invariant is one guarantee of guarded handlers. The fields are those of properties.Property.
type Invariant struct {
	ID, Name, Statement string
	// Stores lists the guards that it applies to.
	Stores        []string
	SkipsCommands bool
	// Check is called for each event of a run, after State has applied it.
	Check func(*State, *journal.Event)
}

// All lists the invariants. U and D always hold; C holds unless a fault that its statement excludes
// is injected.
var All = []Invariant{
	owned, replayed, scoped, unwedged, releasedLate, confirmed, patient, oneKey, exactlyOnce, atMostOne, noOverlap,
	storedResult, oneEffect,
}

// The stores of guards, as scenarios name them.
const (
	inRedis         = "redis"
	inPostgres      = "postgres"
	inPostgresAlone = "postgres-claim-alone"
	inMongoDB       = "mongodb"
)

// The names of the properties.Excuses that these invariants use.
const (
	byFault     = "fault"
	byStall     = "stall"
	byPause     = "pause"
	byLostClaim = "lost claim"
	byDataLoss  = "data loss"
	byWindow    = "known window"
)

// Run is what the invariants need from package properties: the verdict of the one that is being
// checked, and the state of the engine at the current event.
type Run interface {
	Violate(format string, values ...any)
	Note(format string, values ...any)
	// Checked counts a case. Excused counts one if the condition is true, and returns that.
	Checked()
	Excused(excuse string, condition bool) bool

	// Life numbers the present incarnation of a process, and LifeOf the one that caused an event.
	Life(process int) int
	LifeOf(*journal.Event) int
	// Running returns the handler in the event's task, or nil.
	Running(*journal.Event) *Handler
	// OriginOf returns the first group in the succession of a group.
	OriginOf(group, topic string) string
	WorkOf(delivery string) Work
	// EffectsOf counts the effects of a delivery's Work.
	EffectsOf(delivery string) int
	// IsTimeout and IsLostClaim classify the cause of a cancellation.
	IsTimeout(cause string) bool
	IsLostClaim(cause string) bool

	// Virtual converts a stored date, and Earliest allows for the inexact times of a real run.
	Virtual(date any) time.Duration
	Earliest(time.Duration) time.Duration
	LongestLease() time.Duration
	ReconnectDelay() time.Duration
	StalledSince(process int, from time.Duration) bool
}

// Work is an event in a succession of groups. It has several deliveries if a group was replaced, or
// its subscription deleted.
type Work struct{ Origin, EventID string }

// Handler is a call of the engine's handler, which the guard wraps.
type Handler struct {
	EventID, Group, Topic string
	Number                int64 // of the attempt
	Started               time.Duration
	Cancelled             bool
	Error                 string
}

// State is a run at its current event.
type State struct {
	Run
	Journal *journal.Journal
	Now     time.Duration
	Guards  *Guards
}

// NewState returns the state before the first event, or nil if the run has no guard.
func NewState(j *journal.Journal, run Run) *State {
	if store := StoreOf(j); store != "" {
		return &State{Run: run, Journal: j, Guards: newGuards(store)}
	}
	return nil
}

// StoreOf returns the store of the run's guards, or "" if there are none.
func StoreOf(j *journal.Journal) string {
	i := slices.IndexFunc(j.Events, func(e journal.Event) bool { return e.Kind == journal.GuardOpened })
	if i < 0 {
		return ""
	}
	return j.Events[i].Data.(*journal.Guard).Store
}

// checkedUnless counts a case as excused or as checked, and reports whether it must be judged.
func (s *State) checkedUnless(excuse string, condition bool) bool {
	if !s.Excused(excuse, condition) {
		s.Checked()
	}
	return !condition
}
