// Engine is the shop on MongoDB, whose mails go through the engine. Its argument is api or worker.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/tests/harness/deploys/testdata/shop/internal/release"
)

var paid = engine.NewTopic[map[string]string]("paid")

type shop struct {
	release.Release
	db  *mongo.Database
	eng *engine.Engine
}

func main() {
	release.Main(func(ctx context.Context, r release.Release) error {
		client, err := mongo.Connect(options.Client().ApplyURI(os.Getenv("MONGODB_URI")))
		if err != nil {
			return err
		}
		s := shop{Release: r, db: client.Database("app")}
		s.eng, err = engine.Open(ctx, engine.Options{Store: mongostore.New(s.db), ConsumerGroup: "mail", LockTimeout: 5 * time.Second})
		if err != nil {
			return err
		}
		return errors.Join(s.run(ctx), s.eng.Close(context.Background()))
	})
}

func (s shop) run(ctx context.Context) error {
	if os.Args[1] == "api" {
		return release.Serve(ctx, map[string]func(context.Context) error{"/order": s.order, "/pay": s.pay})
	}
	stamp := bson.M{"$set": bson.M{"format": s.Format}}
	if _, err := s.db.Collection("meta").UpdateOne(ctx, bson.M{"_id": 1, "format": s.Format}, stamp, options.UpdateOne().SetUpsert(true)); err != nil {
		return fmt.Errorf("the data is of an older version: %w", err)
	}
	mail := func(_ context.Context, event engine.Event[map[string]string]) error { return s.Mail(event.Data) }
	if _, err := paid.Subscribe(ctx, s.eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, mail); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}

func (s shop) order(ctx context.Context) error {
	var keys []string
	for _, prefix := range s.KeyPrefixes {
		keys = append(keys, prefix+"book")
	}
	charge := func(ctx context.Context) (any, error) {
		order := bson.M{"$setOnInsert": bson.M{"key": keys[0], "status": s.Statuses[0]}}
		stored, err := s.db.Collection("orders").UpdateOne(ctx, bson.M{"key": bson.M{"$in": keys}}, order, options.UpdateOne().SetUpsert(true))
		if err != nil || stored.UpsertedCount == 0 {
			return nil, err
		}
		return s.db.Collection("charges").InsertOne(ctx, bson.M{"cents": 100})
	}
	return s.inTransaction(ctx, charge)
}

func (s shop) pay(ctx context.Context) error {
	return s.inTransaction(ctx, func(ctx context.Context) (any, error) {
		var order struct{ Status string }
		err := s.db.Collection("orders").FindOneAndUpdate(ctx, bson.M{}, bson.M{"$set": bson.M{"status": "paid"}}).Decode(&order)
		if err != nil || order.Status == "paid" {
			return nil, err
		}
		if !slices.Contains(s.Statuses, order.Status) {
			return nil, fmt.Errorf("unknown status %q", order.Status)
		}
		return paid.Publish(ctx, s.eng, s.Job("ada"))
	})
}

func (s shop) inTransaction(ctx context.Context, do func(context.Context) (any, error)) error {
	session, err := s.db.Client().StartSession()
	if err != nil {
		return err
	}
	defer session.EndSession(ctx)
	_, err = session.WithTransaction(ctx, do)
	return err
}
