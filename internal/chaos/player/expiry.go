package player

// A TTL index deletes a document some time after its date, and a trial with a fault lasts longer
// than one without. So the data has such a document as it last was. That holds only where no
// process has deleted anything, since a document that is gone may then be the process's doing.

import (
	"maps"
	"slices"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// expiring is what a trial remembers of the collections that have a TTL index.
type expiring struct {
	mu sync.Mutex
	// changed has the collections that were written since they were read, and deletedIn those in
	// which a process has deleted.
	changed, deletedIn []string

	// Only the goroutine that drives the run uses these.
	readAt       time.Duration
	byCollection map[string]documents
}

func (e *expiring) note(step *Step) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if step.Changes && step.Collection != "" {
		e.changed = withOnce(e.changed, step.Collection)
	}
	if step.Changes && step.deletes {
		e.deletedIn = withOnce(e.deletedIn, step.Collection)
	}
}

func (e *expiring) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.deletedIn = nil
	e.byCollection = map[string]documents{}
}

// keepExpiring reads the collections shortly after each change.
func (r *run) keepExpiring() {
	e := &r.expiring
	if e.byCollection == nil || r.record.now()-e.readAt < minQuiet {
		return
	}
	e.readAt = r.record.now()
	e.mu.Lock()
	changed := e.changed
	e.changed = nil
	e.mu.Unlock()
	for _, collection := range changed {
		if !r.isCompared(collection) {
			continue
		}
		// The trial's own listing reports an error.
		if indexes, _ := r.ttlIndexes(collection); len(indexes) > 0 {
			listed, _ := r.database.list(r.context, collection)
			e.addExpired(collection, listed)
			e.byCollection[collection] = listed
		}
	}
}

// addExpired adds the documents that the server has deleted.
func (e *expiring) addExpired(collection string, listed documents) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if listed == nil || slices.Contains(e.deletedIn, collection) {
		return
	}
	present := maps.Clone(listed)
	maps.Copy(listed, e.byCollection[collection])
	maps.Copy(listed, present)
}

// ttlIndex is an index that deletes documents.
type ttlIndex struct {
	Key     bson.D `bson:"key"`
	Seconds *int64 `bson:"expireAfterSeconds"`
	Partial bson.D `bson:"partialFilterExpression"`
}

func (r *run) ttlIndexes(collection string) (indexes []ttlIndex, err error) {
	cursor, err := r.database.collection(collection).Indexes().List(r.context)
	if err == nil {
		err = cursor.All(r.context, &indexes)
	}
	return slices.DeleteFunc(indexes, func(index ttlIndex) bool { return index.Seconds == nil }), err
}
