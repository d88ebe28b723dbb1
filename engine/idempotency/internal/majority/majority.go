// Package majority opens the collections in which the MongoDB guards keep their records.
package majority

import (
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
