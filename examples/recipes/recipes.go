// Package recipes has the code of docs/engine/recipes.md. Its tests run each recipe.
package recipes

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/operate"
)

// Order is the data of most recipes' events.
type Order struct {
	Number   int
	Customer string
}

// Refund is a type after two changes.
type Refund struct {
	AmountCents int64  `bson:"cents"` // renamed from Cents
	Currency    string // added, and empty in older events
}

var (
	orders    = engine.NewTopic[Order]("order.created")
	reminders = engine.NewTopic[Order]("order.reminder")
	exports   = engine.NewTopic[Order]("order.export")
	reports   = engine.NewTopic[time.Time]("report.due")
)

// call is a request to a provider, which has its effect once for each key.
type call func(ctx context.Context, key string, order Order) error

func place(ctx context.Context, eng *engine.Engine, order Order) error {
	key := fmt.Sprint("order-", order.Number)
	_, err := orders.Publish(ctx, eng, order, engine.PublishOptions{Key: key})
	return err
}

func chargeOnce(ctx context.Context, eng *engine.Engine, charge call) error {
	_, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{},
		func(ctx context.Context, e engine.Event[Order]) error {
			return charge(ctx, e.ID, e.Data) // e.ID is the provider's idempotency key
		})
	return err
}

func retryBriefly(ctx context.Context, eng *engine.Engine, handle engine.Handler[Order]) error {
	_, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{
		Version:    1,
		MaxRetries: 2, RetryDelay: time.Minute, RetryMultiplier: 4, MaxRetryDelay: time.Hour,
		Timeout: 10 * time.Second,
	}, handle)
	return err
}

func remindLater(ctx context.Context, eng *engine.Engine, order Order, remind engine.Handler[Order]) (string, error) {
	_, err := reminders.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true}, remind)
	if err != nil {
		return "", err
	}
	id, err := reminders.Publish(ctx, eng, order, engine.PublishOptions{Delay: 48 * time.Hour})
	return id, err
}

func reportNightly(ctx context.Context, eng *engine.Engine, berlin *time.Location) error {
	_, err := reports.Schedule(ctx, eng, engine.ScheduleOptions{Cron: "0 3 * * *", Location: berlin},
		func(tick time.Time) time.Time { return tick })
	return err
}

var errTooLate = errors.New("the job is running, or has ended")

func cancel(ctx context.Context, ops *operate.Client, id string) error {
	_, err := ops.Skip(ctx, operate.Ref{Group: "shop", EventID: id},
		operate.Request{By: "checkout", Reason: "the customer has paid"})
	if errors.Is(err, operate.ErrRefused) {
		return errTooLate // it is running, or has ended
	}
	return err
}

func placeForCustomer(ctx context.Context, eng *engine.Engine, order Order) error {
	_, err := orders.Publish(ctx, eng, order, engine.PublishOptions{OrderingKey: order.Customer})
	return err
}

// rateLimitError is a provider's status 429.
type rateLimitError struct{ RetryAfter time.Duration }

func (*rateLimitError) Error() string { return "too many requests" }

func limitByCustomer(ctx context.Context, eng *engine.Engine, send call) error {
	_, err := orders.Subscribe(ctx, eng, engine.SubscribeOptions{OrderByKey: true},
		func(ctx context.Context, e engine.Event[Order]) error {
			err := send(ctx, e.ID, e.Data)
			if limited, ok := errors.AsType[*rateLimitError](err); ok {
				return engine.Snooze(limited.RetryAfter) // only this customer waits
			}
			return err
		})
	return err
}

func exportSlowly(ctx context.Context, eng *engine.Engine, export engine.Handler[Order]) error {
	slow := engine.SubscribeOptions{Unordered: true, MaxConcurrency: 2, Timeout: time.Hour}
	_, err := exports.Subscribe(ctx, eng, slow, export)
	return err
}

func reportFailures(ctx context.Context, ops *operate.Client, notify func(id, message string) error) error {
	failed := operate.Filter{Scope: operate.Scope{Group: "shop", Topic: "order.created"}, State: operate.Failed}
	page, err := ops.List(ctx, operate.Query{Filter: failed})
	for _, d := range page.Deliveries {
		if err := notify(d.EventID, d.Error.Message); err != nil {
			return err
		}
		ref := operate.Ref{Group: d.Group, EventID: d.EventID}
		if _, err := ops.Dismiss(ctx, ref, operate.Request{By: "shop", Reason: "notified"}); err != nil {
			return err
		}
	}
	return err
}

func createRole(ctx context.Context, database *mongo.Database) error {
	on := func(collection string, actions ...string) bson.M {
		return bson.M{"resource": bson.M{"db": database.Name(), "collection": collection}, "actions": actions}
	}
	privileges := bson.A{on("", "listCollections")}
	for _, name := range []string{"events", "subscriptions", "deliveries", "history", "coordination"} {
		privileges = append(privileges, on("orionjs.pulse."+name,
			"find", "insert", "update", "remove", "createIndex", "listIndexes", "changeStream", "collStats"))
	}
	return database.RunCommand(ctx, bson.D{
		{Key: "createRole", Value: "fencepost"}, {Key: "privileges", Value: privileges}, {Key: "roles", Value: bson.A{}},
	}).Err()
}
