package lifecycle

import (
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// This file reads the keys that guards have passed in the attempts of older releases.

// RecordingKeys marks the lockOwner of a worker that records key groups: its UUID gets version 8.
// Only the claims of a group that has replaced another have this mark.
func RecordingKeys(owner string) string {
	const version = 14
	if len(owner) <= version {
		return owner
	}
	return owner[:version] + "8" + owner[version+1:]
}

// ranWithoutRecordingKey reports whether a document is an attempt, other than the running one,
// whose worker may have passed a guard's key without recording its group.
func ranWithoutRecordingKey(found bson.D, running string) bool {
	owner := document.Text(found, "lockOwner")
	return owner != "" && owner != RecordingKeys(owner) && document.Text(found, "_id") != running
}

// unrecordedKeyGroup returns the group whose key such an attempt has passed. Release 0.5
// passed the oldest group's key, unless a handler had rebuilt the event. The releases before it
// passed their own group's key.
func (s Sharers) unrecordedKeyGroup(attempt bson.D, rebuilt bool) string {
	if rebuilt || !IsOfEngine(document.Text(attempt, "lockOwner")) {
		return document.Text(attempt, "consumerGroup")
	}
	return s[len(s)-1].Group
}
