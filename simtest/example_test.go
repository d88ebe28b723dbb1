package simtest_test

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// A worker charges an order and then records the payment. Check finds that a crash between the two
// charges the order again after the restart.
func ExampleCheck() {
	var t exampleT // in a test, its *testing.T
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		charges := w.AtMostOnce("no order is charged twice")
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			paid, order := simmongo.Database(p).Collection("paid"), bson.M{"_id": "order-1"}
			if n, err := paid.CountDocuments(ctx, order); err != nil || n > 0 {
				return err
			}
			charges.Did(p, "order-1")
			_, err := paid.InsertOne(ctx, order)
			return err
		})
	})
	// Output: violated: no order is charged twice
}

// Explore returns the failures instead of failing a test. Here a job is done again if the worker
// fails before it has recorded the job as done.
func ExampleExplore() {
	singleFaults := simtest.Options{Runs: simtest.NoRuns}
	report, err := simtest.Explore(singleFaults, func(w *simtest.World) {
		times := 0 // declared outside the process, so it survives a crash
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			jobs := simmongo.Database(p).Collection("jobs")
			if n, err := jobs.CountDocuments(ctx, bson.D{}); n > 0 || err != nil {
				return err
			}
			times++ // the job
			_, err := jobs.InsertOne(ctx, bson.D{{Key: "_id", Value: "done"}})
			return err
		})
		w.Finally("the job is done once", func() error {
			if times != 1 {
				return fmt.Errorf("done %d times", times)
			}
			return nil
		})
	})
	if err != nil {
		panic(err)
	}
	failure := report.Failures[0].Shrink()
	fmt.Println("violated:", failure.Violation.Property)
	fmt.Println("faults in the shrunk plan:", len(failure.Outcome.Plan.Faults))
	// Output:
	// violated: the job is done once
	// faults in the shrunk plan: 1
}

// The plan crashes the process before its first insert, and restarts it after five seconds of
// virtual time. Main then runs again from the beginning.
func ExampleWorld_Go() {
	const plan = "fault crash process=worker point=driver.insert position=before span=5s"
	var starts []string // a single plan is a single run, so this is not shared
	_, err := simtest.Explore(simtest.Options{Plan: plan}, func(w *simtest.World) {
		begin := time.Now()
		w.Go("worker", func(ctx context.Context, p *simtest.Process) error {
			starts = append(starts, fmt.Sprintf("start %d at %v", p.Life(), time.Since(begin).Round(time.Second)))
			_, err := simmongo.Database(p).Collection("orders").InsertOne(ctx, bson.M{"_id": "order-1"})
			return err
		})
	})
	if err != nil {
		panic(err)
	}
	for _, start := range starts {
		fmt.Println(start)
	}
	// Output:
	// start 1 at 0s
	// start 2 at 5s
}

// Two processes upsert the same user without a unique index. Both upserts can miss and insert.
func ExampleWorld_Always() {
	var t exampleT // in a test, its *testing.T
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		w.Always("a user has one document", func() error {
			if visits := simmongo.Documents[bson.M](w, "visits"); len(visits) > 1 {
				return fmt.Errorf("found %d", len(visits))
			}
			return nil
		})
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				_, err := simmongo.Database(p).Collection("visits").UpdateOne(ctx,
					bson.M{"user": "ada"}, bson.M{"$inc": bson.M{"n": 1}}, options.UpdateOne().SetUpsert(true))
				return err
			})
		}
	})
	// Output: violated: a user has one document
}

// This lock is a lease of 30 seconds. If the reply that grants it is delayed for longer, the
// process starts its work when another already holds the lock.
func ExampleWorld_AtMostOne() {
	var t exampleT // in a test, its *testing.T
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		holders := w.AtMostOne("one process holds the lock")
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				locks := simmongo.Database(p).Collection("locks")
				acquire := func() error {
					expired := bson.M{"_id": "lock", "until": bson.M{"$lt": time.Now()}}
					claim := bson.M{"$set": bson.M{"until": time.Now().Add(30 * time.Second)}}
					_, err := locks.UpdateOne(ctx, expired, claim, options.UpdateOne().SetUpsert(true))
					return err
				}
				err := acquire()
				for ; mongo.IsDuplicateKeyError(err); err = acquire() {
					time.Sleep(time.Second)
				}
				if err != nil {
					return err
				}
				holders.Enter(p)
				time.Sleep(10 * time.Second) // the work
				holders.Leave(p)
				_, err = locks.DeleteOne(ctx, bson.M{"_id": "lock"})
				return err
			})
		}
	})
	// Output: violated: one process holds the lock
}

// The shop restarts after an error and repeats its request, without an idempotency key. If only the
// reply was lost, the bank charges twice.
func ExampleWorld_ExactlyOnce() {
	var t exampleT // in a test, its *testing.T
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		charges := w.ExactlyOnce("each order is charged once", "order-1")
		w.Serve("bank.example", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			charges.Did(nil, r.URL.Query().Get("order"))
		}))
		w.Go("shop", func(_ context.Context, p *simtest.Process) error {
			response, err := p.HTTPClient().Post("http://bank.example/charge?order=order-1", "", nil)
			if err != nil {
				return err
			}
			return response.Body.Close()
		})
	})
	// Output: violated: each order is charged once
}

// Two processes deposit by reading the balance and writing it back. One can overwrite the other.
func ExampleWorld_NoLostUpdate() {
	type account struct {
		ID      string `bson:"_id"`
		Balance int64  `bson:"balance"`
	}
	var t exampleT // in a test, its *testing.T
	simtest.Check(t, simtest.Options{}, func(w *simtest.World) {
		simmongo.Insert(w, "accounts", account{ID: "ada"})
		deposits := w.NoLostUpdate("no deposit is lost", func() int64 {
			return simmongo.Documents[account](w, "accounts")[0].Balance
		})
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				accounts := simmongo.Database(p).Collection("accounts")
				return deposits.Add(p, 10, func() error {
					var current account
					if err := accounts.FindOne(ctx, bson.M{"_id": "ada"}).Decode(&current); err != nil {
						return err
					}
					_, err := accounts.UpdateByID(ctx, "ada", bson.M{"$set": bson.M{"balance": current.Balance + 10}})
					return err
				})
			})
		}
	})
	// Output: violated: no deposit is lost
}
