// Orders signs customers up, redeems their coupons, and takes and cancels their orders.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/examples/shop"
)

func main() {
	shop.Connect(func(ctx context.Context, db *mongo.Database) error {
		a := api{users: db.Collection("users"), orders: db.Collection("orders")}
		routes := http.NewServeMux()
		routes.Handle("POST /users/{user}", handler(a.signUp))
		routes.Handle("POST /users/{user}/coupon", handler(a.redeem))
		routes.Handle("POST /users/{user}/orders/{item}", handler(a.order))
		routes.Handle("POST /orders/{id}/cancel", handler(a.cancel))
		server := &http.Server{Addr: ":8080", Handler: routes}
		go func() { log.Print(server.ListenAndServe()) }()
		<-ctx.Done()
		return server.Shutdown(context.Background())
	})
}

var errTooLate = errors.New("it is too late for that")

// handler returns the body of its answer.
type handler func(ctx context.Context, r *http.Request) (string, error)

func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch body, err := h(r.Context(), r); {
	case errors.Is(err, errTooLate):
		http.Error(w, err.Error(), http.StatusConflict)
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	default:
		fmt.Fprint(w, body)
	}
}

type api struct{ users, orders *mongo.Collection }

func (a api) signUp(ctx context.Context, r *http.Request) (string, error) {
	user := bson.M{"remindAt": time.Now().Add(24 * time.Hour), "redeemed": false}
	_, err := a.users.UpdateByID(ctx, r.PathValue("user"), bson.M{"$setOnInsert": user}, options.UpdateOne().SetUpsert(true))
	return "", err
}

func (a api) redeem(ctx context.Context, r *http.Request) (string, error) {
	unused := bson.M{"_id": r.PathValue("user"), "redeemed": false}
	if os.Getenv("BUG") == "coupon-race" { // the check and the write are two commands
		count, err := a.users.CountDocuments(ctx, unused)
		if err != nil {
			return "", err
		}
		if count > 0 {
			delete(unused, "redeemed")
		}
	}
	result, err := a.users.UpdateOne(ctx, unused, bson.M{"$set": bson.M{"redeemed": true}})
	if err == nil && result.MatchedCount == 0 {
		return "", errTooLate
	}
	return "10% off", err
}

// order returns the order's ID. A customer can order each item once, so a repeat does no harm.
func (a api) order(ctx context.Context, r *http.Request) (string, error) {
	key := bson.M{"_id": r.PathValue("user") + "/" + r.PathValue("item")}
	insert := bson.M{"$setOnInsert": shop.Order{Number: rand.Text(), Status: "open"}}
	upsert := options.FindOneAndUpdate().SetUpsert(true).SetReturnDocument(options.After)
	var order shop.Order
	err := a.orders.FindOneAndUpdate(ctx, key, insert, upsert).Decode(&order)
	return order.Number, err
}

func (a api) cancel(ctx context.Context, r *http.Request) (string, error) {
	unshipped := bson.M{"number": r.PathValue("id"), "status": bson.M{"$in": bson.A{"open", "cancelled"}}}
	result, err := a.orders.UpdateOne(ctx, unshipped, bson.M{"$set": bson.M{"status": "cancelled"}})
	if err == nil && result.MatchedCount == 0 {
		return "", errTooLate
	}
	return "", err
}
