package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// prepare makes the database ready: crash windows of startup leave nothing that the next start does
// not complete, since every step first looks at what is there.
func (e *Engine) prepare(ctx context.Context) error {
	if err := e.createCollections(ctx); err != nil {
		return err
	}
	if err := e.tryServer(ctx); err != nil {
		return err
	}
	for _, collection := range e.indexes() {
		if err := e.prepareIndexes(ctx, collection.name, collection.indexes); err != nil {
			return err
		}
	}
	e.openedAt, e.lastSecond = e.host.Monotonic(), 0
	reply, err := e.run(ctx, store.Command{Point: protocol.Hello, Kind: store.Hello})
	if err != nil {
		return err
	}
	if now, told := document.Get(reply.Document, "localTime").(bson.DateTime); told {
		e.opened = now.Time()
	} else {
		e.opened = e.host.Now()
	}
	if err := checkVersion(reply); err != nil {
		return err
	}
	if isRouter(reply) {
		if err := e.checkCluster(ctx); err != nil {
			return err
		}
	}
	return e.checkChangeStreams(reply)
}

func (e *Engine) createCollections(ctx context.Context) error {
	reply, err := e.run(ctx, store.Command{Point: protocol.ListCollections, Kind: store.ListCollections})
	if err != nil {
		return err
	}
	for _, collection := range e.indexes() {
		exists := slices.ContainsFunc(reply.Documents, func(d bson.D) bool {
			return document.Text(d, "name") == collection.name
		})
		if exists {
			continue
		}
		create := store.Command{Point: protocol.CreateCollection, Kind: store.CreateCollection, Collection: collection.name}
		if _, err := e.run(ctx, create); err != nil && !store.HasCode(err, store.CodeNamespaceExists) {
			return err
		}
	}
	return nil
}

// nobody is the id of what does not exist.
const nobody = "fencepost: is this understood?"

var (
	isNobody    = bson.D{is("_id", nobody)}
	matchNobody = bson.D{is("$match", isNobody)}
	setNow      = []bson.D{{is("$set", bson.D{is("updatedAt", "$$NOW")})}}
)

// tryServer asks for what other databases with MongoDB's protocol often lack. Without it an engine
// would start, and deliver nothing. Neither command finds or changes anything.
func (e *Engine) tryServer(ctx context.Context) error {
	for _, need := range []struct {
		what    string
		command store.Command
	}{
		{"updates by a pipeline with $$NOW", store.Command{
			Kind: store.FindAndModify, Collection: e.collections.subscriptions, Filter: isNobody,
			Pipeline: setNow,
		}},
		{"the stage $unionWith", store.Command{
			Kind: store.Aggregate, Collection: e.collections.deliveries,
			Pipeline: []bson.D{matchNobody, {is("$unionWith", bson.D{is("coll", e.collections.events), is("pipeline", bson.A{matchNobody})})}},
		}},
	} {
		need.command.Point = protocol.TryServer
		_, err := e.run(ctx, need.command)
		switch {
		case slices.ContainsFunc(notUnderstood, func(code int32) bool { return store.HasCode(err, code) }):
			return fmt.Errorf("%w: %w", &ConfigurationError{"Options.Store", "a server that refuses " + need.what, "MongoDB 5.0 or newer"}, err)
		case err != nil:
			return err
		}
	}
	return nil
}

// notUnderstood are the codes of errors that say that a server does not know something: of MongoDB
// (src/mongo/base/error_codes.yml; 16436, 17276 and 40324 are about stages and variables), and 303
// of Amazon DocumentDB.
var notUnderstood = []int32{9, 59, 72, 115, 168, 238, 303, 304, 16436, 17276, 40324}

// oldestWire is the wire version of MongoDB 5.0. Source: src/mongo/db/wire_version.h.
const oldestWire = 13

// checkVersion refuses MongoDB 4.4, which has all that tryServer asks for. There an upsert, by
// which events are stored, may have no field whose name begins with a dollar sign, however deep in
// the event's data. And no index helps $expr with $lte, so that each look for lost workers reads
// all attempts that have not ended.
func checkVersion(hello store.Reply) error {
	wire, said := document.Get(hello.Document, "maxWireVersion").(int32)
	if !said || wire >= oldestWire {
		return nil
	}
	return &ConfigurationError{"Options.Store",
		fmt.Sprintf("MongoDB 4.4 or older (wire version %d), which refuses events with a field name that begins with $", wire),
		"MongoDB 5.0 or newer"}
}

func (e *Engine) prepareIndexes(ctx context.Context, collection string, wanted []store.Index) error {
	existing, err := e.listIndexes(ctx, collection)
	if err != nil {
		return err
	}
	missing, err := checkIndexes(collection, wanted, existing)
	if err != nil || len(missing) == 0 {
		return err
	}
	cause := error(nil)
	for try := 0; try < indexTries && len(missing) > 0; try++ {
		_, cause = e.run(ctx, store.Command{Point: protocol.CreateIndexes, Kind: store.CreateIndexes, Collection: collection, Indexes: missing})
		// Another replica may have built them meanwhile: what counts is what is there now.
		if existing, err = e.listIndexes(ctx, collection); err != nil {
			return err
		}
		if missing, err = checkIndexes(collection, wanted, existing); err != nil {
			return err
		}
		if !errors.Is(cause, store.ErrUnknownOutcome) {
			break
		}
	}
	if len(missing) > 0 {
		return &IndexError{Collection: collection, Index: indexNames(missing), Expected: describeIndexes(missing), Actual: "no such index", Cause: cause}
	}
	return nil
}

// indexTries is how often indexes are asked for. A server that steps down goes on building, and who
// asks its successor for them waits until they are there.
const indexTries = 3

func (e *Engine) listIndexes(ctx context.Context, collection string) ([]bson.D, error) {
	reply, err := e.run(ctx, store.Command{Point: protocol.ListIndexes, Kind: store.ListIndexes, Collection: collection})
	return reply.Documents, err
}

// checkChangeStreams takes in what a server says about itself.
func (e *Engine) checkChangeStreams(hello store.Reply) error {
	standalone := document.Text(hello.Document, "setName") == "" && !isRouter(hello)
	if standalone {
		e.log(slog.LevelWarn, "fencepost: this server is a standalone, which is for development only: "+
			"it keeps history for ever, and every start rescans all events. A replica set of one member does not")
	}
	if e.options.ChangeStreams == ChangeStreamsDisabled {
		return nil
	}
	e.streams = !standalone
	if !e.streams && e.options.ChangeStreams == ChangeStreamsRequired {
		return fmt.Errorf("this server is a standalone: %w", &ConfigurationError{"Options.ChangeStreams", e.options.ChangeStreams,
			`"auto" or "disabled" on a standalone; "required" needs a replica set or a sharded cluster`})
	}
	return nil
}
