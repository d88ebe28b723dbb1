package player

// A run follows a worker by the names of its commands, which are its injection points. A command of
// the protocol is named by its step. Any other is named by its kind: what it does to which
// collection.

import (
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

const commitCommand = "commitTransaction"

// named returns the command with its name as the comment. The server still gets the original.
func (r *record) named(l *incarnation, body bson.D) bson.D {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hasLongPolls = r.hasLongPolls || body[0].Key == "getMore"
	if isStep(body) {
		l.namesSteps = true
		return body
	}
	verb, command, collection := body[0].Key, commandOf(body), r.collectionOf(body)
	name := func(point string) bson.D { return withPath(body, []string{"comment"}, point, false) }
	switch {
	case verb == commitCommand:
		return name(verb)
	case verb == "getMore": // a queue may wait on a change stream, and never poll
		l.notePoll(poll{collection: state.Safe(collection)}, r.now())
		return body
	case protocol.IsOperatorStep(command.Point) || !isDataCommand(body):
		return body
	}
	kind := r.profile.names.distinct(kindOfCommand(verb, collection, command), command)
	l.notePoll(poll{kind, state.Safe(collection)}, r.now())
	point := recognize(command)
	if point == protocol.SubscriptionFind && !l.namesSteps {
		r.addPrefix(command.Collection)
	}
	switch ofProtocol := r.isOfProtocol(command.Collection); {
	case r.foreign != "" || !ofProtocol:
		return name(kind)
	case l.namesSteps: // the application reads the engine's collections
	case point != "":
		return name(string(point))
	case traitsOf(command)["set:lockToken"]: // the invariants would misjudge that lease
		r.foreign = fmt.Sprintf("it takes a lease with %q, as Pulse does from 4.5.14 on, and the protocol leases only attempts",
			verb+" "+collection)
	default:
		r.unknown[verb+" "+collection]++
	}
	return body
}

// collectionOf returns the collection of a command. One outside the run's database has the form
// database/collection.
func (r *record) collectionOf(body bson.D) string { return r.qualified(namespaceOf(body)) }

func (r *record) qualified(database, collection string) string {
	if database != r.database && collection != "" {
		return database + "/" + collection
	}
	return collection
}

// addPrefix notes that the protocol's collections have the prefix of this one. The caller holds the
// lock.
func (r *record) addPrefix(collection string) {
	if prefix := prefixOf(collection); prefix != "" && !slices.Contains(r.prefixes, prefix) {
		r.prefixes = append(r.prefixes, prefix)
	}
}

// isOfProtocol reports whether a collection is one of the protocol's four. The caller holds the
// lock.
func (r *record) isOfProtocol(collection string) bool {
	return signatures[kindOf(collection)] != nil && slices.Contains(r.prefixes, prefixOf(collection))
}

// structureCommands work on a collection, but not on its documents.
var structureCommands = []string{
	"create", "collMod", "drop", "renameCollection", "createIndexes", "dropIndexes", "listIndexes", "createSearchIndexes",
	"listSearchIndexes", "collStats", "killCursors",
}

// isDataCommand reports whether a command reads or writes documents. Any that names a collection is
// taken to do so, unless it is known not to. Opening a change stream does not count.
func isDataCommand(body bson.D) bool {
	name := body[0].Key
	if name == "aggregate" {
		return !document.Has(first(body, "pipeline"), "$changeStream")
	}
	_, namesCollection := body[0].Value.(string)
	return name == "bulkWrite" || (namesCollection && !slices.Contains(structureCommands, name) && !slices.Contains(sessionCommands, name))
}

// kindOfCommand names a command outside the protocol, as in "update jobs (-lockedAt, status)". A
// queue claims, renews and ends a job with the same verb, so the name has the fields that an update
// removes and sets. Beyond the first few, a checksum stands for them.
func kindOfCommand(verb, collection string, command store.Command) string {
	const shown = 3
	name := verb + " " + state.Safe(collection)
	if command.Kind != store.Update && command.Kind != store.FindAndModify {
		return name
	}
	fields := map[string]bool{}
	for trait := range traitsOf(command) {
		switch does, field, _ := strings.Cut(trait, ":"); {
		case does == "unset" || does == "null":
			fields["-"+state.General(field)] = true
		case does == "set" && !strings.Contains(field, "="):
			fields[state.General(field)] = true
		}
	}
	maps.DeleteFunc(fields, func(field string, _ bool) bool { return fields["-"+field] })
	sorted := slices.Sorted(maps.Keys(fields))
	if len(sorted) > shown {
		sum := crc32.ChecksumIEEE([]byte(strings.Join(sorted, " ")))
		sorted = append(sorted[:shown], fmt.Sprintf("~%04x", sum&0xffff))
	}
	if len(sorted) == 0 {
		return name
	}
	return name + " (" + strings.Join(sorted, ", ") + ")"
}
