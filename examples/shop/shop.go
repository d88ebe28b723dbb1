// Package shop is a small application: an API that credits payments to an account, and a worker
// that mails a receipt for each. They meet in MongoDB, through the engine. The variable BUG selects
// one of three bugs, which its test finds without any invariant.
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

// Main connects a program, and runs it until SIGTERM.
func Main(run func(ctx context.Context, db *mongo.Database, eng *engine.Engine) error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := mongo.Connect(options.Client().ApplyURI(os.Getenv("MONGODB_URI")))
	if err != nil {
		log.Fatal(err)
	}
	db := client.Database("app")
	eng, err := engine.Open(ctx, engine.Options{Store: mongostore.New(db), ConsumerGroup: "mail", LockTimeout: 10 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	if err := errors.Join(run(ctx, db, eng), eng.Close(context.Background())); err != nil {
		log.Fatal(err)
	}
}
