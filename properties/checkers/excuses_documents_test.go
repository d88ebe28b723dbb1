package checkers_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/enginetest/mutants"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/scenarios"
)

// The bounds of the excuses whose cause is an option, or a change of the stored documents.

// withOptions changes what every engine was opened with.
func withOptions(change func(*journal.Engine)) edit {
	return func(j *journal.Journal) {
		for i, e := range j.Events {
			if opened, ok := e.Data.(*journal.Engine); ok {
				changed := *opened
				change(&changed)
				j.Events[i].Data = &changed
			}
		}
	}
}

func keepsUnfinished(is bool) edit {
	return withOptions(func(e *journal.Engine) { e.KeepsUnfinished = is })
}

// firstWrite returns the first write to one of the engine's collections.
func firstWrite(t *testing.T, j *journal.Journal, collection string) journal.Event {
	writes := eventsOf(t, j, journal.Wrote)
	return writes[slices.IndexFunc(writes, func(e journal.Event) bool {
		return strings.HasSuffix(e.Data.(*journal.Write).Collection, "."+collection)
	})]
}

// removal deletes the document of a write.
func removal(kind journal.Kind, written journal.Event, point string, at time.Duration) edit {
	write := written.Data.(*journal.Write)
	return event(kind, 0, at, &journal.Write{Point: point, Collection: write.Collection, Key: write.Key})
}

// recreation deletes the subscription by hand, and has its first writer store it again.
func recreation(t *testing.T, j *journal.Journal, at time.Duration) edit {
	created := firstWrite(t, j, "subscriptions")
	return all(copied(created, at), removal(journal.Deleted, created, "", at))
}

// slowHandlers has two events of an ordered topic, whose handlers start at one and at two minutes.
var slowHandlers = scenarios.Workload{
	PublishAt: time.Minute, LockTimeout: lease, CloseAt: 10 * time.Minute, StayFor: 10 * time.Minute,
	Topics: []scenarios.TopicLoad{{Events: 2, Do: scenarios.Work{Time: time.Minute}}},
}

func optionBounds(t *testing.T) []bound {
	asked := func(id string, run *journal.Journal, violation string) bound {
		return bound{id, "option", run, violation, edits{keepsUnfinished(false)}, edits{unedited}}
	}
	early := recorded(t, scenarios.Workload{JoinAt: time.Minute}, scenarios.Bug{})
	early = edited(early, removal(journal.Deleted, storedEvents(t, early)[0], string(protocol.EventDelete), 30*time.Second))

	healthy := recorded(t, slowHandlers, scenarios.Bug{})
	reported := edited(healthy, event(journal.ErrorReported, 1, 4*time.Minute, &journal.Problem{Error: protocol.Undiscovered}))
	published := storedEvents(t, healthy)[1]
	expired := edited(healthy, removal(journal.Expired, published, "", 90*time.Second))
	rewrite := func(change func(*journal.Event, *journal.Write)) edit {
		return func(j *journal.Journal) {
			for i, e := range j.Events {
				if write, ok := e.Data.(*journal.Write); ok && e.Kind == journal.Wrote && write.Key == published.Data.(*journal.Write).Key {
					changed := *write
					j.Events[i].Data = &changed
					change(&j.Events[i], &changed)
				}
			}
		}
	}
	ofPulse := rewrite(func(e *journal.Event, _ *journal.Write) { e.Process = 0 })
	withTTL := rewrite(func(_ *journal.Event, w *journal.Write) {
		w.Document = append(slices.Clip(w.Document), bson.E{Key: "expiresAt", Value: bson.DateTime(1)})
	})
	return []bound{
		asked("I1", early, "until its topic has a group"),
		asked("I1", early, "only for a stored event"),
		asked("I14", reported, "no error without a fault"),
		{"I1", "TTL of Pulse", expired, "saw it deleted while", edits{all(ofPulse, withTTL)}, edits{ofPulse, withTTL}},
	}
}

func changeBounds(t *testing.T) []bound {
	healthy := recorded(t, slowHandlers, scenarios.Bug{})
	starts, success := eventsOf(t, healthy, journal.HandlerStarted), eventsOf(t, healthy, journal.HandlerEnded)[0].Time
	during := starts[0].Time + time.Second
	unlock := func(process int, at time.Duration) edit {
		unclaimed := firstWrite(t, healthy, "history")
		unclaimed.Process = process
		return copied(unclaimed, at)
	}
	jump := func(afterStart, by time.Duration) edit {
		return fault(1, starts[0].Time+afterStart, faults.Fault{Kind: faults.ClockBack, Span: by})
	}
	twice, overlapping := edited(healthy, copied(starts[0], during)), edited(healthy, copied(starts[1], during))

	const kept, gone, again = time.Minute, 4 * time.Minute, 5 * time.Minute
	repeated := edited(healthy, withOptions(func(e *journal.Engine) { e.HistoryRetention = kept }),
		removal(journal.Expired, firstWrite(t, healthy, "deliveries"), "", gone), copied(starts[0], again))
	published := storedEvents(t, healthy)[0]
	return []bound{
		{"I6", "change by hand", twice, "a second one start", edits{unlock(0, during)}, edits{unlock(1, during), unlock(0, during+tick)}},
		{"I7", "lost lease", overlapping, "one handler at a time", edits{unlock(0, during), jump(0, lease/3)},
			edits{unlock(0, during+tick), jump(0, lease/3-tick), jump(tick, lease/3)}},
		{"I7", "change by hand", overlapping, "one handler at a time",
			edits{recreation(t, healthy, starts[0].Time-lease)}, edits{recreation(t, healthy, starts[0].Time-lease-tick)}},
		{"I11", "change by hand", repeated, "no redelivery", edits{recreation(t, healthy, gone)}, edits{recreation(t, healthy, success-tick)}},
		{"I11", "long publication", repeated, "no redelivery",
			edits{copied(published, success+kept+slack)}, edits{copied(published, success+kept-slack)}},
	}
}

// lossBounds takes runs that lose events as ExpireUnfinished asks, and denies that it was set.
func lossBounds(t *testing.T) (bounds []bound) {
	for reason, violation := range map[string]string{"a pause": "saw it deleted while", "a failure that is retried": "saw it expire"} {
		wait := mutants.WaitFor(reason)
		wait.Workload.ExpireUnfinished = true
		run := edited(recorded(t, wait.Workload, scenarios.Bug{}, wait.Faults...), keepsUnfinished(true))
		bounds = append(bounds, bound{"I1", "option", run, violation, edits{keepsUnfinished(false)}, edits{unedited}})
	}
	return bounds
}
