package rig

// A rig changes no database that had documents. Its own must be empty. Any other that a service
// uses is either empty too, and then replaced by a private one, or it is only read.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/internal/backend/mongo/wire"
	"github.com/fencepost-sim/fencepost/internal/chaos/mongocmd"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// temporaryPrefix begins the name of each database that a run creates and drops.
const temporaryPrefix = "chaos_"

var systemDatabases = []string{"admin", "config", "local"}

// otherDatabases has those that a service uses beside the one in its connection string.
type otherDatabases struct {
	mu sync.Mutex
	// inPlace leaves their names as they are, for a user who may not create databases.
	inPlace bool
	// actual has the name on the server of each that the service may write. It is "" for one that
	// has documents.
	actual map[string]string
}

// collectionNames leaves out views, and what belongs to the server.
func collectionNames(ctx context.Context, db *mongo.Database) ([]string, error) {
	all, err := db.ListCollectionSpecifications(ctx, bson.D{})
	var names []string
	for _, each := range all {
		if each.Type != "view" && !strings.HasPrefix(each.Name, "system.") {
			names = append(names, each.Name)
		}
	}
	return names, err
}

// usedCollection returns a collection that has a document, or "".
func usedCollection(ctx context.Context, db *mongo.Database) (string, error) {
	names, err := collectionNames(ctx, db)
	if err != nil {
		return "", err
	}
	slices.Sort(names)
	for _, name := range names {
		err := db.Collection(name).FindOne(ctx, bson.D{}).Err()
		if !errors.Is(err, mongo.ErrNoDocuments) {
			return name, err
		}
	}
	return "", nil
}

// refuseUsed rejects a database with documents: the workers would take its jobs, and a bench
// deletes what they write.
func (d *Database) refuseUsed(ctx context.Context) error {
	used, err := usedCollection(ctx, d.Database)
	switch {
	case hasCode(err, codeUnauthorized):
		return fmt.Errorf("%w: not authorized on %s; use --database to name a database on which "+
			"the user has the role readWrite", ErrDatabase, d.Name())
	case err != nil:
		return fmt.Errorf("%w: %w", ErrDatabase, err)
	case used != "":
		return fmt.Errorf("%w: %s already has documents in %s, and a run would change them; it needs an unused database, "+
			"so drop it first or name another, and let your publisher write the data that a job needs", ErrDatabase, d.Name(), used)
	}
	return nil
}

// whyShared says why the server may have users other than this run, or returns "".
func (d *Database) whyShared(ctx context.Context) string {
	names, err := d.Client().ListDatabaseNames(ctx, bson.D{})
	if err != nil {
		return "the server's databases cannot be listed"
	}
	for _, name := range names {
		if name == d.Name() || strings.HasPrefix(name, temporaryPrefix) || slices.Contains(systemDatabases, name) {
			continue
		}
		if used, err := usedCollection(ctx, d.Client().Database(name)); used != "" || err != nil {
			return "the server has other data, in " + name
		}
	}
	return ""
}

// actualName returns the database on the server that stands for one of the service's.
func (d *Database) actualName(ctx context.Context, name string, writes bool) (string, error) {
	if name == d.Name() {
		return name, nil
	}
	d.others.mu.Lock()
	defer d.others.mu.Unlock()
	actual, ok := d.others.actual[name]
	if !ok && !slices.Contains(systemDatabases, name) {
		used, err := usedCollection(ctx, d.Client().Database(name))
		switch {
		case used != "" || hasCode(err, codeUnauthorized):
		case err != nil:
			return "", Inconclusive(fmt.Errorf("list the database %s: %w", name, err))
		case d.others.inPlace:
			actual = name
		default:
			actual = fmt.Sprintf("%s_%d", d.Name(), len(d.others.actual)+1)
		}
		d.others.actual[name] = actual
	}
	switch {
	case actual != "":
		return actual, nil
	case writes:
		return "", fmt.Errorf("%w: your service writes to the database %s, which may hold your data, so the write was refused; "+
			"use a server on which %[2]s is empty, such as --mongodb local=1", ErrDatabase, name)
	}
	return name, nil
}

