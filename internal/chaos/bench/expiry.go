package bench

// A TTL index deletes a document some time after its date, and a trial with a fault lasts longer
// than one without. So the data has such a document as it last was. That holds only where no
// process has deleted anything, since a document that is gone may then be the process's doing.

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fencepost-sim/fencepost/internal/chaos/history"
	"github.com/fencepost-sim/fencepost/internal/chaos/rig"
)

// expiring is what a trial remembers of the collections that have a TTL index.
type expiring struct {
	mu sync.Mutex
	// changed has the collections that were written since they were read, and deletedIn those in
	// which a process has deleted.
	changed, deletedIn []string

	// Only the goroutine that drives the bench uses these.
	readAt       time.Duration
	byCollection map[string]rig.Documents
}

func (e *expiring) note(step *history.Step) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if step.Changes && step.Collection != "" && !slices.Contains(e.changed, step.Collection) {
		e.changed = append(e.changed, step.Collection)
	}
	if step.Changes && step.Deletes && !slices.Contains(e.deletedIn, step.Collection) {
		e.deletedIn = append(e.deletedIn, step.Collection)
	}
}

func (e *expiring) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.deletedIn = nil
	e.byCollection = map[string]rig.Documents{}
}

// keepExpiring reads the collections shortly after each change.
func (b *Bench) keepExpiring() {
	r, e := b.run, &b.expiring
	if e.byCollection == nil || r.Now()-e.readAt < minQuiet {
		return
	}
	e.readAt = r.Now()
	e.mu.Lock()
	changed := e.changed
	e.changed = nil
	e.mu.Unlock()
	for _, collection := range changed {
		if !r.IsCompared(collection) {
			continue
		}
		// The trial's own listing reports an error.
		if fields, _ := r.Database.TTLFields(r.Context, collection); len(fields) > 0 {
			listed, _ := r.Database.List(r.Context, collection)
			e.addExpired(collection, listed)
			e.byCollection[collection] = listed
		}
	}
}

// addExpired adds the documents that the server has deleted.
func (e *expiring) addExpired(collection string, listed rig.Documents) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if listed == nil || slices.Contains(e.deletedIn, collection) {
		return
	}
	present := maps.Clone(listed)
	maps.Copy(listed, e.byCollection[collection])
	maps.Copy(listed, present)
}
