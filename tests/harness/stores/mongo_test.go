//go:build fencepost_integration

package stores

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// billing has a client that publishes an order and returns, before the worker has subscribed. The
// handler takes a second, and only the fixed one looks whether it has charged already. The engines
// have a Store of their own if database is not empty.
func billing(database string, fixed bool) func(*simtest.World) {
	return func(w *simtest.World) {
		orders, charges := engine.NewTopic[int]("orders"), map[string]int{}
		open := func(ctx context.Context, p *simtest.Process) (*engine.Engine, error) {
			options := engine.Options{ConsumerGroup: "billing"}
			if database != "" {
				options.Store = mongostore.New(simmongo.Client(p).Database(database))
			}
			return simmongo.Engine(ctx, p, options)
		}
		w.Client("shop", func(ctx context.Context, p *simtest.Process) error {
			eng, err := open(ctx, p)
			if err == nil {
				_, err = orders.Publish(ctx, eng, 1, engine.PublishOptions{Key: "1"})
			}
			return err
		})
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			eng, err := open(ctx, p)
			if err != nil {
				return err
			}
			sleep(1)
			_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(_ context.Context, event engine.Event[int]) error {
				if sleep(1); !fixed || charges[event.ID] == 0 {
					charges[event.ID]++
				}
				return nil
			})
			if err == nil {
				p.Wait(ctx)
			}
			return err
		})
		w.Finally("the order is charged once", func() error {
			for _, times := range charges {
				if times != 1 {
					return fmt.Errorf("%d times", times)
				}
				return nil
			}
			return errors.New("never")
		})
	}
}

func TestARunWaitsForTheEventsOfItsClients(t *testing.T) {
	for name, database := range map[string]string{"default store": "", "own store": "shop"} {
		t.Run(name, func(t *testing.T) {
			twins.Check(t, "the order is charged once", billing(database, false), billing(database, true))
		})
	}
}

func TestAnEngineWithItsOwnStoreIsNotBlamedForAPartition(t *testing.T) {
	plan := "fault partition process=worker point=driver.update position=unanswered occurrence=1 span=12s"
	simtest.Check(t, simtest.Options{Plan: plan}, billing("app", true))
}

func TestMistakesWithMongoDBAreNamed(t *testing.T) {
	twins.NeedRuntime(t)
	count := func(ctx context.Context, database *mongo.Database) error {
		_, err := database.Collection("stock").CountDocuments(ctx, bson.D{})
		return err
	}
	for want, build := range map[string]func(*simtest.World){
		"a check, or the condition of World.Until, waits for ever": func(w *simtest.World) {
			var database *mongo.Database
			w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
				database = simmongo.Database(p)
				return count(ctx, database)
			})
			w.Finally("it can be read", func() error { return count(context.Background(), database) })
		},
		"uses a MongoDB client that was made by an incarnation of shop which has ended": func(w *simtest.World) {
			var database *mongo.Database
			w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
				if database == nil {
					database = simmongo.Database(p)
				}
				return count(ctx, database)
			})
			w.Finally("nothing", func() error { return nil })
		},
		`has seeded stock in the database "app", but the processes use it in "shop"`: func(w *simtest.World) {
			simmongo.Insert(w, "stock", bson.M{"_id": "lamp"})
			w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
				return count(ctx, simmongo.Client(p).Database("shop"))
			})
			w.Finally("nothing", func() error { return nil })
		},
	} {
		report, err := simtest.Explore(simtest.Options{}, build)
		got := fmt.Sprint(err)
		if err == nil {
			got = report.Warning
		}
		contains(t, got, want)
	}
}