// writable returns the actual name of each other database that the service may write.
func (d *Database) writable() map[string]string {
	d.others.mu.Lock()
	defer d.others.mu.Unlock()
	all := maps.Clone(d.others.actual)
	maps.DeleteFunc(all, func(_, actual string) bool { return actual == "" })
	return all
}

// readVerbs change no database.
var readVerbs = []string{
	"find", "aggregate", "count", "distinct", "getMore", "killCursors", "explain", "listCollections", "listIndexes",
	"listSearchIndexes", "collStats", "dbStats",
}

// confine returns a command with the actual name of each database that it uses, or an error if it
// would write to one that had documents. named is the command with the service's own names: a
// driver takes the database of a cursor from the server's reply.
func (d *Database) confine(ctx context.Context, request wire.Frame, command *mongocmd.Command) (_ wire.Frame, named *mongocmd.Command, err error) {
	body, verb := command.Body, command.Verb
	name := document.Text(body, "$db")
	if name == "" || command.IsOfSession() {
		return request, command, nil
	}
	for own, actual := range d.writable() {
		if name == actual {
			return request, mongocmd.Parse(mongocmd.With(body, own, "$db")), nil
		}
	}
	isRenamed := false
	rename := func(name string, writes bool) string {
		actual, nameErr := d.actualName(ctx, name, writes)
		err = errors.Join(err, nameErr)
		isRenamed = isRenamed || actual != name
		return actual
	}
	confined, hasTarget := withTargets(body, func(name string) string { return rename(name, true) })
	writes := !slices.Contains(readVerbs, verb) || hasTarget
	if name == "admin" { // it also takes the commands for the whole server, such as a commit
		writes = writes && slices.Contains([]string{"insert", "update", "delete", "findAndModify", "drop", "aggregate"}, verb)
	}
	confined = mongocmd.With(confined, rename(name, writes), "$db")
	if err == nil && isRenamed {
		request, err = withBody(request, confined)
	}
	return request, command, err
}

// withTargets renames the databases that a command writes by naming them in its arguments.
// hasTarget is false for an aggregation that only reads.
func withTargets(body bson.D, rename func(database string) string) (_ bson.D, hasTarget bool) {
	renameNamespace := func(d bson.D, field string) bson.D {
		database, collection, _ := strings.Cut(document.Text(d, field), ".")
		return mongocmd.With(d, rename(database)+"."+collection, field)
	}
	switch body[0].Key {
	case "renameCollection":
		return renameNamespace(renameNamespace(body, "renameCollection"), "to"), true
	case "bulkWrite":
		var renamed bson.A
		infos, _ := document.Get(body, "nsInfo").(bson.A)
		for _, info := range infos {
			info, _ := info.(bson.D)
			renamed = append(renamed, renameNamespace(info, "ns"))
		}
		return mongocmd.With(body, renamed, "nsInfo"), true
	case "aggregate":
		stages, _ := document.Get(body, "pipeline").(bson.A)
		last := mongocmd.OutputStage(body)
		if last == nil {
			return body, false
		}
		target, _ := last[0].Value.(bson.D)
		path := []string{last[0].Key, "db"}
		if into, ok := document.Get(target, "into").(bson.D); ok {
			target = into
			path = []string{last[0].Key, "into", "db"}
		}
		if database := document.Text(target, "db"); database != "" {
			last = mongocmd.With(last, rename(database), path...)
		}
		return mongocmd.With(body, append(slices.Clone(stages[:len(stages)-1]), last), "pipeline"), true
	}
	return body, false
}

// withBody returns an OP_MSG with the header and the flags of a request, and another command.
func withBody(request wire.Frame, body bson.D) (wire.Frame, error) {
	const header, flags, checksumPresent = 16, 4, 1
	encoded, err := bson.Marshal(body)
	frame := slices.Concat(request[:header+flags], []byte{0}, encoded) // 0 is the kind of a body
	frame[header] &^= checksumPresent
	binary.LittleEndian.PutUint32(frame, uint32(len(frame)))
	return frame, err
}
