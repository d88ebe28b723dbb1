package calls

// What the database holds, read past the API that is under test.

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

func (r *run) documents(collection string) []bson.D {
	return r.world.Documents(cmp.Or(withoutDefault(r.open.get("prefix")), "orionjs.pulse") + "." + collection)
}

func scopeOf(stored bson.D) operate.Scope {
	return operate.Scope{Group: document.Text(stored, "consumerGroup"), Topic: document.Text(stored, "topic")}
}

func selects(scope, one operate.Scope) bool {
	return cmp.Or(scope.Group, one.Group) == one.Group && cmp.Or(scope.Topic, one.Topic) == one.Topic
}

func isPending(stored bson.D) bool { return document.Text(stored, "status") == "pending" }

func isPaused(subscription bson.D) bool { return document.Get(subscription, "paused") == true }

func integer(stored bson.D, field string) int {
	return int(document.Integer(document.Get(stored, field)))
}

func nested(stored bson.D, field string) bson.D {
	inner, _ := document.Get(stored, field).(bson.D)
	return inner
}

func date(stored bson.D, field string) time.Time {
	at, ok := document.Get(stored, field).(bson.DateTime)
	if !ok {
		return time.Time{}
	}
	return at.Time()
}

// isConflict reports whether a transaction has met another write, which takes no fault.
func isConflict(err error) bool {
	const writeConflict = 112
	return store.HasCode(err, writeConflict)
}

// subscriptionsIn returns the stored subscriptions that a scope selects.
func (r *run) subscriptionsIn(scope operate.Scope) (found []bson.D) {
	for _, stored := range r.documents("subscriptions") {
		if document.Has(stored, "consumerGroup") && selects(scope, scopeOf(stored)) {
			found = append(found, stored)
		}
	}
	return found
}

// subscription returns nil if there is none.
func (r *run) subscription(scope operate.Scope) bson.D {
	if found := r.subscriptionsIn(scope); len(found) > 0 {
		return found[0]
	}
	return nil
}

func (r *run) isReplaced(scope operate.Scope) bool {
	return document.Has(r.subscription(scope), "successor")
}

// deliveryKey identifies a delivery, also in the documents of its attempts.
type deliveryKey struct {
	operate.Scope
	event string
}

func keyOf(stored bson.D) deliveryKey {
	return deliveryKey{scopeOf(stored), document.Text(stored, "eventId")}
}

// delivery is a delivery with its latest attempt, which may be nil.
type delivery struct {
	deliveryKey
	stored, last bson.D
	attempts     int
	// previous is the attempt before the latest, or nil.
	previous bson.D
}

func (r *run) deliveries() (all []delivery) {
	index := map[deliveryKey]int{}
	for i, stored := range r.documents("deliveries") {
		index[keyOf(stored)] = i
		all = append(all, delivery{deliveryKey: keyOf(stored), stored: stored})
	}
	for _, attempt := range r.documents("history") {
		if i, ok := index[keyOf(attempt)]; ok && integer(attempt, "attempt") > all[i].attempts {
			all[i].last = attempt
			all[i].attempts = integer(attempt, "attempt")
		}
	}
	for _, attempt := range r.documents("history") {
		if i, ok := index[keyOf(attempt)]; ok && integer(attempt, "attempt") == all[i].attempts-1 {
			all[i].previous = attempt
		}
	}
	return all
}

func (r *run) delivery(key deliveryKey) (_ delivery, ok bool) {
	for _, d := range r.deliveries() {
		if d.deliveryKey == key {
			return d, true
		}
	}
	return delivery{}, false
}

// state follows the documentation of operate.State.
func (d delivery) state(now time.Time) operate.State {
	switch status := document.Text(d.stored, "status"); {
	case status == "success":
		return operate.Succeeded
	case status == "error" && document.Text(nested(d.stored, "error"), "code") == operate.CodeSkipped:
		return operate.Skipped
	case status == "error" && document.Has(nested(d.stored, "error"), "dismissedAt"):
		return operate.Dismissed
	case status == "error":
		return operate.Failed
	case !isPending(d.last):
		return operate.Pending
	case date(d.last, "lockedUntil").After(now):
		return operate.Running
	case document.Has(d.last, "lockToken"):
		return operate.Abandoned
	case d.attempts > 1 || document.Has(d.last, "inherited"):
		return operate.Retrying
	}
	return operate.Queued
}

func (d delivery) isUnclaimed(now time.Time) bool {
	return d.state(now) == operate.Queued || d.state(now) == operate.Retrying
}

// waits reports whether the delivery waits for a backoff, a snooze or a delay.
func (d delivery) waits(now time.Time) bool {
	return d.isUnclaimed(now) && date(d.last, "nextAttemptAt").After(now)
}

// endedAt follows the documentation of operate.Delivery.
func (d delivery) endedAt() time.Time {
	if failure := nested(d.stored, "error"); document.Has(failure, "dismissedAt") {
		return date(failure, "dismissedAt")
	}
	return date(d.stored, "endedAt")
}

// matches follows the documentation of operate.Filter.
func (d delivery) matches(f operate.Filter, now time.Time) bool {
	failure, ended := nested(d.stored, "error"), d.endedAt()
	switch {
	case f.State != operate.Retrying:
	case d.previous != nil:
		failure, ended = nested(d.previous, "error"), date(d.previous, "endedAt")
	default:
		failure = nested(nested(d.stored, "inherited"), "error")
	}
	text := strings.ToLower(document.Text(failure, "message") + "\n" + document.Text(failure, "code"))
	inState := d.state(now) == cmp.Or(f.State, operate.Failed) || (f.State == operate.Pending && isPending(d.stored))
	if f.State == operate.Queued && document.Get(d.stored, "orderingKey") != nil { // also behind its key's head
		inState = inState || d.state(now) == operate.Pending
	}
	return inState && selects(f.Scope, d.Scope) && strings.Contains(text, strings.ToLower(f.ErrorContains)) &&
		!ended.Before(f.Since) && (f.Until.IsZero() || ended.Before(f.Until))
}

// snapshot is the state in which a call began.
type snapshot struct {
	*run
	at         time.Time
	deliveries []delivery
	position   int // in the journal
	faults     int
}

func (r *run) snapshot() snapshot {
	return snapshot{r, r.world.ServerNow(), r.deliveries(), len(r.world.Journal().Events), r.faultCount()}
}

// since returns the journal's events from the snapshot on.
func (s snapshot) since() []journal.Event { return s.world.Journal().Events[s.position:] }

func (s snapshot) hadFault() bool { return s.faultCount() > s.faults }

func isOfDelivery(write *journal.Write) bool {
	return strings.HasSuffix(write.Collection, ".deliveries") || strings.HasSuffix(write.Collection, ".history")
}

// isCurrent reports whether no delivery can have changed its state, so that a query has one answer.
func (s snapshot) isCurrent() bool {
	return s.world.ServerNow().Equal(s.at) && !slices.ContainsFunc(s.since(), func(event journal.Event) bool {
		write, ok := event.Data.(*journal.Write)
		return ok && isOfDelivery(write)
	})
}
