//go:build fencepost_integration

package stores

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/store/mongostore"
	"github.com/fencepost-sim/fencepost/internal/testutil/long"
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

func TestAnEngineWithItsOwnStoreIsJudgedByItsSteps(t *testing.T) {
	for _, fault := range []string{
		"partition process=worker point=delivery.create position=unanswered span=12s",
		"freeze process=worker point=handler.end position=before span=30s",
		"drop-indexes process=worker point=delivery.create position=before",
	} {
		report := must(simtest.Explore(simtest.Options{Plan: "fault " + fault}, billing("shop", true)))
		if len(report.Failures) > 0 || len(report.NotTriggered) > 0 {
			t.Errorf("%s: failures %v, not triggered %v", fault, report.Failures, report.NotTriggered)
		}
	}
}

// groups has a server whose main function never returns, and a client that fails until it answers.
// The server publishes an order, and an event that nobody consumes. Group mail starts late.
func groups(w *simtest.World) {
	orders, notes := engine.NewTopic[int]("orders"), engine.NewTopic[int]("notes")
	handled := map[string]bool{}
	w.Go("api", func(ctx context.Context, p *simtest.Process) error {
		eng, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "api"})
		if err != nil {
			return err
		}
		server := &http.Server{Addr: ":80", Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			must(orders.Publish(r.Context(), eng, 1))
			must(notes.Publish(r.Context(), eng, 1))
		})}
		context.AfterFunc(ctx, func() { _ = server.Close() })
		return server.ListenAndServe()
	})
	for i, group := range []string{"billing", "mail"} {
		w.Go(group, func(ctx context.Context, p *simtest.Process) error {
			time.Sleep(time.Duration(i) * 10 * time.Minute)
			eng := must(simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: group}))
			handle := func(context.Context, engine.Event[int]) error { handled[group] = true; return nil }
			must(orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle))
			p.Wait(ctx)
			return nil
		})
	}
	tries := 0
	w.Client("user", func(context.Context, *simtest.Process) error {
		if tries++; tries == 1 {
			return errors.New("not yet")
		}
		response, err := http.Post("http://api/", "", nil)
		if err == nil {
			err = response.Body.Close()
		}
		return err
	})
	w.Finally("both groups have the order, and the run ends with that", func() error {
		if len(handled) != 2 || w.Now() > 11*time.Minute {
			return fmt.Errorf("%v, after %v", handled, w.Now())
		}
		return nil
	})
}

func TestARunWaitsForALateGroupAndNotForATopicWithoutOne(t *testing.T) {
	twins.NeedRuntime(t)
	simtest.Check(t, simtest.Options{Plan: "\n"}, groups)
}

func TestAnEventOfARetiredGroupIsNotOverdue(t *testing.T) {
	orders := engine.NewTopic[int]("orders")
	simtest.Check(t, simtest.Options{Plan: "\n", Limit: 12 * time.Hour}, func(w *simtest.World) {
		w.Client("shop", func(ctx context.Context, p *simtest.Process) error {
			old := must(simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "old"}))
			must(orders.Subscribe(ctx, old, engine.SubscribeOptions{MaxRetries: 1}, func(context.Context, engine.Event[int]) error { return nil }))
			must(orders.Publish(ctx, old, 1))
			sleep(1)
			err := old.Close(ctx)
			must(orders.Publish(ctx, must(simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "shop", PollInterval: time.Hour})), 2))
			time.Sleep(11 * time.Hour)
			return err
		})
	})
}

func TestARunDoesNotWaitForEverForABlockedOrderedTopic(t *testing.T) {
	twins.NeedRuntime(t)
	orders, handled := engine.NewTopic[int]("orders"), map[int]int{}
	simtest.Check(t, simtest.Options{Plan: "schedule seeded"}, func(w *simtest.World) {
		clear(handled)
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			eng := must(simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "shop"}))
			must(orders.PublishAll(ctx, eng, []engine.Message[int]{{Data: 1}, {Data: 2}, {Data: 3}}))
			must(orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(_ context.Context, event engine.Event[int]) error {
				handled[event.Data]++
				if event.Data == 2 {
					return errors.New("declined")
				}
				return nil
			}))
			p.Wait(ctx)
			return nil
		})
	})
	if handled[1] != 1 || handled[2] != 26 || handled[3] != 0 {
		t.Errorf("calls by event: %v", handled)
	}
}

