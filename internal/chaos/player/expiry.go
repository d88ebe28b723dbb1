package player

// A queue may delete a finished job after its retention, and a test's retention is short. Whether
// that has happened when a trial ends is chance, so the data has such a document as it last was.

import (
	"regexp"
	"sync"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
)

// expiryField matches the name of a date after which a document is deleted.
var expiryField = regexp.MustCompile(`(?i)expire|ttl|delete|purge`)

// expiring has the last version of each document of the queue that has such a date.
type expiring struct {
	mu           sync.Mutex
	byCollection map[string]documents
}

// expiryOf returns the zero time for a document that does not expire.
func expiryOf(stored bson.Raw) time.Time {
	fields, _ := stored.Elements() // the server has sent it
	for _, field := range fields {
		if date, ok := field.Value().TimeOK(); ok && expiryField.MatchString(field.Key()) {
			return date
		}
	}
	return time.Time{}
}

// watchExpiring reads a foreign queue's collections shortly after each change.
func (r *run) watchExpiring() {
	for r.context.Err() == nil {
		sleep(r.context, minQuiet)
		r.record.mu.Lock()
		changed := r.record.changedInQueue
		r.record.changedInQueue = nil
		r.record.mu.Unlock()
		for _, collection := range changed {
			r.keepExpiring(collection)
		}
	}
}

func (r *run) keepExpiring(collection string) {
	r.expiring.mu.Lock()
	defer r.expiring.mu.Unlock()
	listed, _ := r.database.list(r.context, collection) // the trial's own listing reports an error
	if r.expiring.byCollection[collection] == nil {
		r.expiring.byCollection[collection] = documents{}
	}
	for id, stored := range listed {
		if !expiryOf(stored).IsZero() {
			r.expiring.byCollection[collection][id] = stored
		}
	}
}

// addExpired adds the documents that have gone after their expiry.
func (r *run) addExpired(collection string, listed documents) {
	r.expiring.mu.Lock()
	defer r.expiring.mu.Unlock()
	for id, stored := range r.expiring.byCollection[collection] {
		if listed != nil && listed[id] == nil && expiryOf(stored).Before(time.Now().Add(r.skew)) {
			listed[id] = stored
		}
	}
}

// noteQueueChange needs the record's lock.
func (r *record) noteQueueChange(collection string) {
	if r.queue != nil && r.isOfQueue(collection) {
		r.changedInQueue = withOnce(r.changedInQueue, collection)
	}
}
