// Api credits each payment once, and publishes it.
package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	"os"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/examples/shop"
)

func main() {
	shop.Main(func(ctx context.Context, db *mongo.Database, eng *engine.Engine) error {
		server := &http.Server{Addr: ":8080", Handler: api{db, eng}}
		go func() { log.Print(server.ListenAndServe()) }()
		<-ctx.Done()
		return server.Shutdown(context.Background())
	})
}

type api struct {
	db  *mongo.Database
	eng *engine.Engine
}

func (a api) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var payment shop.Payment
	if err := json.NewDecoder(r.Body).Decode(&payment); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if err := a.pay(r.Context(), payment); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	}
}

var account = bson.M{"_id": "ada"}

func (a api) pay(ctx context.Context, payment shop.Payment) error {
	credit := bson.M{"$inc": bson.M{"cents": payment.Cents}}
	switch os.Getenv("BUG") {
	case "no-transaction":
		return a.record(ctx, payment, credit)
	case "lost-update": // the balance is read outside the transaction
		var balance struct{ Cents int }
		if err := a.db.Collection("accounts").FindOne(ctx, account).Decode(&balance); err != nil && err != mongo.ErrNoDocuments {
			return err
		}
		credit = bson.M{"$set": bson.M{"cents": balance.Cents + payment.Cents}}
	}
	session, err := a.db.Client().StartSession()
	if err != nil {
		return err
	}
	defer session.EndSession(context.WithoutCancel(ctx))
	if err := session.StartTransaction(); err != nil {
		return err
	}
	if err := a.record(mongo.NewSessionContext(ctx, session), payment, credit); err != nil {
		return err // the sender tries again
	}
	return session.CommitTransaction(ctx)
}

func (a api) record(ctx context.Context, payment shop.Payment, credit bson.M) error {
	upsert := options.UpdateOne().SetUpsert(true)
	stored, err := a.db.Collection("payments").UpdateByID(ctx, payment.ID, bson.M{"$setOnInsert": payment}, upsert)
	if err != nil || stored.UpsertedCount == 0 {
		return err
	}
	if _, err := a.db.Collection("accounts").UpdateOne(ctx, account, credit, upsert); err != nil {
		return err
	}
	_, err = shop.Paid.Publish(ctx, a.eng, payment)
	return err
}
