//go:build fencepost_integration

package replay

// A shop on MongoDB that can end a payment in many ways. Release 2dcb4231 approved its outcomes and
// kept plans for them: do not edit or rename this file.

import (
	"context"
	"errors"
	"net/http"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/servicetest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func openShop(*simtest.World) servicetest.Service {
	return servicetest.Service{
		Funcs:    map[string]func(context.Context, *simtest.Process) error{"api": serveShop},
		Requests: []servicetest.Request{servicetest.Post("http://api/pay", "")},
		Hosts:    []string{"mail.example", "parcels.example"},
		Recovery: 6 * time.Second,
	}
}

func serveShop(ctx context.Context, p *simtest.Process) error {
	db := simmongo.Client(p).Database("shop")
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := pay(context.Background(), db); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})}
	go server.ListenAndServe()
	<-ctx.Done()
	return server.Shutdown(context.Background())
}

// pay may repeat the steps before the order is paid, and may lose those after that.
func pay(ctx context.Context, db *mongo.Database) error {
	orders := db.Collection("orders")
	id := bson.M{"_id": "order"}
	if err := increment(ctx, orders, id, "attempts"); err != nil {
		return err
	}
	var order struct{ Status string }
	if err := orders.FindOne(ctx, id).Decode(&order); err != nil || order.Status != "" {
		return err
	}
	if err := post("mail.example/send"); err != nil {
		return err
	}
	err := retryOnce(func() error {
		return increment(ctx, db.Collection("accounts"), bson.M{"_id": "ada"}, "points")
	})
	if err != nil {
		return err
	}
	err = retryOnce(func() error {
		_, err := db.Collection("payments").InsertOne(ctx, bson.M{"method": "card"})
		return err
	})
	if err != nil {
		return err
	}
	if _, err := orders.UpdateOne(ctx, id, bson.M{"$set": bson.M{"status": "paid"}}); err != nil {
		return err
	}
	parcelErr := post("parcels.example/ship")
	_, invoiceErr := db.Collection("invoices").InsertOne(ctx, bson.M{"_id": "invoice"})
	_, orderErr := orders.UpdateOne(ctx, id, bson.M{"$set": bson.M{"status": "shipped"}})
	return errors.Join(parcelErr, invoiceErr, orderErr)
}

func increment(ctx context.Context, collection *mongo.Collection, id bson.M, field string) error {
	upsert := options.UpdateOne().SetUpsert(true)
	_, err := collection.UpdateOne(ctx, id, bson.M{"$inc": bson.M{field: 1}}, upsert)
	return err
}

func retryOnce(call func() error) error {
	if call() == nil {
		return nil
	}
	return call()
}
