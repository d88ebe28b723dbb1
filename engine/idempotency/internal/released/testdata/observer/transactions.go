package main

// What the application sees when it takes an operator's action inside a transaction. None of this
// leaves work for a later run.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
)

// waitingEvent publishes an event that is not due for an hour.
func waitingEvent(eng *engine.Engine, name string) operate.Ref {
	topic := engine.NewTopic[int](name)
	must(topic.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(context.Context, engine.Event[int]) error { return nil }))
	id := must(topic.Publish(ctx, eng, 1, engine.PublishOptions{Delay: time.Hour}))
	await("history", bson.M{"eventId": id}, 1)
	return operate.Ref{Group: "new", EventID: id}
}

func skipInTransaction(eng *engine.Engine) {
	event := waitingEvent(eng, "cancellations")
	_, err := must(database.Client().StartSession()).WithTransaction(ctx, func(ctx context.Context) (any, error) {
		if _, err := operator.Skip(ctx, event, onCall); err != nil {
			return nil, err
		}
		return nil, errors.New("aborted")
	})
	waiting := must(database.Collection("orionjs.pulse.history").CountDocuments(ctx, bson.M{"eventId": event.EventID, "status": "pending"}))
	fmt.Printf("a skip in a transaction: %v, %d waiting\n", err, waiting)
}

func skipBesideAnotherClient(eng *engine.Engine) {
	event := waitingEvent(eng, "refunds")
	client := must(mongo.Connect(options.Client().ApplyURI(os.Args[1])))
	other := must(operate.New(operate.Options{Store: mongostore.New(client.Database(database.Name()))}))
	_, err := must(database.Client().StartSession()).WithTransaction(ctx, func(ctx context.Context) (any, error) {
		if _, err := other.Show(ctx, event); err != nil {
			return nil, err
		}
		return other.Skip(ctx, event, onCall)
	})
	fmt.Println("a skip beside another client's transaction works:", err == nil)
}

func isPaused(topic string) bool {
	return must(database.Collection("orionjs.pulse.subscriptions").CountDocuments(ctx, bson.M{"topic": topic, "paused": true})) == 1
}

// circuitBreaker pauses its topic from a guarded handler, which then fails.
func circuitBreaker(markers *enginemongo.Guard) {
	eng, topic := open(database, "breaker"), engine.NewTopic[int]("breaker")
	once := engine.SubscribeOptions{MaxRetries: engine.NoRetries}
	must(topic.Subscribe(ctx, eng, once, enginemongo.Handler(markers, func(ctx context.Context, _ engine.Event[int]) error {
		if _, err := operator.Pause(ctx, operate.Scope{Group: "breaker", Topic: "breaker"}, onCall); err != nil {
			return err
		}
		return errors.New("the bank is down")
	})))
	must(topic.Publish(ctx, eng, 1))
	await("deliveries", bson.M{"topic": "breaker", "status": "error"}, 1)
	fmt.Println("paused by a guarded handler that fails:", isPaused("breaker"))
	must(0, eng.Close(ctx))
}

// quota pauses its topic from a guarded handler. In each run, discovery moves the cursor first.
func quota(markers *enginemongo.Guard) {
	eng, topic := open(database, "quota"), engine.NewTopic[bool]("quota")
	var observed atomic.Bool // ends the reruns
	moved := make(chan struct{})
	noteMove := sync.OnceFunc(func() { close(moved) })
	subscription := func() string {
		return must(database.Collection("orionjs.pulse.subscriptions").FindOne(ctx, bson.M{"topic": "quota"}).Raw()).Lookup("cursorSequence").String()
	}
	must(topic.Subscribe(ctx, eng, engine.SubscribeOptions{}, enginemongo.Handler(markers, func(inside context.Context, e engine.Event[bool]) error {
		if !e.Data || observed.Load() {
			return nil
		}
		for before := subscription(); subscription() == before; time.Sleep(200 * time.Millisecond) {
			must(topic.Publish(ctx, eng, false))
		}
		noteMove()
		_, err := operator.Pause(inside, operate.Scope{Group: "quota", Topic: "quota"}, onCall)
		return err
	})))
	must(topic.Publish(ctx, eng, true))
	<-moved // the cursor lags by seconds, which must not count against the pause
	fmt.Println("paused by a guarded handler under traffic:", eventually(func() bool { return isPaused("quota") }))
	observed.Store(true)
	must(0, eng.Close(ctx))
}
