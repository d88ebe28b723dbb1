package simtest_test

// User code may close an engine long before its process ends, and may open another.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fencepost-sim/fencepost/engine"
	"github.com/fencepost-sim/fencepost/simtest"
	"github.com/fencepost-sim/fencepost/simtest/simmongo"
)

func TestClosingAnEngineInALiveProcessViolatesNothing(t *testing.T) {
	for name, row := range map[string]struct {
		seed  uint64
		plan  string
		build func(*simtest.World)
	}{
		"it only publishes": {1, noFaults, publishAndClose},
		"its change stream fails to open": {
			1, "fault partition process=shop point=stream.open position=before occurrence=1 span=1ms", subscribeAndClose},
		"the next engine opens much later": {1, noFaults, reopenLater},
		"the next engine finds a slow database": {
			1, "fault slow-database process=shop point=event.publish position=before occurrence=1 span=10ms", reopenLater},
		"the next engine opens long after a crash": {
			1, "fault crash process=shop point=attempt.succeed position=after occurrence=1 span=5s", reopenLater},
		"the next engine retries a release at shutdown": {
			1, "fault lose-reply process=shop point=order.release position=unanswered occurrence=1", replaceEngine},
		"it refuses a publication":     {1, noFaults, publishAfterClose},
		"a handler outlasts its Close": {1, noFaults, abandonHandler},
		"the next engine is busy at SIGTERM": {
			1, "fault terminate process=shop point=time.10s span=1m", replaceEngine},
		"the process restarts in the final shutdown": {
			1, "fault crash process=shop point=handler.end position=before occurrence=2 span=5s", abandonHandler},
		"the second engine works while the first drains": {
			1, "fault terminate process=shop point=time.10s span=1m", twoEngines("billing", "mail")},
		"so does one of the same group": {
			1, "fault terminate process=shop point=time.10s span=1m", twoEngines("billing", "billing")},
	} {
		t.Run(name, func(t *testing.T) { simtest.Check(t, simtest.Options{Seed: row.seed, Plan: row.plan}, row.build) })
	}
}

// An engine whose OnError bypasses the journal looks like one that swallows its errors.
func TestClosingAnEngineExcusesNoEarlierFailureAndNoOtherEngine(t *testing.T) {
	for name, closeSilentEngine := range map[string]bool{"an earlier failure": true, "another engine": false} {
		t.Run(name, func(t *testing.T) {
			options := simtest.Options{Plan: "fault lose-request process=billing point=leftover.scan position=before occurrence=1"}
			found, err := explore(t, options, func(w *simtest.World) { swallowErrors(w, closeSilentEngine) })
			if want := "expected a report that leftover.scan failed in billing"; err != nil || !strings.Contains(found, want) {
				t.Errorf("want %q; got %v\n%s", want, err, found)
			}
		})
	}
}

// swallowErrors closes one engine at once, and works with another that reports nothing.
func swallowErrors(w *simtest.World, closeSilentEngine bool) {
	w.Go("billing", func(ctx context.Context, p *simtest.Process) error {
		options := simmongo.EngineOptions(p, engine.Options{ConsumerGroup: "billing"})
		options.OnError = func(error) {}
		silent, err := engine.Open(ctx, options)
		if err != nil {
			return err
		}
		if _, err := publishOnce(ctx, p); err != nil {
			return err
		}
		handle := func(context.Context, engine.Event[int]) error { return nil }
		if _, err := orders.Subscribe(ctx, silent, engine.SubscribeOptions{OffsetReset: engine.Earliest}, handle); err != nil {
			return err
		}
		time.Sleep(time.Minute)
		if closeSilentEngine {
			return silent.Close(ctx)
		}
		p.Wait(ctx)
		return nil
	})
}

// subscribeAndClose closes an engine while it opens its change stream.
func subscribeAndClose(w *simtest.World) {
	w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
		eng, err := openBilling(ctx, p, 0)
		if err != nil {
			return err
		}
		return eng.Close(ctx)
	})
}

const noFaults = "# no faults"

// openBilling opens an engine whose handler takes the given time, and ignores its context.
func openBilling(ctx context.Context, p *simtest.Process, takes time.Duration) (*engine.Engine, error) {
	eng, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "billing", LockTimeout: 10 * time.Second})
	if err != nil {
		return nil, err
	}
	options := engine.SubscribeOptions{OffsetReset: engine.Earliest}
	_, err = orders.Subscribe(ctx, eng, options, func(context.Context, engine.Event[int]) error {
		time.Sleep(takes)
		return nil
	})
	return eng, err
}

