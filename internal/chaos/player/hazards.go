package player

// Hazards are trials without an injection point. Each is a condition of production that has broken
// real queues.

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/enginetest/journal"
)

// largeBacklog is the number of events that an outage leaves, in all topics together.
const largeBacklog = 200

// Hazards returns those trials for a number of topics, which is zero if it is unknown.
func Hazards(topics int) []Trial {
	return []Trial{
		{Name: "a publisher whose clock is behind", skews: true},
		{Name: "a backlog after an outage", Events: max(1, largeBacklog/max(1, topics)), outage: true, script: script{hold: backlogHold / 5}},
		{Name: "history that expires", expires: true},
		{Name: "a failing topic", Events: failingBacklog, outage: true, script: script{failsTopic: true}},
	}
}

// publisherSkew is how far a skewed publisher's clock is behind.
const publisherSkew = 30 * time.Second

// skewClock moves each reading of the clock in a publisher's write back, in place. That works for
// any language. A date that is not about now is the user's data, and stays.
func (l *incarnation) skewClock(request wire.Frame, body bson.D, point string) {
	const aboutNow = 5 * time.Second
	encode := func(date bson.DateTime) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(date)) }
	skewed := false
	eachDate(body, func(date bson.DateTime) {
		if l.run.since(date.Time()).Abs() < aboutNow {
			copy(request, bytes.ReplaceAll(request, encode(date), encode(date-bson.DateTime(publisherSkew.Milliseconds()))))
			skewed = true
		}
	})
	if skewed && !l.run.record.hasInjected() {
		fault := faults.Fault{Kind: faults.SetClock, Process: l.name, Point: point, Position: faults.Before, Span: -publisherSkew}
		l.run.record.recordFault(l, 0, &journal.Fault{Fault: fault})
	}
}

func eachDate(value any, visit func(bson.DateTime)) {
	switch value := value.(type) {
	case bson.DateTime:
		visit(value)
	case bson.D:
		for _, field := range value {
			eachDate(field.Value, visit)
		}
	case bson.A:
		for _, item := range value {
			eachDate(item, visit)
		}
	}
}

// expiryTime is how long a trial waits for history to expire.
const expiryTime = 3 * time.Second

// expireHistory does what the server's TTL monitor does only once a minute: it deletes the queue's
// documents whose time has come. It never deletes one early, since a queue may rely on its
// retention. Then it restarts the workers, which must not repeat the work.
func (r *run) expireHistory() (deleted int64, err error) {
	if err := r.pause(expiryTime); err != nil {
		return 0, err
	}
	names, err := r.database.allCollections(r.context)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		r.record.mu.Lock()
		ofQueue := r.record.isOfQueue(name)
		r.record.mu.Unlock()
		if !ofQueue {
			continue
		}
		count, err := r.deleteExpired(name)
		if err != nil {
			return 0, inconclusive(fmt.Errorf("expire %s: %w", name, err))
		}
		deleted += count
	}
	if deleted == 0 && !r.record.isForeign() {
		deleted, err = r.awaitOwnDeletion()
	}
	if deleted == 0 {
		return 0, err
	}
	if err := r.whileWorkersAreDown(func() error { return nil }); err != nil {
		return 0, err
	}
	_, err = r.awaitQuiet(2*r.lease(), r.recoveryLimit())
	return deleted, err
}

// cursorTime is how long the engine's cursor may take to pass an event in an idle cluster.
const cursorTime = 25 * time.Second

// awaitOwnDeletion waits for a replica of the engine to delete a delivery, which no TTL index does,
// and returns how many have gone.
func (r *run) awaitOwnDeletion() (deleted int64, err error) {
	r.record.mu.Lock()
	prefixes := slices.Clone(r.record.prefixes)
	r.record.mu.Unlock()
	count := func() (stored int64) {
		for _, prefix := range prefixes {
			n, countErr := r.database.Collection(prefix+".deliveries").CountDocuments(r.context, bson.D{})
			stored, err = stored+n, cmp.Or(err, countErr)
		}
		return stored
	}
	before := count()
	for began := r.clock.Now(); err == nil && deleted == 0 && r.since(began) < cursorTime; deleted = before - count() {
		err = r.pause(time.Second)
	}
	if err != nil {
		return 0, inconclusive(err)
	}
	return deleted, nil
}

func (r *run) deleteExpired(name string) (deleted int64, err error) {
	indexes, err := r.ttlIndexes(name)
	if err != nil {
		return 0, err
	}
	for _, index := range indexes {
		limit := r.clock.Now().Add(r.skew - time.Duration(*index.Seconds)*time.Second)
		filters := bson.A{bson.M{index.Key[0].Key: bson.M{"$lte": limit}}}
		if len(index.Partial) > 0 {
			filters = append(filters, index.Partial)
		}
		result, err := r.database.collection(name).DeleteMany(r.context, bson.M{"$and": filters})
		if err != nil {
			return 0, err
		}
		deleted += result.DeletedCount
	}
	return deleted, nil
}

// failingBacklog is the number of events in each topic while one of them fails.
const failingBacklog = 100

// failingTopic fails every call of the topic that is called first, until the others have had all
// their events, or have starved.
type failingTopic struct {
	topic   string
	served  int           // calls of the other topics
	streak  int           // calls of the failing topic since the last of those
	since   time.Duration // the start of the streak
	starved string
}

// failsCall reports whether a handler's call is to fail. A fair queue that is first in, first out
// may serve a whole backlog of the failing topic in a row, but not two.
func (r *record) failsCall(topic string, lease time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := &r.failing
	if f.topic == "" {
		f.topic = topic
	}
	if topic != f.topic {
		f.served++
		f.streak = 0
		return false
	}
	if f.starved != "" || f.served >= failingBacklog*(len(r.topics)-1) {
		return false
	}
	if f.streak == 0 {
		f.since = r.now()
	}
	f.streak++
	if waited := r.now() - f.since; f.streak > 2*failingBacklog && waited > 2*lease {
		others := slices.DeleteFunc(slices.Sorted(maps.Keys(r.topics)), func(other string) bool { return other == topic })
		f.starved = fmt.Sprintf("expected the events of %q to be handled while %q fails; saw %d calls of the failing topic in a row, over %v",
			others, topic, f.streak, waited.Round(100*time.Millisecond))
	}
	return true
}
