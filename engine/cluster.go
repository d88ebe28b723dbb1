package engine

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// In a sharded cluster $$NOW is the clock of the router that a command comes through, and commands
// take any router. So leases are granted by one clock and found expired by another. The margin that
// workers keep (see deadline) covers that, as long as the clocks hardly differ.

// clockPart is the part of the lock timeout by which the clocks of routers may differ.
const clockPart = 100

// clockLooks is how often the time is asked for. Each answer comes from any router.
const clockLooks = 16

// isRouter tells whether a router of a sharded cluster has answered hello.
func isRouter(hello store.Reply) bool { return document.Text(hello.Document, "msg") == "isdbgrid" }

func (e *Engine) checkCluster(ctx context.Context) error {
	if err := e.checkUnsharded(ctx); err != nil {
		return err
	}
	apart, err := e.clocksApart(ctx)
	if most := e.options.LockTimeout / clockPart; err == nil && apart > most {
		err = &ConfigurationError{"Options.Store", fmt.Sprintf("a cluster whose routers' clocks differ by %v", apart),
			fmt.Sprintf("at most %v, a hundredth of Options.LockTimeout; synchronize the clocks, or use a longer timeout", most)}
	}
	return err
}

// checkUnsharded uses collStats, which the role readWrite allows. If that is refused, or a custom
// Store does not know it, the check falls back to probeUnsharded.
func (e *Engine) checkUnsharded(ctx context.Context) error {
	for _, collection := range e.indexes() {
		reply, err := e.run(ctx, store.Command{
			Point: protocol.TryServer, Kind: store.CollStats, Collection: collection.name,
		})
		switch {
		case errors.Is(err, store.ErrUnknownOutcome):
			return err
		case err != nil:
			e.log(slog.LevelWarn, "fencepost: cannot verify that "+collection.name+
				" is not sharded: "+err.Error())
			return e.probeUnsharded(ctx)
		case document.Get(reply.Document, "sharded") == true:
			return fmt.Errorf("%w: %s is sharded", e.errSharded(), collection.name)
		}
	}
	return nil
}

func (e *Engine) errSharded() error {
	return &ConfigurationError{"Options.CollectionPrefix", e.options.CollectionPrefix,
		"collections that are not sharded"}
}

// probeUnsharded tries to claim an attempt of nobody, and to end such a delivery. Where the
// collection is sharded, a server before MongoDB 7.0 refuses that, since the filter does not name
// the shard.
func (e *Engine) probeUnsharded(ctx context.Context) error {
	for _, try := range []store.Command{
		{Collection: e.collections.history, Filter: bson.D{is("consumerGroup", nobody), is("topic", nobody), is("status", statusPending)}},
		{Collection: e.collections.deliveries, Filter: bson.D{is("_id", nobody)}},
	} {
		try.Point, try.Kind, try.Update = protocol.TryServer, store.FindAndModify, bson.D{is("$set", bson.D{is("topic", nobody)})}
		_, err := e.run(ctx, try)
		if store.HasCode(err, codeShardKeyNotFound) {
			return fmt.Errorf("%w: %w", e.errSharded(), err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// codeShardKeyNotFound is from src/mongo/base/error_codes.yml.
const codeShardKeyNotFound = 61

// clocksApart is by how much the clocks of the routers that answer differ at the least: what the
// answers may have taken on their way counts in the routers' favour.
func (e *Engine) clocksApart(ctx context.Context) (time.Duration, error) {
	earliest, latest := time.Duration(math.MaxInt64), time.Duration(math.MinInt64)
	for range clockLooks {
		asked := e.host.Monotonic()
		reply, err := e.run(ctx, store.Command{Point: protocol.Hello, Kind: store.Hello})
		if err != nil {
			return 0, err
		}
		local, _ := document.Get(reply.Document, "localTime").(bson.DateTime)
		shown := time.Duration(local) * time.Millisecond
		earliest, latest = min(earliest, shown-asked), max(latest, shown-e.host.Monotonic())
	}
	return latest - earliest, nil
}
