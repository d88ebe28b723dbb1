// Package mongocmd reads MongoDB's commands and replies, as a proxy sees them: what a command does,
// to which collection, and with what result. It does no I/O.
package mongocmd

import (
	"fmt"
	"slices"
	"strings"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/core/state"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Command is a request in parsed form. Its Point is its comment.
type Command struct {
	store.Command
	Body           bson.D
	Verb, Database string
}

var (
	writeVerbs = []string{"insert", "update", "delete", "findAndModify", "bulkWrite"}
	helloVerbs = []string{"hello", "isMaster", "ismaster"}
	// sessionVerbs work on no database, although they name one.
	sessionVerbs = append([]string{
		"saslStart", "saslContinue", "authenticate", "getnonce", "logout", "ping", "buildInfo", "buildinfo", "connectionStatus",
		"serverStatus", "endSessions",
	}, helloVerbs...)
	// structureVerbs work on a collection, but not on its documents.
	structureVerbs = []string{
		"create", "collMod", "drop", "renameCollection", "createIndexes", "dropIndexes", "listIndexes", "createSearchIndexes",
		"listSearchIndexes", "collStats", "killCursors",
	}
)

// IsWrite reports whether the command inserts, updates or deletes documents.
func (c *Command) IsWrite() bool { return slices.Contains(writeVerbs, c.Verb) }

// IsHello reports whether the command asks for the server's role.
func (c *Command) IsHello() bool { return slices.Contains(helloVerbs, c.Verb) }

// IsOfSession reports whether the command works on no database.
func (c *Command) IsOfSession() bool { return slices.Contains(sessionVerbs, c.Verb) }

// IsData reports whether the command reads or writes documents. Any that names a collection is
// taken to do so, unless it is known not to. Opening a change stream does not count.
func (c *Command) IsData() bool {
	if c.Verb == "aggregate" {
		return !document.Has(First(c.Body, "pipeline"), "$changeStream")
	}
	_, namesCollection := c.Body[0].Value.(string)
	return c.Verb == "bulkWrite" || (namesCollection && !slices.Contains(structureVerbs, c.Verb) && !c.IsOfSession())
}

// InTransaction reports whether the command is a part of a transaction.
func (c *Command) InTransaction() bool { return document.Has(c.Body, "autocommit") }

// RetryKey identifies a retryable write. It is empty for other commands.
func (c *Command) RetryKey() string {
	session, _ := document.Get(c.Body, "lsid").(bson.D)
	id, _ := document.Get(session, "id").(bson.Binary)
	if !document.Has(c.Body, "txnNumber") || c.InTransaction() {
		return ""
	}
	return fmt.Sprintf("%x %d", id.Data, document.Integer(document.Get(c.Body, "txnNumber")))
}

// Source names the command's collection as reports do. A collection outside the run's own database
// has the form database/collection.
func (c *Command) Source(ownDatabase string) string {
	if c.Database != ownDatabase && c.Collection != "" {
		return state.Safe(c.Database + "/" + c.Collection)
	}
	return state.Safe(c.Collection)
}

// Parse takes a body that is not empty.
func Parse(body bson.D) *Command {
	c := &Command{Body: body, Verb: body[0].Key}
	if c.Verb == "findandmodify" { // the server takes both spellings
		c.Verb = "findAndModify"
	}
	c.Point = store.Point(document.Text(body, "comment"))
	c.Kind = storeKinds[c.Verb]
	c.Database, c.Collection = namespaceOf(body)
	var update any
	switch c.Verb {
	case "bulkWrite":
		operation := First(body, "ops")
		if len(operation) > 0 {
			c.Kind = storeKinds[operation[0].Key]
		}
		c.Filter, _ = document.Get(operation, "filter").(bson.D)
		update = document.Get(operation, "updateMods")
		c.Upsert = document.Get(operation, "upsert") == true
		if inserted, ok := document.Get(operation, "document").(bson.D); ok {
			c.Documents = []bson.D{inserted}
		}
	case "findAndModify":
		c.Filter, _ = document.Get(body, "query").(bson.D)
		update = document.Get(body, "update")
		c.Upsert = document.Get(body, "upsert") == true
	case "update":
		statement := First(body, "updates")
		c.Filter, _ = document.Get(statement, "q").(bson.D)
		update = document.Get(statement, "u")
		c.Upsert = document.Get(statement, "upsert") == true
		c.Statements = statementsOf(body)
	case "delete":
		c.Filter, _ = document.Get(First(body, "deletes"), "q").(bson.D)
	case "insert":
		c.Documents = []bson.D{First(body, "documents")}
	case "find":
		c.Filter, _ = document.Get(body, "filter").(bson.D)
	case "aggregate":
		update = document.Get(body, "pipeline")
	}
	c.Update, _ = update.(bson.D)
	c.Pipeline = stagesOf(update)
	return c
}

// storeKinds maps the names of commands to their kinds.
var storeKinds = map[string]store.Kind{
	"find": store.Find, "aggregate": store.Aggregate, "insert": store.Insert, "update": store.Update,
	"findAndModify": store.FindAndModify, "delete": store.Delete,
}

// namespaceOf returns where a command works. The bulkWrite of MongoDB 8.0 can write to several
// collections, and counts as its first operation.
func namespaceOf(body bson.D) (database, collection string) {
	switch body[0].Key {
	case "bulkWrite":
		all := bulkNamespaces(body)
		operation := First(body, "ops")
		if len(operation) == 0 {
			return "", ""
		}
		if i := document.Integer(operation[0].Value); i >= 0 && i < int64(len(all)) {
			database, collection, _ = strings.Cut(all[i], ".")
		}
		return database, collection
	case "getMore":
		return document.Text(body, "$db"), document.Text(body, "collection")
	}
	return document.Text(body, "$db"), document.Text(body, body[0].Key)
}

// bulkNamespaces returns each database.collection of a bulkWrite, and nil for another command.
func bulkNamespaces(body bson.D) (all []string) {
	infos, _ := document.Get(body, "nsInfo").(bson.A)
	for _, info := range infos {
		info, _ := info.(bson.D)
		all = append(all, document.Text(info, "ns"))
	}
	return all
}

// stagesOf returns nil unless the update is a pipeline.
func stagesOf(update any) (pipeline []bson.D) {
	stages, _ := update.(bson.A)
	for _, stage := range stages {
		stage, _ := stage.(bson.D)
		pipeline = append(pipeline, stage)
	}
	return pipeline
}

// statementsOf returns the statements of an update, or nil if it has only one.
func statementsOf(body bson.D) (statements []store.Statement) {
	all, _ := document.Get(body, "updates").(bson.A)
	if len(all) < 2 {
		return nil
	}
	for _, each := range all {
		each, _ := each.(bson.D)
		filter, _ := document.Get(each, "q").(bson.D)
		update, _ := document.Get(each, "u").(bson.D)
		statements = append(statements, store.Statement{
			Filter: filter, Update: update, Pipeline: stagesOf(document.Get(each, "u")),
		})
	}
	return statements
}

// OutputStage returns the $out or $merge that ends an aggregation, or nil.
func OutputStage(body bson.D) bson.D {
	stages := stagesOf(document.Get(body, "pipeline"))
	if len(stages) == 0 {
		return nil
	}
	if last := stages[len(stages)-1]; document.Has(last, "$out") || document.Has(last, "$merge") {
		return last
	}
	return nil
}
