//go:build fencepost_integration

package stores

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/engine/idempotency/enginemongo"
	"github.com/fencepost-sim/fencepost/engine/operate"
	"github.com/fencepost-sim/fencepost/internal/testutil/twins"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

type repair func(*operate.Client, context.Context, operate.Ref, operate.Request) (operate.Result, error)

// repairedTopic has a guarded handler that repairs the event of a paused topic, and resumes that.
func repairedTopic(delay time.Duration, repairs ...repair) func(*simtest.World) {
	scope := operate.Scope{Group: "shop", Topic: "orders"}
	request := operate.Request{By: "admin", Reason: "a poison event"}
	orders := engine.NewTopic[int](scope.Topic)
	commands := engine.NewTopic[string]("repairs")
	fromStart := engine.SubscribeOptions{OffsetReset: engine.Earliest}
	return func(w *simtest.World) {
		isRepaired := false
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			eng := must(simmongo.Engine(ctx, p, engine.Options{Store: simmongo.Store(p), ConsumerGroup: scope.Group}))
			must(orders.Subscribe(ctx, eng, fromStart, func(context.Context, engine.Event[int]) error {
				return engine.Permanent(errors.New("poison"))
			}))
			id := must(orders.Publish(ctx, eng, 1, engine.PublishOptions{Delay: delay}))
			time.Sleep(3 * time.Second)
			must(must(operate.New(operate.Options{Store: simmongo.Store(p)})).Pause(ctx, scope, request))
			must(commands.Publish(ctx, eng, id))
			p.Wait(ctx)
			return nil
		})
		w.Go("admin", func(ctx context.Context, p *simtest.Process) error {
			eng, err := simmongo.Engine(ctx, p, engine.Options{Store: simmongo.Store(p), ConsumerGroup: "admin"})
			if err != nil {
				return err
			}
			guard, err := enginemongo.Init(ctx, simmongo.Database(p), enginemongo.Options{OnError: func(error) {}})
			if err != nil {
				return err
			}
			client := must(operate.New(operate.Options{Store: simmongo.Store(p)}))
			handle := func(ctx context.Context, command engine.Event[string]) error {
				for _, repair := range repairs {
					if _, err := repair(client, operate.OnCommit(ctx), operate.Ref{Group: scope.Group, EventID: command.Data}, request); err != nil {
						return err
					}
				}
				_, err := client.Resume(operate.OnCommit(ctx), scope, request)
				isRepaired = err == nil
				return err
			}
			if _, err := commands.Subscribe(ctx, eng, fromStart, enginemongo.Handler(guard, handle)); err != nil {
				return err
			}
			p.Wait(ctx)
			return nil
		})
		w.Finally("the topic is repaired", func() error {
			if !isRepaired {
				return errors.New("it is not")
			}
			return nil
		})
	}
}

func TestInvariantsAllowActionsInATransaction(t *testing.T) {
	skip := (*operate.Client).Skip
	retry := (*operate.Client).Retry
	for name, world := range map[string]func(*simtest.World){
		"skip":           repairedTopic(5*time.Minute, skip),
		"end a delay":    repairedTopic(5*time.Minute, retry),
		"retry":          repairedTopic(0, retry),
		"skip and retry": repairedTopic(5*time.Minute, skip, retry),
	} {
		for _, position := range []string{"before", "after"} {
			plan := "fault crash process=admin point=driver.commitTransaction position=" + position + " occurrence=1 span=5s"
			t.Run(name+"/"+position, func(t *testing.T) { simtest.Check(t, simtest.Options{Plan: plan}, world) })
		}
	}
}

// retryBesideBuffer ends while a slow retry is pending, and while a job waits in memory.
func retryBesideBuffer(flushes bool) func(*simtest.World) {
	orders := engine.NewTopic[int]("orders")
	handle := func(_ context.Context, order engine.Event[int]) error {
		if order.Data == 0 {
			return nil
		}
		if order.Attempt == 1 {
			return engine.Permanent(errors.New("poison"))
		}
		time.Sleep(8 * time.Second)
		return nil
	}
	return func(w *simtest.World) {
		letters := w.AtLeastOnce("the letter is posted", "letter")
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			eng := must(simmongo.Engine(ctx, p, engine.Options{Store: simmongo.Store(p), ConsumerGroup: "shop"}))
			must(orders.Subscribe(ctx, eng, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle))
			if p.Life() > 1 {
				p.Wait(ctx)
				return nil
			}
			must(orders.Publish(ctx, eng, 0))
			order := operate.Ref{EventID: must(orders.Publish(ctx, eng, 1))}
			time.Sleep(4 * time.Second)
			client := must(operate.New(operate.Options{Store: simmongo.Store(p)}))
			must(client.Retry(ctx, order, operate.Request{By: "admin", Reason: "fixed"}))
			timer := time.AfterFunc(5*time.Second, func() { letters.Did(p, "letter") })
			p.Wait(ctx)
			if timer.Stop() && flushes {
				letters.Did(p, "letter")
			}
			return nil
		})
		w.Client("customer", func(context.Context, *simtest.Process) error {
			time.Sleep(4100 * time.Millisecond)
			return nil
		})
	}
}

func TestTheWaitForARetryHidesNoShutdownThatDropsAJob(t *testing.T) {
	twins.NeedRuntime(t)
	options := simtest.Options{Plan: "# no fault"}
	simtest.Check(t, options, retryBesideBuffer(true))
	faulty := &twins.Recorder{TB: t}
	simtest.Check(faulty, options, retryBesideBuffer(false))
	if got := faulty.Errors.String(); !strings.Contains(got, "letter: 0 times") {
		t.Errorf("the dropped job is not reported: %s", got)
	}
}
