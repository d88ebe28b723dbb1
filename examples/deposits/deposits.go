// Package deposits books deposits in MongoDB. It shows how to make a MongoDB write happen exactly
// once although the handler may run more than once. A deduplication record with the event's ID
// commits in the same transaction as the write, so a second attempt finds the record and does
// nothing.
//
// Its test runs the handler, with the official driver, through every crash window. It also runs two
// faulty twins without the transaction: one loses deposits, the other books them twice.
package deposits

import (
	"context"
	"errors"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
)

// Deposit is the payload of the topic "deposit.made".
type Deposit struct {
	Account string
	Cents   int
}

// Handler books a deposit in the database.
func Handler(database *mongo.Database) engine.Handler[Deposit] {
	return func(ctx context.Context, event engine.Event[Deposit]) error {
		session, err := database.Client().StartSession()
		if err != nil {
			return err
		}
		defer session.EndSession(context.WithoutCancel(ctx))
		_, err = session.WithTransaction(ctx, func(ctx context.Context) (any, error) {
			if err := ctx.Err(); err != nil {
				return nil, err // older drivers would retry in a busy loop for two minutes
			}
			if err := markProcessed(ctx, database, event); err != nil {
				return nil, err
			}
			return nil, book(ctx, database, event.Data)
		})
		return ignoreProcessed(err)
	}
}

// errProcessed means that an earlier attempt has processed the event.
var errProcessed = errors.New("the event was processed before")

// markProcessed records that this consumer group has processed the event. It returns errProcessed
// if the record exists. The records have no TTL, since an operator can retry a failed event at any
// time.
func markProcessed(ctx context.Context, database *mongo.Database, event engine.Event[Deposit]) error {
	for _, group := range event.ConsumerGroups() { // more than one after SubscribeOptions.Replaces
		_, err := database.Collection("processed").InsertOne(ctx, bson.D{
			{Key: "_id", Value: group + "#" + event.ID}, {Key: "at", Value: time.Now()},
		})
		if mongo.IsDuplicateKeyError(err) {
			return errProcessed
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func book(ctx context.Context, database *mongo.Database, deposit Deposit) error {
	change := bson.D{{Key: "$inc", Value: bson.D{{Key: "cents", Value: deposit.Cents}}}}
	_, err := database.Collection("balances").UpdateOne(ctx, bson.D{{Key: "_id", Value: deposit.Account}}, change,
		options.UpdateOne().SetUpsert(true))
	return err
}

// ignoreProcessed treats errProcessed as success. Other duplicate key errors remain errors: the
// handler's own writes may violate a unique index.
func ignoreProcessed(err error) error {
	if errors.Is(err, errProcessed) {
		return nil
	}
	return err
}
