// Package shop is a small application on MongoDB, in two halves. An API credits payments to an
// account, and a worker mails a receipt for each; they meet through the engine. Another API takes
// orders, and a shipper polls for them. The variable BUG selects one of six bugs, which the tests
// find without any invariant.
package shop

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

// Payment is a document of the collection "payments", and the payload of Paid.
type Payment struct {
	ID    string `bson:"_id"`
	Cents int
}

// Paid is published for every payment.
var Paid = engine.NewTopic[Payment]("paid")

// Order is a document of the collection "orders".
type Order struct{ Number, Status string }

// Connect connects a program, and runs it until SIGTERM.
func Connect(run func(ctx context.Context, db *mongo.Database) error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := mongo.Connect(options.Client().ApplyURI(os.Getenv("MONGODB_URI")))
	if err == nil {
		err = run(ctx, client.Database("app"))
	}
	if err != nil {
		log.Fatal(err)
	}
}

// Main is Connect for a program with the engine.
func Main(run func(ctx context.Context, db *mongo.Database, eng *engine.Engine) error) {
	Connect(func(ctx context.Context, db *mongo.Database) error {
		eng, err := engine.Open(ctx, engine.Options{Store: mongostore.New(db), ConsumerGroup: "mail", LockTimeout: 10 * time.Second})
		if err != nil {
			return err
		}
		return errors.Join(run(ctx, db, eng), eng.Close(context.Background()))
	})
}
