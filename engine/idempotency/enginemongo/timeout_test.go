package enginemongo_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/faults"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

// recommended is the client that the engine's README asks for.
func recommended() *options.ClientOptions { return options.Client().SetTimeout(5 * time.Second) }

func increment(ctx context.Context, database *mongo.Database) error {
	_, err := database.Collection("balance").UpdateByID(ctx, 1, bson.M{"$inc": bson.M{"n": 1}})
	return err
}

// sharedBalance is a world in which every event increments one document, and holds it for a while.
// No attempt may fail in its handler.
func sharedBalance(events, workers int, hold, timeout time.Duration) func(*simtest.World) {
	return func(w *simtest.World) {
		simmongo.Insert(w, "balance", bson.M{"_id": 1, "n": 0})
		w.Go("billing", func(ctx context.Context, p *simtest.Process) error {
			simmongo.Client(p, recommended())
			eng, err := simmongo.Engine(ctx, p, engine.Options{Store: simmongo.Store(p), ConsumerGroup: "billing", Workers: workers})
			if err != nil {
				return err
			}
			guard, err := enginemongo.Init(ctx, simmongo.Database(p), enginemongo.Options{OnError: func(error) {}})
			if err != nil {
				return err
			}
			topic := engine.NewTopic[int]("paid")
			_, err = topic.Subscribe(ctx, eng, engine.SubscribeOptions{Unordered: true, OffsetReset: engine.Earliest, Timeout: timeout},
				enginemongo.Handler(guard, func(ctx context.Context, _ event) error {
					err := increment(ctx, simmongo.Database(p))
					if err == nil {
						time.Sleep(hold)
					}
					return err
				}))
			if err != nil {
				return err
			}
			messages := make([]engine.Message[int], events)
			for i := range messages {
				messages[i].Key = fmt.Sprint(i)
			}
			if _, err = topic.PublishAll(ctx, eng, messages); err == nil {
				p.Wait(ctx)
			}
			return err
		})
		w.Finally("each event counts once", func() error {
			if got := simmongo.Documents[struct{ N int }](w, "balance")[0].N; got != events {
				return fmt.Errorf("the balance is %d, want %d", got, events)
			}
			return nil
		})
		w.Finally("no handler fails", func() error {
			type attempt struct {
				Error struct{ Code, Message string }
			}
			for _, a := range simmongo.Documents[attempt](w, "orionjs.pulse.history") {
				if a.Error.Code == engine.CodeHandlerError || a.Error.Code == engine.CodeHandlerTimeout {
					return fmt.Errorf("an attempt failed: %s", a.Error.Message)
				}
			}
			return nil
		})
	}
}

// The search crashes the worker at every step, and loses each request and reply of the guard.
func TestGuardOutlastsADeadWorkersTransaction(t *testing.T) {
	options := simtest.Options{Runs: simtest.NoRuns}
	for _, entry := range slices.Concat(faults.Catalogue, faults.UserCode) {
		if !slices.Contains([]faults.Kind{faults.Crash, faults.LoseCall, faults.LoseReply}, entry.Kind) {
			options.Without = append(options.Without, entry.Kind)
		}
	}
	simtest.Check(t, options, sharedBalance(2, 2, time.Millisecond, 0))
}

func TestEngineWithAClientTimeoutWaitsOutAPartition(t *testing.T) {
	const plan = "fault partition process=billing point=startup.indexes.create span=8s"
	simtest.Check(t, simtest.Options{Plan: plan}, sharedBalance(2, 2, time.Millisecond, 0))
}

func TestContentionSpendsNoRetry(t *testing.T) {
	for _, timeout := range []time.Duration{0, 2 * time.Second} {
		simtest.Check(t, simtest.Options{Plan: "schedule listed"}, sharedBalance(40, 16, time.Second, timeout))
	}
}

func TestHandlerThatCanNeverCommitFails(t *testing.T) {
	for want, handler := range map[string]func(inside, outside context.Context, database *mongo.Database) error{
		"keeps conflicting": func(inside, outside context.Context, database *mongo.Database) error {
			if err := increment(outside, database); err != nil {
				return err
			}
			return increment(inside, database)
		},
		"transactionLifetimeLimitSeconds": func(inside, _ context.Context, database *mongo.Database) error {
			time.Sleep(2 * time.Minute)
			return increment(inside, database)
		},
	} {
		simtest.Check(t, simtest.Options{Plan: "schedule listed", Limit: time.Hour}, func(w *simtest.World) {
			var got error
			simmongo.Insert(w, "balance", bson.M{"_id": 1, "n": 0})
			w.Go("billing", func(ctx context.Context, p *simtest.Process) error {
				simmongo.Client(p, recommended())
				guard, err := enginemongo.Init(ctx, simmongo.Database(p), enginemongo.Options{OnError: func(error) {}})
				if err == nil {
					got = enginemongo.Handler(guard, func(inside context.Context, _ event) error {
						return handler(inside, ctx, simmongo.Database(p))
					})(ctx, event{ID: "1"})
				}
				return err
			})
			w.Finally("the attempt fails with its cause", func() error {
				if got == nil || !strings.Contains(got.Error(), want) {
					return fmt.Errorf("got %v, want %q", got, want)
				}
				return nil
			})
		})
	}
}
