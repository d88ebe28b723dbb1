package simtest_test

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"golang.org/x/sync/errgroup"

	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// This is for the race detector.
func TestMongoIsSafeForConcurrentUse(t *testing.T) {
	simtest.Check(t, simtest.Options{Runs: 5}, func(w *simtest.World) {
		w.Finally("each of them has written", func() error {
			if notes := simmongo.Documents[struct{ By string }](w, "notes"); len(notes) < 6 {
				return fmt.Errorf("%d notes", len(notes))
			}
			return nil
		})
		for _, name := range []string{"a", "b"} {
			w.Go(name, func(ctx context.Context, p *simtest.Process) error {
				group, ctx := errgroup.WithContext(ctx)
				for range 3 {
					group.Go(func() error {
						_, err := simmongo.Database(p).Collection("notes").InsertOne(ctx, bson.M{"by": name})
						return err
					})
				}
				return group.Wait()
			})
		}
	})
}

// A goroutine waits for two others that fetch results, one of them after a sleep. The process
// crashes meanwhile.
func TestCrashNeverYieldsAnEmptyResult(t *testing.T) {
	for _, point := range []string{"driver.find", "http.bank.example"} {
		var empty, deferred atomic.Int64
		violations := runPlan(t, "fault crash process=a point="+point+" position=before occurrence=1 span=5s", func(w *simtest.World) {
			simmongo.Insert(w, "accounts", bson.M{"_id": "a"})
			w.Serve("bank.example", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
			w.Go("a", func(ctx context.Context, p *simtest.Process) error {
				done := make(chan error, 1)
				go func() { // a panic in it would end the test
					var account bson.M
					var response *http.Response
					var group errgroup.Group
					group.Go(func() error {
						defer deferred.Add(1)
						time.Sleep(time.Second)
						return simmongo.Database(p).Collection("accounts").FindOne(context.Background(), bson.M{}).Decode(&account)
					})
					group.Go(func() (err error) {
						response, err = p.HTTPClient().Get("http://bank.example/")
						return err
					})
					err := group.Wait()
					if err == nil && (account == nil || response == nil) {
						empty.Add(1)
					}
					done <- err
				}()
				return <-done
			})
			w.Finally("the dead run no deferred functions", func() error {
				if n := deferred.Load(); n != 1 {
					return fmt.Errorf("%d ran", n)
				}
				return nil
			})
		})
		if n := empty.Load(); violations != "" || n > 0 {
			t.Errorf("%s: %s, %d empty results", point, violations, n)
		}
	}
}

// The loops ignore cancellation: one is asleep when the run ends, and two belong to processes that
// have exited. They access shared variables after every reply, which the race detector also checks.
func TestLoopsEndAfterTheRun(t *testing.T) {
	skipUnderRuntime(t)
	for _, pause := range []time.Duration{time.Second, 10 * time.Second, 10 * time.Minute} {
		var ended atomic.Int64
		used, together := false, false
		violations := runPlan(t, "schedule listed", func(w *simtest.World) {
			w.Finally("all is well", func() error { return nil })
			for _, name := range []string{"a", "b", "c"} {
				w.Go(name, func(ctx context.Context, p *simtest.Process) error {
					go func() {
						defer ended.Add(1)
						for {
							_ = simmongo.Client(p).Ping(context.Background(), nil)
							together = together || used
							used = true
							for range 100 { // lets any other goroutine run
								runtime.Gosched()
							}
							used = false
							time.Sleep(pause)
						}
					}()
					if name == "a" {
						<-ctx.Done()
					}
					return nil
				})
			}
		})
		if n := ended.Load(); violations != "" || together || n != 3 {
			t.Errorf("pause %v: %s, %d of 3 have ended; two at the same time: %t", pause, violations, n, together)
		}
	}
}
