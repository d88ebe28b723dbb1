// Shipper polls for open orders, and for customers who are due a reminder.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/examples/shop"
)

func main() {
	shop.Connect(func(ctx context.Context, db *mongo.Database) error {
		for poll := time.Tick(10 * time.Second); ctx.Err() == nil; {
			err := errors.Join(ship(ctx, db.Collection("orders")), remind(ctx, db.Collection("users")))
			if err != nil && !errors.Is(err, mongo.ErrNoDocuments) {
				log.Print(err)
			}
			select {
			case <-poll:
			case <-ctx.Done():
			}
		}
		return nil
	})
}

func ship(ctx context.Context, orders *mongo.Collection) error {
	var order shop.Order
	unshipped := bson.M{"status": bson.M{"$in": bson.A{"open", "shipping"}}}
	var found *mongo.SingleResult
	if os.Getenv("BUG") == "cancel-race" { // without the claim, a cancel can come before the shipment
		found = orders.FindOne(ctx, unshipped)
	} else {
		found = orders.FindOneAndUpdate(ctx, unshipped, bson.M{"$set": bson.M{"status": "shipping"}})
	}
	if err := found.Decode(&order); err != nil {
		return err
	}
	if err := post("https://carrier.example/parcels", order.Number); err != nil {
		return err
	}
	_, err := orders.UpdateOne(ctx, bson.M{"number": order.Number}, bson.M{"$set": bson.M{"status": "shipped"}})
	return err
}

func remind(ctx context.Context, users *mongo.Collection) error {
	var user struct {
		Name string `bson:"_id"`
	}
	if err := users.FindOne(ctx, bson.M{"remindAt": bson.M{"$lte": time.Now()}}).Decode(&user); err != nil {
		return err
	}
	mail := func() error { return post("https://mail.example/reminders", user.Name) }
	record := func() error {
		_, err := users.UpdateByID(ctx, user.Name, bson.M{"$unset": bson.M{"remindAt": true}})
		return err
	}
	first, second := mail, record
	if os.Getenv("BUG") == "lost-reminder" {
		first, second = record, mail
	}
	if err := first(); err != nil {
		return err
	}
	return second()
}

// post sends the key as its body too. Both hosts recognize a repeat by it.
func post(url, key string) error {
	request, err := http.NewRequest(http.MethodPost, url, strings.NewReader(key))
	if err != nil {
		return err
	}
	request.Header.Set("Idempotency-Key", key)
	response, err := (&http.Client{Timeout: 5 * time.Second}).Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}
