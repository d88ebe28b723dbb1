// Package majority opens the collections in which the MongoDB guards keep their records.
package majority

import (
	"context"
	"errors"
	"fmt"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/mongo/readpref"
	"go.mongodb.org/mongo-driver/v2/mongo/writeconcern"

	"github.com/fencepost-sim/fencepost/engine/idempotency"
)

// Collection reads from the primary, writes with w:majority and encodes with the defaults of
// package bson, whatever the client's settings.
func Collection(database *mongo.Database, name string) (*mongo.Collection, error) {
	if database == nil {
		return nil, &idempotency.ConfigurationError{Field: "database", Allowed: "a *mongo.Database"}
	}
	return database.Collection(name, options.Collection().
		SetWriteConcern(writeconcern.Majority()).SetReadPreference(readpref.Primary()).
		SetRegistry(bson.NewRegistry()).SetBSONOptions(&options.BSONOptions{})), nil
}

// EnsureTTL creates the collection and its TTL index on expiresAt, unless they exist.
func EnsureTTL(ctx context.Context, c *mongo.Collection) error {
	_, err := c.Indexes().CreateOne(ctx, mongo.IndexModel{
		Keys: bson.M{"expiresAt": 1}, Options: options.Index().SetExpireAfterSeconds(0),
	})
	if err != nil {
		return fmt.Errorf("mongodb: creating the TTL index of %s: %w", c.Name(), err)
	}
	return nil
}

// codeUnauthorized is the server's error for a missing privilege.
const codeUnauthorized = 13

// MergesKeys reports whether the collection's collation takes different keys for equal, such as
// "abc" and "ABC". Its _id index then does too, whatever a command asks for. A user who may not
// list indexes gets false, since the guards need that right for nothing else.
func MergesKeys(ctx context.Context, c *mongo.Collection) (bool, error) {
	var indexes []struct {
		Name      string
		Collation *struct {
			Strength        int
			Alternate       string
			NumericOrdering bool `bson:"numericOrdering"`
		}
	}
	ctx = mongo.NewSessionContext(ctx, nil) // a transaction cannot list indexes
	cursor, err := c.Indexes().List(ctx)
	if err == nil {
		err = cursor.All(ctx, &indexes)
	}
	if server, ok := errors.AsType[mongo.ServerError](err); err != nil && (!ok || !server.HasErrorCode(codeUnauthorized)) {
		return false, fmt.Errorf("mongodb: reading the collation of %s: %w", c.Name(), err)
	}
	for _, index := range indexes {
		if rules := index.Collation; index.Name == "_id_" && rules != nil {
			const comparesCase = 3 // the lowest such strength
			return rules.Strength < comparesCase || rules.NumericOrdering || rules.Alternate == "shifted", nil
		}
	}
	return false, nil
}