func TestHoursOfRetriesAreSearchedWithinTheDefaultBudget(t *testing.T) {
	long.Only(t)
	orders := engine.NewTopic[bool]("orders")
	report := must(simtest.Explore(simtest.Options{}, func(w *simtest.World) {
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			eng, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "shop"})
			if err == nil {
				_, err = orders.PublishAll(ctx, eng, []engine.Message[bool]{{Data: true, Key: "good"}, {Key: "bad"}})
			}
			if err == nil {
				_, err = orders.Subscribe(ctx, eng, engine.SubscribeOptions{}, func(_ context.Context, event engine.Event[bool]) error {
					if !event.Data {
						return errors.New("declined")
					}
					return nil
				})
			}
			if err == nil {
				p.Wait(ctx)
			}
			return err
		})
	}))
	if contains(t, report.Cut, "budget"); len(report.Failures) > 0 {
		t.Error(simtest.Describe(&report.Failures[0]))
	}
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
		"process till uses a MongoDB client that was made by an incarnation of shop which has ended": func(w *simtest.World) {
			made := make(chan *mongo.Database, 1)
			w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
				made <- simmongo.Database(p)
				p.Wait(ctx)
				return nil
			})
			w.Client("till", func(ctx context.Context, _ *simtest.Process) error { return count(ctx, <-made) })
			w.Finally("nothing", func() error { return nil })
		},
		`no run has used what simmongo reads: "stocks" in the database "app"`: func(w *simtest.World) {
			w.Go("shop", func(ctx context.Context, p *simtest.Process) error { return count(ctx, simmongo.Database(p)) })
			w.Finally("it is empty", isEmpty(w, "stocks"))
		},
		"[]bson.M does not encode as a document of stock": func(w *simtest.World) {
			simmongo.Insert(w, "stock", []bson.M{{"_id": "lamp"}})
		},
		"simmongo: the process is nil": func(*simtest.World) { simmongo.Database(nil) },
		`has seeded stock in the database "app", but the processes use it in "shop"`: func(w *simtest.World) {
			simmongo.Insert(w, "stock", bson.M{"_id": "lamp"})
			w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
				return count(ctx, simmongo.Client(p).Database("shop"))
			})
			w.Finally("nothing", func() error { return nil })
		},
	} {
		contains(t, complaintAbout(build), want)
	}
}

// complaintAbout returns the panic, the error or the warning of a search.
func complaintAbout(build func(*simtest.World)) (complaint string) {
	defer func() {
		if value := recover(); value != nil {
			complaint = fmt.Sprint(value)
		}
	}()
	report, err := simtest.Explore(simtest.Options{}, build)
	if err != nil {
		return err.Error()
	}
	return report.Warning
}

func isEmpty(w *simtest.World, collection string) func() error {
	return func() error {
		if found := simmongo.Documents[bson.D](w, collection); len(found) > 0 {
			return fmt.Errorf("%s has %v", collection, found)
		}
		return nil
	}
}

func TestAnEmptyCollectionIsNoMistakeIfSomeRunUsesIt(t *testing.T) {
	twins.NeedRuntime(t)
	report, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) {
		simmongo.Insert(w, "declared")
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			database := simmongo.Database(p)
			_, err := database.Collection("queried").DeleteMany(ctx, bson.D{})
			if err != nil {
				_, err = database.Collection("after a fault").DeleteMany(ctx, bson.D{})
			}
			return err
		})
		for _, collection := range []string{"declared", "queried", "after a fault"} {
			w.Finally(collection+" is empty", isEmpty(w, collection))
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if report.Status != simtest.Passed {
		t.Errorf("the status is %v, because of %q", report.Status, report.Reasons)
	}
}

func TestACollectionInTheProgramsOwnDatabaseMayBeReadBeforeItExists(t *testing.T) {
	twins.NeedRuntime(t)
	report, err := simtest.Explore(simtest.Options{}, func(w *simtest.World) {
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			database := simmongo.Client(p).Database("shop")
			_, deleteErr := database.Collection("queried").DeleteMany(ctx, bson.D{})
			_, insertErr := database.Collection("orders").InsertOne(ctx, bson.D{})
			return errors.Join(deleteErr, insertErr)
		})
		w.Until(func() bool { return len(simmongo.Documents[bson.D](w, "orders")) > 0 })
		w.Finally("it is empty", isEmpty(w, "queried"))
	})
	if err != nil {
		t.Fatal(err)
	}
	if report.Status != simtest.Passed {
		t.Errorf("the status is %v, because of %q", report.Status, report.Reasons)
	}
}
