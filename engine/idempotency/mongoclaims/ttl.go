package mongoclaims

// An operator may drop the TTL index to keep records. To create it again would delete them, so a
// running guard only reports the change.

import (
	"context"
	"errors"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/majority"
	"github.com/fencepost-sim/fencepost/engine/idempotency/internal/recheck"
)

// The states of the TTL index that have no parameter.
const (
	ttlIntact  = "expireAfterSeconds 0"
	ttlMissing = "none; records do not expire until a guard starts"
)

// codeBadValue is the server's answer to a hint that names no index.
const codeBadValue = 2

// checkTTL creates the index at a start. In a recheck it warns once of each change.
func (s *Store) checkTTL(ctx context.Context) error {
	again := recheck.From(ctx)
	if again == nil {
		s.lastTTL.Store(ttlIntact)
		return majority.EnsureTTL(ctx, s.collection)
	}
	state, err := s.readTTL(ctx)
	if err != nil {
		return fmt.Errorf("mongodb: reading the TTL index of %s: %w", s.collection.Name(), err)
	}
	last := s.lastTTL.Swap(state)
	if state != ttlIntact && state != last {
		again.Warning = &engine.IndexError{
			Collection: s.collection.Name(), Index: "expiresAt_1", Expected: ttlIntact, Actual: state,
		}
	}
	return nil
}

// readTTL describes the TTL index on expiresAt.
func (s *Store) readTTL(ctx context.Context) (string, error) {
	indexes, err := s.collection.Indexes().ListSpecifications(ctx)
	if refusal, ok := errors.AsType[mongo.CommandError](err); ok && refusal.Code != 0 {
		return s.probeTTL(ctx)
	}
	for _, index := range indexes {
		_, lacksField := index.KeysDocument.LookupErr("expiresAt")
		if lacksField == nil && index.ExpireAfterSeconds != nil {
			return fmt.Sprint("expireAfterSeconds ", *index.ExpireAfterSeconds), nil
		}
	}
	return ttlMissing, err
}

// probeTTL is for a user without the right listIndexes. It takes a hidden index for a missing one.
func (s *Store) probeTTL(ctx context.Context) (string, error) {
	hint := options.FindOne().SetHint(bson.M{"expiresAt": 1}).SetProjection(bson.M{"_id": 1})
	err := s.collection.FindOne(ctx, bson.M{}, hint).Err()
	if refusal, ok := errors.AsType[mongo.ServerError](err); ok && refusal.HasErrorCode(codeBadValue) {
		return ttlMissing, nil
	}
	if errors.Is(err, mongo.ErrNoDocuments) {
		return ttlIntact, nil
	}
	return ttlIntact, err
}
