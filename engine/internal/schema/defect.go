package schema

// Operators drop, hide and tune indexes on purpose. This file decides which of those changes a
// running engine may undo, and which put a guarantee at risk.

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// defect is a wanted index that is missing, or that exists in another form.
type defect struct {
	collection string
	wanted     store.Index
	actual     bson.D // nil if the index is missing
}

func (s Setup) defectsOf(c collection, existing []bson.D) (defects []defect) {
	for _, index := range s.absent(c, existing) {
		d := defect{collection: c.name, wanted: index, actual: findByName(existing, index.Name)}
		for _, other := range existing {
			if sameIfUnhidden(index, other) {
				d.actual = other
			}
		}
		defects = append(defects, d)
	}
	return defects
}

func sameIfUnhidden(wanted store.Index, actual bson.D) bool {
	isHidden := func(option bson.E) bool { return option.Key == "hidden" }
	return sameIndex(wanted, slices.DeleteFunc(slices.Clone(actual), isHidden))
}

// found describes what exists in place of the wanted index.
func (d defect) found() string {
	if d.actual == nil {
		return noSuchIndex
	}
	return describe(d.actual)
}

// rebuildable reports whether a running engine builds the index again. It never builds a TTL index,
// since that deletes the documents which an operator may have dropped it to keep.
func (d defect) rebuildable() bool { return d.actual == nil && d.wanted.ExpireAfterSeconds == nil }

// allowsDuplicates reports whether a unique constraint is lost. A hidden index still enforces it.
func (d defect) allowsDuplicates() bool {
	return d.wanted.Unique && !sameIfUnhidden(d.wanted, d.actual)
}

// needsWatching reports whether the keeper goes on checking until the defect is gone.
func (d defect) needsWatching() bool { return d.rebuildable() || d.allowsDuplicates() }
