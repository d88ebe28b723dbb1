// Package schema prepares the database when an engine opens: it creates collections and indexes,
// and checks that the server can run the protocol. Every step first reads what exists, so the next
// start completes one that crashed. While the engine runs, a Keeper watches the indexes.
package schema

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/process"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// Setup prepares the database of a process.
type Setup struct {
	*process.Process
	// IndexError returns an *engine.IndexError.
	IndexError func(IndexProblem) error
}

// Prepare runs all steps. It reports whether the server is a standalone, without change streams.
func (s Setup) Prepare(ctx context.Context) (standalone bool, err error) {
	if err := s.createCollections(ctx); err != nil {
		return false, err
	}
	if err := s.checkFeatures(ctx); err != nil {
		return false, err
	}
	for _, collection := range s.collections() {
		if err := s.ensureIndexes(ctx, collection); err != nil {
			return false, err
		}
	}
	hello, err := s.Hello(ctx)
	if err != nil {
		return false, err
	}
	if err := s.checkVersion(hello); err != nil {
		return false, err
	}
	if document.Text(hello, "msg") == "isdbgrid" { // a router of a sharded cluster
		return false, s.checkCluster(ctx)
	}
	if arbiters, _ := document.Get(hello, "arbiters").(bson.A); len(arbiters) > 0 {
		s.Log(slog.LevelWarn, "fencepost: this replica set has an arbiter, which cannot confirm a write: "+
			"Publish fails and no event is handled while a majority of the members do not hold data")
	}
	return document.Text(hello, "setName") == "", nil
}

func (s Setup) createCollections(ctx context.Context) error {
	reply, err := s.Run(ctx, store.Command{Point: protocol.ListCollections, Kind: store.ListCollections})
	if err != nil {
		return err
	}
	for _, collection := range s.collections() {
		if findByName(reply.Documents, collection.name) != nil {
			continue
		}
		create := store.Command{Point: protocol.CreateCollection, Kind: store.CreateCollection, Collection: collection.name}
		if _, err := s.Run(ctx, create); err != nil && !store.HasCode(err, store.CodeNamespaceExists) {
			return err
		}
	}
	return nil
}

func findByName(documents []bson.D, name string) bson.D {
	for _, d := range documents {
		if document.Text(d, "name") == name {
			return d
		}
	}
	return nil
}

func is(key string, value any) bson.E { return bson.E{Key: key, Value: value} }

// probeID is a value that no document has, so that probes match nothing.
const probeID = "fencepost: is this understood?"

// unsupportedCodes are the errors for an unknown feature: MongoDB's, of which 16436, 17276 and
// 40324 are about stages and variables, and 303 of Amazon DocumentDB.
var unsupportedCodes = []int32{9, 59, 72, 115, 168, 238, 303, 304, 16436, 17276, 40324}

// checkFeatures probes for features that MongoDB-compatible databases often lack. Without this
// check an engine would start, and deliver nothing.
func (s Setup) checkFeatures(ctx context.Context) error {
	nothing := bson.D{is("_id", probeID)}
	matchNothing := bson.D{is("$match", nothing)}
	union := bson.D{is("$unionWith", bson.D{is("coll", s.Commands.Events), is("pipeline", bson.A{matchNothing})})}
	for _, probe := range []struct {
		feature string
		command store.Command
	}{
		{"updates by a pipeline with $$NOW", store.Command{
			Kind: store.FindAndModify, Collection: s.Commands.Subscriptions, Filter: nothing,
			Pipeline: []bson.D{{is("$set", bson.D{is("updatedAt", "$$NOW")})}},
		}},
		{"the stage $unionWith", store.Command{
			Kind: store.Aggregate, Collection: s.Commands.Deliveries, Pipeline: []bson.D{matchNothing, union},
		}},
	} {
		probe.command.Point = protocol.TryServer
		_, err := s.Run(ctx, probe.command)
		if slices.ContainsFunc(unsupportedCodes, func(code int32) bool { return store.HasCode(err, code) }) {
			return fmt.Errorf("%w: %w", s.Invalid("Options.Store", "a server that refuses "+probe.feature, "MongoDB 5.0 or newer"), err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// minWireVersion is that of MongoDB 5.0.
const minWireVersion = 13

// checkVersion refuses MongoDB 4.4, which passes the probes. There an upsert refuses a field name
// that begins with a dollar sign, however deep in an event's data. And no index serves $expr with
// $lte, so every scan for expired leases reads all pending attempts.
func (s Setup) checkVersion(hello bson.D) error {
	wire, ok := document.Get(hello, "maxWireVersion").(int32)
	if !ok || wire >= minWireVersion {
		return nil
	}
	return s.Invalid("Options.Store",
		fmt.Sprintf("MongoDB 4.4 or older (wire version %d), which refuses events with a field name that begins with $", wire),
		"MongoDB 5.0 or newer")
}
