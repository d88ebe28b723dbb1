package invariant

// How the invariants of package guards take part in a check.

import (
	"slices"
	"time"

	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/properties/guards"
)

// Guarded lists the invariants of guarded handlers.
var Guarded = func() (all []Property) {
	for _, g := range guards.All {
		all = append(all, Property{
			ID: g.ID, Name: g.Name, Statement: g.Statement, Stores: g.Stores, SkipsCommands: g.SkipsCommands,
			New: func() Checker { return guardChecker(g.Check) },
		})
	}
	return all
}()

// Everything lists the properties of deliveries, then those of guards.
func Everything() []Property { return slices.Concat(All, Guarded) }

// applicable lists the properties of the run: of the engine, and of its guard if there is one.
func applicable(j *journal.Journal) []Property {
	store := guards.StoreOf(j)
	return slices.DeleteFunc(Everything(), func(p Property) bool { return len(p.Stores) > 0 && !slices.Contains(p.Stores, store) })
}

type guardChecker func(*guards.State, *journal.Event)

func (check guardChecker) Observe(s *State, event *journal.Event) { check(s.guards, event) }

func (guardChecker) Finish(*State) {}

// guardedRun implements guards.Run.
type guardedRun struct{ *State }

func (r guardedRun) Checked()                                    { r.checked() }
func (r guardedRun) LifeOf(event *journal.Event) int             { return r.Author(event).Life }
func (r guardedRun) OriginOf(group, topic string) string         { return r.originOf(group, topic) }
func (r guardedRun) IsTimeout(cause string) bool                 { return causeTimeout.begins(cause) }
func (r guardedRun) IsLostClaim(cause string) bool               { return causeClaimLost.in(cause) }
func (r guardedRun) Virtual(date any) time.Duration              { return r.virtual(date) }
func (r guardedRun) Earliest(t time.Duration) time.Duration      { return r.earliest(t) }
func (r guardedRun) LongestLease() time.Duration                 { return r.longestLease() }
func (r guardedRun) ReconnectDelay() time.Duration               { return r.reconnectDelay() }
func (r guardedRun) StalledSince(p int, from time.Duration) bool { return r.stalledSince(p, from) }

func (r guardedRun) Excused(name string, condition bool) bool {
	return r.excused(Excuses[slices.IndexFunc(Excuses, func(e Excuse) bool { return e.Name == name })], condition)
}

func (r guardedRun) Running(event *journal.Event) *guards.Handler {
	h := r.State.Running(event)
	if h == nil {
		return nil
	}
	return &guards.Handler{
		EventID: h.EventID, Group: h.Group, Topic: h.Topic, Number: h.Number, Started: h.Started, Cancelled: h.Cancelled, Error: h.Error,
	}
}

func (r guardedRun) WorkOf(delivery string) guards.Work {
	d := r.DeliveryOf(delivery)
	return guards.Work{Origin: r.originOf(d.Group, d.Topic), EventID: d.EventID}
}

func (r guardedRun) EffectsOf(delivery string) (count int) {
	work := r.WorkOf(delivery)
	for _, h := range r.Handlers {
		if h.EventID == work.EventID && r.originOf(h.Group, h.Topic) == work.Origin {
			count += h.Effects
		}
	}
	return count
}