// serveBilling handles orders until the process ends.
func serveBilling(ctx context.Context, p *simtest.Process) error {
	_, err := openBilling(ctx, p, 0)
	if err == nil {
		p.Wait(ctx)
	}
	return err
}

// publishOnce publishes an order with an engine of its own, and returns that engine closed.
func publishOnce(ctx context.Context, p *simtest.Process) (*engine.Engine, error) {
	eng, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: "shop"})
	if err != nil {
		return nil, err
	}
	_, err = orders.Publish(ctx, eng, 1)
	return eng, errors.Join(err, eng.Close(ctx))
}

func publishAndClose(w *simtest.World) {
	w.Go("billing", serveBilling)
	w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
		_, err := publishOnce(ctx, p)
		if err == nil {
			p.Wait(ctx)
		}
		return err
	})
}

func publishAfterClose(w *simtest.World) {
	w.Go("billing", serveBilling)
	w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
		eng, err := publishOnce(ctx, p)
		if err != nil {
			return err
		}
		if _, err := orders.Publish(ctx, eng, 2); !errors.Is(err, engine.ErrClosed) {
			return fmt.Errorf("got %v, want ErrClosed", err)
		}
		p.Wait(ctx)
		return nil
	})
}

// reopenLater publishes an order while its group has no engine.
func reopenLater(w *simtest.World) {
	w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
		eng, err := openBilling(ctx, p, 0)
		if err != nil {
			return err
		}
		if err := eng.Close(ctx); err != nil {
			return err
		}
		if _, err := publishOnce(ctx, p); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(3 * time.Minute):
			return serveBilling(ctx, p)
		}
	})
}

// abandonHandler stops waiting for a handler, whose attempt the next engine then takes over.
func abandonHandler(w *simtest.World) {
	w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
		eng, err := openBilling(ctx, p, 30*time.Second)
		if err != nil {
			return err
		}
		if _, err := orders.Publish(ctx, eng, 1); err != nil {
			return err
		}
		time.Sleep(time.Second)
		briefly, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		if eng.Close(briefly) == nil {
			return errors.New("Close has not timed out")
		}
		return serveBilling(ctx, p)
	})
}

// replaceEngine closes one engine, and handles an order for 20s with the next.
func replaceEngine(w *simtest.World) {
	w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
		if _, err := publishOnce(ctx, p); err != nil {
			return err
		}
		_, err := openBilling(ctx, p, 20*time.Second)
		if err == nil {
			p.Wait(ctx)
		}
		return err
	})
}

// twoEngines has one slow handler in its first engine, and a backlog in its second.
func twoEngines(first, second string) func(*simtest.World) {
	return func(w *simtest.World) {
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			if err := workOff(ctx, p, first, "invoices", 1, 15*time.Second); err != nil {
				return err
			}
			if err := workOff(ctx, p, second, "mails", 5, 4*time.Second); err != nil {
				return err
			}
			p.Wait(ctx)
			return nil
		})
	}
}

func TestMainThatReturnsLateWithItsEngineOpenViolatesNothing(t *testing.T) {
	simtest.Check(t, simtest.Options{Plan: "\n"}, func(w *simtest.World) {
		w.Go("shop", func(ctx context.Context, p *simtest.Process) error {
			err := workOff(ctx, p, "billing", "invoices", 1, time.Second)
			time.Sleep(time.Minute)
			return err
		})
	})
}

// workOff opens an engine that publishes events, and handles each for the given time.
func workOff(ctx context.Context, p *simtest.Process, group, name string, events int, takes time.Duration) error {
	eng, err := simmongo.Engine(ctx, p, engine.Options{ConsumerGroup: group})
	if err != nil {
		return err
	}
	topic := engine.NewTopic[int](name)
	options := engine.SubscribeOptions{OffsetReset: engine.Earliest}
	_, err = topic.Subscribe(ctx, eng, options, func(context.Context, engine.Event[int]) error {
		time.Sleep(takes)
		return nil
	})
	if err != nil {
		return err
	}
	_, err = topic.PublishAll(ctx, eng, make([]engine.Message[int], events))
	return err
}
