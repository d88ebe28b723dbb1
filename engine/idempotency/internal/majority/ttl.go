package majority

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine/store"
)

// EnsureTTL creates the collection and its TTL index on expiresAt, unless they exist. An equal
// index under another name will do. Indexes are listed only after a conflict, so that a guard
// usually needs no right for that.
func EnsureTTL(ctx context.Context, c *mongo.Collection) error {
	_, err := c.Indexes().CreateOne(ctx, mongo.IndexModel{
		Keys: bson.M{"expiresAt": 1}, Options: options.Index().SetExpireAfterSeconds(0),
	})
	if isIndexConflict(err) {
		exists, listErr := hasTTL(ctx, c)
		if exists {
			return nil
		}
		if listErr != nil {
			err = fmt.Errorf("%w; listIndexes, which would show whether that index is equal, failed: %w", err, listErr)
		}
	}
	if err != nil {
		return fmt.Errorf("mongodb: creating the TTL index of %s: %w", c.Name(), err)
	}
	return nil
}

func isIndexConflict(err error) bool {
	server, ok := errors.AsType[mongo.ServerError](err)
	return ok && (server.HasErrorCode(store.CodeIndexOptionsConflict) || server.HasErrorCode(store.CodeIndexKeySpecsConflict))
}

// hasTTL reports whether the collection has the guards' TTL index, under any name.
func hasTTL(ctx context.Context, c *mongo.Collection) (bool, error) {
	ctx = mongo.NewSessionContext(ctx, nil) // a transaction cannot list indexes
	cursor, err := c.Indexes().List(ctx)
	if err != nil {
		return false, err
	}
	var indexes []index
	if err := cursor.All(ctx, &indexes); err != nil {
		return false, err
	}
	return slices.ContainsFunc(indexes, index.expiresEveryRecord), nil
}

// index is a result of listIndexes.
type index struct {
	Key                bson.D   `bson:"key"`
	ExpireAfterSeconds *float64 `bson:"expireAfterSeconds"`
	Unique             bool     `bson:"unique"`
	PartialFilter      bson.Raw `bson:"partialFilterExpression"`
}

// expiresEveryRecord reports whether the index deletes each record at its expiresAt, and lets two
// records expire at the same time.
func (i index) expiresEveryRecord() bool {
	onExpiry := len(i.Key) == 1 && i.Key[0].Key == "expiresAt"
	atOnce := i.ExpireAfterSeconds != nil && *i.ExpireAfterSeconds == 0
	return onExpiry && atOnce && !i.Unique && i.PartialFilter == nil
}
