package bench

// What the hazards of package rows do to a service.

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/chaos/player"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
	"github.com/fencepost-sim/fencepost/internal/chaos/rows"
)

// publisherSkew is how far a skewed publisher's clock is behind.
const publisherSkew = 30 * time.Second

// skewClock moves each reading of the clock in a publisher's write back, in place. That works for
// any language. A date that is not about now is the user's data, and stays.
func (b *Bench) skewClock(op *player.Op) {
	const aboutNow = 5 * time.Second
	encode := func(date bson.DateTime) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(date)) }
	request, skewed := op.Exchange.Request, false
	eachDate(op.Exchange.Body, func(date bson.DateTime) {
		if b.run.Clock.Now().Sub(date.Time()).Abs() < aboutNow {
			copy(request, bytes.ReplaceAll(request, encode(date), encode(date-bson.DateTime(publisherSkew.Milliseconds()))))
			skewed = true
		}
	})
	if skewed && !b.run.Journal.HasInjected() {
		op.Process.RecordSkew(op.Step.Name, -publisherSkew)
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

// expireHistory deletes the queue's documents whose time has come. It never deletes one early,
// since a queue may rely on its retention. Then it restarts the workers, which must not repeat the
// work.
func (b *Bench) expireHistory() (unreached string, err error) {
	r := b.run
	if err := r.Pause(expiryTime); err != nil {
		return "", err
	}
	names, err := r.Database.Collections(r.Context)
	if err != nil {
		return "", err
	}
	var deleted int64
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !r.IsOfQueue(name) }) {
		count, err := r.Database.DeleteExpired(r.Context, name, r.Clock.Now().Add(r.Skew))
		if err != nil {
			return "", err
		}
		deleted += count
	}
	if deleted == 0 && !r.IsForeign() {
		deleted, err = b.awaitOwnDeletion()
	}
	if deleted == 0 {
		return "nothing has expired; give the queue a history retention of 1 s", err
	}
	if err := b.whileWorkersAreDown(func() error { return nil }); err != nil {
		return "", err
	}
	_, err = b.awaitQuiet(b.trial.Load(), 2*r.Lease(), r.RecoveryLimit())
	return "", err
}

// cursorTime is how long the engine's cursor may take to pass an event in an idle cluster.
const cursorTime = 25 * time.Second

// awaitOwnDeletion waits for a replica of the engine to delete a delivery, which no TTL index does,
// and returns how many have gone.
func (b *Bench) awaitOwnDeletion() (deleted int64, err error) {
	r := b.run
	count := func() (stored int64) {
		for _, prefix := range r.Journal.Prefixes() {
			n, countErr := r.Database.Collection(prefix+".deliveries").CountDocuments(r.Context, bson.D{})
			stored, err = stored+n, cmp.Or(err, countErr)
		}
		return stored
	}
	before := count()
	for began := r.Now(); err == nil && deleted == 0 && r.Now()-began < cursorTime; deleted = before - count() {
		err = r.Pause(time.Second)
	}
	if err != nil {
		return 0, rig.Inconclusive(err)
	}
	return deleted, nil
}

// Script implements player.Director.
func (b *Bench) Script(event player.PostedEvent) rows.Script {
	script := b.trial.Load().Script
	switch {
	case script.FailsTopic && b.failsCall(event.Topic):
		return rows.Script{Fails: true, Hold: rows.BacklogHold}
	case event.Attempt > 1:
		return rows.Script{}
	}
	return script
}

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
func (b *Bench) failsCall(topic string) bool {
	r, s := b.run, b.stage.Load()
	topics, lease := r.Journal.PostedTopics(), r.Lease()
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &s.failing
	if f.topic == "" {
		f.topic = topic
	}
	if topic != f.topic {
		f.served++
		f.streak = 0
		return false
	}
	if f.starved != "" || f.served >= rows.FailingBacklog*(len(topics)-1) {
		return false
	}
	if f.streak == 0 {
		f.since = r.Now()
	}
	f.streak++
	if waited := r.Now() - f.since; f.streak > 2*rows.FailingBacklog && waited > 2*lease {
		others := slices.DeleteFunc(topics, func(other string) bool { return other == topic })
		f.starved = fmt.Sprintf("expected the events of %q to be handled while %q fails; saw %d calls of the failing topic in a row, over %v",
			others, topic, f.streak, waited.Round(100*time.Millisecond))
	}
	return true
}

// fairness reports whether a topic has kept failing, and how it has kept the others waiting.
func (s *stage) fairness() (wasTried bool, starved string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failing.topic != "", s.failing.starved
}
