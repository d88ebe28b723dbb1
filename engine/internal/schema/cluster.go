package schema

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/fencepost-sim/fencepost/engine/internal/lifecycle"
	"github.com/fencepost-sim/fencepost/engine/store"
	"github.com/fencepost-sim/fencepost/internal/protocol"
	"github.com/fencepost-sim/fencepost/internal/protocol/document"
)

// In a sharded cluster $$NOW is the router's clock, and a command can go to any router. So one
// clock may grant a lease and another expire it. The margin of lease.Deadline covers a small skew.

const (
	// skewDivisor gives the allowed skew as a fraction of the lock timeout.
	skewDivisor = 100
	// clockSamples is how many times the clock is sampled. Each reply can come from any router.
	clockSamples = 16

	codeShardKeyNotFound = 61
)

func (s Setup) checkCluster(ctx context.Context) error {
	if err := s.checkUnsharded(ctx); err != nil {
		return err
	}
	skew, err := s.routerSkew(ctx)
	if limit := s.LockTimeout / skewDivisor; err == nil && skew > limit {
		err = s.Invalid("Options.Store", fmt.Sprintf("a cluster whose routers' clocks differ by %v", skew),
			fmt.Sprintf("one where they differ by at most %v, a hundredth of Options.LockTimeout; synchronize the clocks, or use a longer timeout", limit))
	}
	return err
}

// checkUnsharded uses collStats, which the role readWrite allows. If that is refused, or a custom
// Store does not know it, the check falls back to probeUnsharded.
func (s Setup) checkUnsharded(ctx context.Context) error {
	for _, collection := range s.collections() {
		reply, err := s.Run(ctx, store.Command{Point: protocol.TryServer, Kind: store.CollStats, Collection: collection.name})
		switch {
		case errors.Is(err, store.ErrUnknownOutcome):
			return err
		case err != nil:
			s.Log(slog.LevelWarn, "fencepost: cannot verify that "+collection.name+" is not sharded: "+err.Error())
			return s.probeUnsharded(ctx)
		case document.Get(reply.Document, "sharded") == true:
			return fmt.Errorf("%w: %s is sharded", s.errSharded(), collection.name)
		}
	}
	return nil
}

func (s Setup) errSharded() error {
	return s.Invalid("Options.CollectionPrefix", s.CollectionPrefix, "the prefix of collections that are not sharded")
}

// probeUnsharded sends the filters of a claim and of the end of a delivery, matching nothing.
// Before MongoDB 7.0, a sharded collection refuses them because they lack the shard key.
func (s Setup) probeUnsharded(ctx context.Context) error {
	for _, probe := range []store.Command{
		{
			Collection: s.Commands.History,
			Filter:     bson.D{is("consumerGroup", probeID), is("topic", probeID), is("status", lifecycle.Pending)},
		},
		{Collection: s.Commands.Deliveries, Filter: bson.D{is("_id", probeID)}},
	} {
		probe.Point, probe.Kind = protocol.TryServer, store.FindAndModify
		probe.Update = bson.D{is("$set", bson.D{is("topic", probeID)})}
		_, err := s.Run(ctx, probe)
		if store.HasCode(err, codeShardKeyNotFound) {
			return fmt.Errorf("%w: %w", s.errSharded(), err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// routerSkew returns a lower bound on the clock skew between the routers that reply. Differences
// that latency could explain do not count.
func (s Setup) routerSkew(ctx context.Context) (time.Duration, error) {
	earliest, latest := time.Duration(math.MaxInt64), time.Duration(math.MinInt64)
	for range clockSamples {
		sent := s.Now()
		reply, err := s.Run(ctx, store.Command{Point: protocol.Hello, Kind: store.Hello})
		if err != nil {
			return 0, err
		}
		local, _ := document.Get(reply.Document, "localTime").(bson.DateTime)
		reading := time.Duration(local) * time.Millisecond
		earliest, latest = min(earliest, reading-sent), max(latest, reading-s.Now())
	}
	return latest - earliest, nil
}
