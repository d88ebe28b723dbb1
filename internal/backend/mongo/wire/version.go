package wire

import (
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/mongosim"
)

// introducedIn gives the first version of commands and fields that older versions lack. Source: the
// manual's command pages.
var introducedIn = map[string]mongosim.Version{
	"bulkWrite": mongosim.V80,
	"find.let":  mongosim.V50, "aggregate.let": mongosim.V50, "findAndModify.let": mongosim.V50,
	"update.let": mongosim.V50, "delete.let": mongosim.V50,
	"create.changeStreamPreAndPostImages": mongosim.V60, "collMod.changeStreamPreAndPostImages": mongosim.V60,
	"insert.bypassEmptyTsReplacement": mongosim.V80, "update.bypassEmptyTsReplacement": mongosim.V80,
	"update.updates.sort": mongosim.V80,
}

func (r *request) isTooNew(name string) bool { return r.model.Version().Before(introducedIn[name]) }

// checkFieldVersions refuses fields that the server's version does not have yet.
func (r *request) checkFieldVersions() error {
	if r.model.Version() == mongosim.V80 {
		return nil
	}
	for _, field := range r.document {
		if name := r.name + "." + field.Key; r.isTooNew(name) {
			return r.unknownField(name, field.Key)
		}
	}
	if r.name != "update" {
		return nil
	}
	for _, statement := range r.documents("updates") {
		i := slices.IndexFunc(statement, func(field bson.E) bool { return r.isTooNew("update.updates." + field.Key) })
		if i >= 0 {
			return r.unknownField("update.updates."+statement[i].Key, statement[i].Key)
		}
	}
	return r.err
}

// unknownField returns the version's error for an unknown field. Some commands had their own
// parsers before MongoDB 5.0.
func (r *request) unknownField(path, field string) error {
	if r.model.Version().Before(mongosim.V50) {
		switch r.name {
		case "find", "aggregate":
			return refuse(codeFailedToParse, "unrecognized field '%s'", field)
		case "findAndModify":
			path = field
		}
	}
	return refuse(codeUnknownField, "BSON field '%s' is an unknown field.", path)
}
